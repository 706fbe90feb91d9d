"""The error raised for an invalid resource definition.

Scheduler rules: INP-39.
"""


class InvalidResourceError(ValueError):
    """A resource's configuration is invalid, so the scheduler ignores it."""
