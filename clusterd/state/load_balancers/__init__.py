"""Declared load balancers: their servers, writers, proxy reports and drain waits."""
