"""Why a resource cannot be used (INP-39)."""


class InvalidResourceError(ValueError):
    """The configuration of a resource makes no sense; the resource is ignored."""
