"""Detect failed nodes with heartbeats, which also renew the lease to run resources."""
