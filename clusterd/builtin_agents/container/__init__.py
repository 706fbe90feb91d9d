"""Internals of the Container agent: engine commands, inner agent, IP address."""
