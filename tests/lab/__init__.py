"""Tests that run real daemons on the lab's namespace hosts."""
