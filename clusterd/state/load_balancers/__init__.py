"""Derive load balancer state from the Raft log: backend servers, primaries, drains."""
