"""Internals of the Redis agent: its client, the comparison of data, and the roles."""
