"""What the guard and the runner do with a resource when the lease ends.

Both processes import this module, so it must not import the configuration model.
"""

from dataclasses import dataclass
from enum import StrEnum

STOP_RETRY_INTERVAL = 2.0
"""Seconds until a stop that has failed after a lost lease is tried again."""


class GuardRule(StrEnum):
    """What the guard does with an instance when the lease ends.

    Under every rule but SUSPENDED the agent's `stop` runs as well.
    """

    KERNEL = "kernel"
    """Remove the resource's address, at once unless its step has a `deferral`."""
    PROCESS = "process"
    """Kill the resource, at once unless its step says otherwise."""
    STOP = "stop"
    """Kill it after its stop timeout. After a failed stop, reset the host."""
    FENCE = "fence"
    """Stop feeding the watchdog."""
    UNKNOWN = "unknown"
    """Satisfy every class: kill it, and leave the watchdog unfed until it stops."""
    SUSPENDED = "suspended"
    """Nothing: it is in maintenance, or blocked by a failure."""


class ResetRule(StrEnum):
    """Whether the guard resets its host for a resource that outlasts its time limit."""

    NEVER = ""
    UNLESS_FORCED = "unless-forced"
    """Not if it had only processes and addresses, which the guard has removed."""
    UNLESS_STOPPED = "unless-stopped"
    """Its agent or the operator has said that only the stop action ends it."""


class ResetWaiver(StrEnum):
    """For how long no successor starts by time, so that a reset would help nobody."""

    NONE = ""
    TEMPORARY = "temporary"
    """Nothing can be committed without this node. A later lease may revoke this."""
    FINAL = "final"
    """The majority waits for this session's stops, or the membership has ended."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StopStep:
    """When and how long a node stops one resource after losing its lease (seconds)."""

    level: int = 0
    """It stops after the resources of lower levels; those include its dependents."""
    stop_timeout: float = 20.0
    demote_timeout: float = 0.0
    within: float = 20.0
    """Its own timeouts plus the longest chain of those of its dependents."""
    reset: ResetRule = ResetRule.NEVER
    deferral: float = 0.0
    """For how long the stops of its dependents may need it. Until then it is not
    killed, and its addresses are only cut off from the network."""
    has_prerequisites: bool = False
    """Only its stop ends it, and that may need resources that stop after it."""
    is_replica: bool = False
    """It is known to be unpromoted. No successor waits for it, so it is killed only if
    its stop does not end it."""
    has_data_in_memory: bool = False
    """A kill would destroy data. It is disconnected from its clients instead, and saves
    on SIGTERM; see docs/decisions/guard-spares-data.md."""
