"""Build the system packages. Only the standard library is used."""
