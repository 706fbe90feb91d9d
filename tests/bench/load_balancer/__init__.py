"""Benchmarks of a declared load balancer on three hosts."""
