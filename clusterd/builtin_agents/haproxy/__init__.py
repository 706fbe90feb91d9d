"""Internals of the HAProxy agent: runtime API, reloads, connection draining."""
