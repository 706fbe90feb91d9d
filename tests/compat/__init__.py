"""Formats and names that released versions depend on."""
