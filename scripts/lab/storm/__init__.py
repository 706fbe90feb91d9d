"""The storm: administrative commands combined with faults, on the Debian package."""
