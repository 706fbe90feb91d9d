"""Serve metrics and health checks to monitoring systems and load balancers."""
