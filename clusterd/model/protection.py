"""The record of how a running resource will be stopped if its node's lease expires.

The coordinator reads `Protection` to know how long to wait for a lost node. The node
derives a `GuardRule` from the same record. The node may lag behind the log, so the
record changes in two steps: ordering a start or probe makes the node apply the
strictest rule, and only the result, which the node sends afterwards, lets the
coordinator wait less.

A monitor can change the class from `process` to `stop` in one step, because that only
lengthens the wait. Until the node has seen it, its guard kills earlier than it must.
"""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.resource import Release


class Suspension(Enum):
    """Whether maintenance or a failure has taken a resource out of the lease."""

    NONE = "none"
    ACTIVE = "active"
    """The guard leaves the resource alone, and it is not started elsewhere."""
    ENDING = "ending"
    """The node was told to put it under the lease, and has not confirmed that."""
    BLOCKED = "blocked"
    """As ACTIVE, because its stop or its only probe has failed (log format 6)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Protection:
    """The release class of a resource on one node, and its basis (log format 2)."""

    release: Release
    """The class that the coordinator waits for."""
    configured: Release | None = None
    """The explicit or declared class when it was last started or probed."""
    is_explicit: bool = False
    """`configured` was set by the administrator, so evidence does not change it."""
    evidence: Release | None = None
    """What the node found that it can enforce. None: it has not reported any."""
    detail: str = ""
    """The evidence in words: `unit web.service`."""
    awaits: str = ""
    """The ID of the start or probe whose result is outstanding."""
    stop_within: float = 0.0
    """Seconds that the node has for stopping it and everything that stops before it."""
    stop_wait: float = 0.0
    """Seconds that the coordinator allows for that; at least `stop_within`."""
    suspension: Suspension = Suspension.NONE
    has_never_run: bool = False
    """No start has succeeded there, and no probe has found it (log format 6)."""
    attempted_agent: str = ""
    """The agent of a start that was attempted while `has_never_run` (log format 6)."""
    deferral: float = 0.0
    """Seconds for which the guard keeps it for the stops that need it, before it uses
    force; see `state.deferrals` (log format 6)."""
    deferral_wait: float = 0.0
    """Seconds that the coordinator allows for that; at least `deferral`."""
    deferred_at: int = 0
    """The log index at which `deferral` was last changed."""

    @property
    def is_left_alone(self) -> bool:
        """Whether the guard does nothing with the resource when the lease ends."""
        return self.suspension in (Suspension.ACTIVE, Suspension.BLOCKED)

    @property
    def relies_on_known_processes(self) -> bool:
        """Whether a monitor that succeeds without a known process would be news."""
        is_settled = not self.awaits and self.suspension is Suspension.NONE
        return is_settled and (self.evidence or self.release) is Release.PROCESS

    @property
    def lacks_process_evidence(self) -> bool:
        """Whether `release: process` is set, but the node has found class `stop`.

        An agent may start its server only at the promotion, so that is inspected too.
        """
        is_settled = not self.awaits and self.suspension is Suspension.NONE
        is_set = self.is_explicit and self.release is Release.PROCESS
        return is_settled and is_set and self.evidence is Release.STOP
