"""The executor's outputs: requests to run agents, and operation results to report."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.model.names import InstanceName
from clusterd.model.note import Note
from clusterd.model.result import OperationResult


@dataclass(frozen=True, slots=True, kw_only=True)
class RunAgent:
    """Run an agent; the outcome arrives as `AgentExited` with the same `run`.

    The runner executes each `run` id at most once, and answers a repeated request with
    the first result. `action` is the agent's argument. The host adds PATH, directories
    and CLUSTERD_* to `environment`.
    """

    run: str
    agent: str
    action: str
    instance: InstanceName
    environment: Mapping[str, str]
    timeout: float
    watch: bool = False
    """After success, send `Noticed` if its process exits or its address vanishes."""
    exclusive: bool = False
    """The run activates an exclusive resource, so it needs a valid lease."""
    not_after: float | None = None
    """The boot-time second after which the agent must not be started.

    The run then ends with `AgentExited(too_late=True)`. None: no limit.
    """
    leased: bool = False
    """Give the agent the guard's socket, to bind its resource to the lease."""
    forced: bool = False
    """Kill every process of the resource before running the agent."""
    stdin: str = field(default="", repr=False)
    """The agent's standard input; fence agents read their parameters from it."""
    inspect: bool = False
    """If the resource runs afterwards, report what the node can enforce for it."""
    recheck: bool = False
    """Report the evidence `stop` if this monitor succeeds without a known process."""
    release: str | None = None
    """The explicit release class; empty if there is none. None: not known."""
    ignores_failed_stop: bool = False
    """The stop operation has `on-fail: ignore`, so leftovers do not fail it."""
    command: str = ""
    """A shell command to run in place of the agent."""
    waives_failed_stop: bool = False
    """An operator has overridden the failed stop, so this probe is believed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KillAgent:
    """Kill this run's process group now. It still ends with `AgentExited`."""

    run: str


@dataclass(frozen=True, slots=True, kw_only=True)
class CollectedAgent:
    """This run's result is no longer needed; the runner may discard it."""

    run: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Unwatch:
    """Stop sending `Noticed` for a resource that is being stopped on purpose."""

    instance: InstanceName
    is_deleted: bool = False
    """It has stopped and is no longer configured: remove its runtime files too."""
    spared: tuple[str, ...] = ()
    """Other resources whose files may also match `NAME.*`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """Report a result for the replicated log.

    Recurring operations are reported only when their result changes.
    """

    result: OperationResult


@dataclass(frozen=True, slots=True, kw_only=True)
class Repaired:
    """A resource was put back in place, after its monitor had found `cause`."""

    instance: InstanceName
    cause: str


@dataclass(frozen=True, slots=True, kw_only=True)
class LogNote:
    """Write a note to the daemon's log."""

    note: Note


Effect: TypeAlias = (
    RunAgent | KillAgent | CollectedAgent | Unwatch | Report | Repaired | LogNote
)
