"""Internals of the HAProxy agent: its sockets, and declared load balancers."""
