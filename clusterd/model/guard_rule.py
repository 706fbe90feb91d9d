"""What the guard and the runner do with a resource when the lease ends.

Both processes import this module, so it must not import the configuration model.
"""

from dataclasses import dataclass
from enum import StrEnum


class GuardRule(StrEnum):
    """What the guard does with an instance when the lease ends.

    Under every rule but SUSPENDED the agent's `stop` runs as well.
    """

    KERNEL = "kernel"
    """Remove the resource's address."""
    PROCESS = "process"
    """Kill the resource immediately."""
    STOP = "stop"
    """Kill it after its stop timeout. After a failed stop, let the watchdog fire."""
    FENCE = "fence"
    """Stop feeding the watchdog."""
    UNKNOWN = "unknown"
    """Satisfy every class: kill it, and leave the watchdog unfed until it stops."""
    SUSPENDED = "suspended"
    """Nothing: it is in maintenance."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StopStep:
    """When and how long a node stops one resource after losing its lease (seconds)."""

    level: int = 0
    """It stops after the resources of lower levels; those include its dependents."""
    stop_timeout: float = 20.0
    demote_timeout: float = 0.0
    within: float = 20.0
    """Its own timeouts plus the longest chain of those of its dependents."""
