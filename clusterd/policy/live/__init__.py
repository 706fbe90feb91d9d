"""Convert live cluster state to a CIB, and the scheduler's decision to a transition."""
