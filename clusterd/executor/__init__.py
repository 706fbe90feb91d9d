"""Run this node's resource operations: one at a time per resource, with timeouts."""
