"""Data types for the results of resource agent operations, and for fail counts."""

from dataclasses import dataclass
from enum import Enum, IntEnum

from clusterd.model.names import InstanceName, NodeName
from clusterd.model.resource import Release

NOTICED = "noticed"
"""The id suffix of a monitor that the executor ran because of an event."""
LEFTOVERS_MAX = 8
"""The entries of `OperationResult.leftovers`; the last one may count further ones."""


class ExitCode(IntEnum):
    """The exit codes of the OCF resource agent API 1.1."""

    SUCCESS = 0
    GENERIC_ERROR = 1
    BAD_ARGUMENTS = 2
    UNIMPLEMENTED = 3
    NO_PERMISSION = 4
    NOT_INSTALLED = 5
    NOT_CONFIGURED = 6
    NOT_RUNNING = 7  # Cleanly stopped; if unsure, agents use GENERIC_ERROR.
    PROMOTED = 8
    PROMOTED_FAILED = 9
    DEGRADED = 190
    PROMOTED_DEGRADED = 191


def exit_code(number: int) -> ExitCode:
    """Return the meaning of a raw exit status; undefined ones are generic errors."""
    try:
        return ExitCode(number)
    except ValueError:
        return ExitCode.GENERIC_ERROR


class Outcome(Enum):
    """The execution status of an operation, as distinct from its exit code."""

    PENDING = "pending"
    DONE = "done"
    TIMEOUT = "timeout"
    CANCELLED = "cancelled"
    ERROR = "error"
    """It could not be executed, or was killed by a signal."""
    LOST = "lost"
    """The result is unknown: the node or its runner died during the operation."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationResult:
    """The result of one operation on one node.

    `expected` is the exit code that counts as success. `digest` identifies the
    parameters used. Durations are in seconds. `finished_wall` is the node's Unix time,
    used only for display and expiry.
    """

    operation_id: str
    node: NodeName
    instance: InstanceName
    operation: str
    interval: float = 0.0
    outcome: Outcome = Outcome.DONE
    code: ExitCode = ExitCode.SUCCESS
    expected: ExitCode = ExitCode.SUCCESS
    reason: str = ""
    output: str = ""
    finished_wall: float = 0.0
    duration: float = 0.0
    digest: str = ""
    peer: str = ""
    """The other node of a live migration."""
    evidence: Release | None = None
    """After a start or probe of an exclusive resource: the release class that the node
    can enforce (log format 2). After another monitor: it succeeded without a known
    process (log format 4)."""
    evidence_detail: str = ""
    leftovers: tuple[str, ...] | None = None
    """After a stop, whatever its outcome: the recorded processes, addresses and mounts
    that the node still sees. None: it has not checked (log format 4)."""
    after_kill: bool = False
    """The cluster had killed the resource before this operation: it is a forced stop,
    or a probe whose failure is not counted (log format 4). A recurring monitor has it
    just after a freeze (log format 5)."""

    @property
    def is_probe(self) -> bool:
        """Tell whether this is a one-off monitor that no event triggered."""
        is_event = self.operation_id.endswith(f"@{NOTICED}")
        return self.operation == "monitor" and not self.interval and not is_event

    @property
    def may_be_crash(self) -> bool:
        """Tell whether a probe of a killed resource could end like this.

        The other errors are about its parameters, permissions or software.
        """
        is_lost = self.outcome is Outcome.LOST
        is_soft = self.code in (ExitCode.GENERIC_ERROR, ExitCode.PROMOTED_FAILED)
        return self.is_failure and is_soft and not is_lost

    @property
    def was_interrupted(self) -> bool:
        """Tell whether it was cancelled or lost, so the agent may not have run."""
        return self.outcome in (Outcome.CANCELLED, Outcome.LOST)

    @property
    def is_degraded(self) -> bool:
        """Tell whether the agent reported that the resource runs, but not well."""
        return self.code in (ExitCode.DEGRADED, ExitCode.PROMOTED_DEGRADED)

    @property
    def is_failure(self) -> bool:
        """Tell whether the result is unexpected; degraded counts as running."""
        if self.outcome in (Outcome.PENDING, Outcome.CANCELLED):
            return False
        if self.outcome is not Outcome.DONE:
            return True
        return _without_degraded(self.code) != _without_degraded(self.expected)


def _without_degraded(code: ExitCode) -> ExitCode:
    match code:
        case ExitCode.DEGRADED:
            return ExitCode.SUCCESS
        case ExitCode.PROMOTED_DEGRADED:
            return ExitCode.PROMOTED
        case _:
            return code


@dataclass(frozen=True, slots=True, kw_only=True)
class FailCount:
    """How often a resource failed on a node, and when last (wall seconds)."""

    node: NodeName
    instance: InstanceName
    count: int
    last_wall: float
    streak: int = 0
    """Consecutive failures (log format 2). It outlasts a retry, which sets `count` to
    0; see `model.backoff`."""
    restarts: int = 0
    """The failures of the streak that followed a successful start."""
    pause: float = 0.0
    """The length in seconds of the current pause; 0 when it is over."""
    failed_promotions: int = 0
    """The promotions that have failed since the last successful one (log format 5)."""
