"""Benchmarks: idle cost, latency, failover time and scheduler performance."""
