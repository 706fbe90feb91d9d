"""Requests and events for the state machine that runs a node's resource operations."""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.model.names import InstanceName, ResourceName
from clusterd.model.resource import Release
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation


@dataclass(frozen=True, slots=True, kw_only=True)
class Begin:
    """Run an operation, or start a recurring one. A repeated id is ignored."""

    operation: Operation


@dataclass(frozen=True, slots=True, kw_only=True)
class Cancel:
    """End this recurring operation (same instance, operation and interval)."""

    operation: Operation


@dataclass(frozen=True, slots=True, kw_only=True)
class Adopt:
    """Resume this node's operations from the log after a daemon restart.

    `pending`: dispatched, with no recorded result. `recurring`: the active monitors.
    `results`: their last recorded results, so that only changes are reported. `boot`:
    the runner's boot id when these were dispatched; if it is empty, operations that the
    runner does not know are lost.
    """

    pending: tuple[Operation, ...]
    recurring: tuple[Operation, ...]
    results: tuple[OperationResult, ...] = ()
    boot: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Recorded:
    """A result is committed and need not be reported again.

    A recurring operation reports several results under one id; `finished_wall` selects
    one of them, and None selects all.
    """

    operation_id: str
    finished_wall: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Wake:
    """The time given by `ExecutorMachine.deadline` has come."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentExited:
    """An agent run that was requested by `RunAgent` has ended.

    `status` is the raw exit status; None if the agent was killed by `signal`, timed
    out, or could not be executed (`error`). Its output is truncated and decoded.
    `duration` is in seconds; `wall` is the Unix time of the exit.
    """

    run: str
    status: int | None = None
    signal: int | None = None
    timed_out: bool = False
    too_late: bool = False
    """The lease had ended: the agent was not started, or was killed (`signal`)."""
    error: str = ""
    errno: int | None = None
    stdout: str = ""
    stderr: str = ""
    duration: float = 0.0
    wall: float = 0.0
    evidence: Release | None = None
    """For `RunAgent.inspect`: the release class that this node can enforce."""
    evidence_detail: str = ""
    leftovers: tuple[str, ...] | None = None
    """After the stop of an exclusive resource: what the host still has of it. None: the
    runner did not look. It reports a stop that leaves something as a failure."""
    removed: tuple[str, ...] | None = None
    """For `RunAgent.forced`: what the runner ended by force. None: not known."""
    is_resource_gone: bool = False
    """The agent timed out, and nothing is left of a resource of class `process`."""

    @property
    def was_started(self) -> bool:
        """Tell whether the agent may have done anything."""
        return not self.too_late or self.signal is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class Noticed:
    """An event suggests that a resource has failed: run its monitor now."""

    instance: InstanceName
    what: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RunnerAttached:
    """The daemon has connected, or reconnected, to the runner.

    `boot` identifies the runner process; a new value means that its earlier runs are
    gone. `running`: the run ids in progress. `finished`: uncollected results, which
    follow as `AgentExited`.
    """

    boot: str
    running: tuple[str, ...] = ()
    finished: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class RunnerLost:
    """The runner died or is silent; nothing is executed until it is attached again."""

    is_connected: bool = False
    """It is only silent so far."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Pause:
    """Run nothing for these resources until the next `Pause`: they may be frozen.

    Their running monitors are killed, and repeated afterwards.
    """

    resources: frozenset[ResourceName]


Input: TypeAlias = (
    Begin
    | Cancel
    | Adopt
    | Recorded
    | Wake
    | Pause
    | AgentExited
    | Noticed
    | RunnerAttached
    | RunnerLost
)
