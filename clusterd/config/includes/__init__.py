"""Expand `include`, `variables` and `${name}` into one configuration text."""
