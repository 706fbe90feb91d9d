"""The scheduler's mutable working set, which each run fills phase by phase."""
