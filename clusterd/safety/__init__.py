"""Lease arithmetic and timing profiles that keep a resource off two nodes at once."""
