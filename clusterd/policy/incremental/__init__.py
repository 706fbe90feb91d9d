"""Incremental scheduling: recompute only the resources that a change affects."""
