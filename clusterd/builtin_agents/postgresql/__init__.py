"""Internals of the `PostgreSQL` agent. It runs only under clusterd's runner."""
