"""Immutable data types shared by all packages: configuration, status and plans."""
