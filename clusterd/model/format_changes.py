"""The log format in which each change of behaviour begins.

Compare `state.format` with one of these names. An older log must replay as it did, so
each docstring says what happens before that format.
"""

# Format 5, version 0.5.0.

OWED_RECOVERY_FORMAT = 5
"""The state records the stop that a failed instance still needs, the post-notifications
that are due, and failed notifications. Before, a new plan could drop them."""

FAILED_STOP_FORMAT = 5
"""A failed stop is remembered until a stop succeeds, the machine reboots or an operator
overrides it. Before, a probe that found the resource stopped ended it."""

SELF_RESET_FORMAT = 5
"""The guard can reset its host to enforce the bound of class `stop`. Before, only a
watchdog enforced it."""
