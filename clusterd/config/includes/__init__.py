"""Expand `include`, `variables` and `${name}` into one configuration text."""

DIRECTIVES = ("include", "variables")
"""The top-level keys that the expansion of includes removes before a file is loaded."""
