"""Heartbeats, lease renewals and failure detection between cluster members."""
