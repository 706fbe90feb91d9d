"""Internals of the Galera agent: bootstrap election, data directory, status queries."""
