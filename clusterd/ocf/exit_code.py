"""OCF exit codes. Source: OCF resource agent API 1.1.

They are plain integers because importing `enum` would add 3 ms to every monitor.
"""

SUCCESS = 0
GENERIC_ERROR = 1
BAD_ARGUMENTS = 2
"""The parameters are invalid on this node; another node may work."""
UNIMPLEMENTED = 3
NO_PERMISSION = 4
NOT_INSTALLED = 5
"""Required software is missing on this node."""
NOT_CONFIGURED = 6
"""The parameters are invalid on every node; the resource is not started anywhere."""
NOT_RUNNING = 7
"""Cleanly stopped. If that is not certain, return GENERIC_ERROR."""
PROMOTED = 8
PROMOTED_FAILED = 9
DEGRADED = 190
"""Running, but needs attention."""
PROMOTED_DEGRADED = 191
