"""Compute node scores and assign resources to nodes (PLC rules)."""
