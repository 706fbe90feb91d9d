"""Requests between members, outside the Raft log."""
