"""Internals of the `Tiebreaker` agent."""
