"""Track the progress of fencing operations, queued to run one at a time per target."""

from dataclasses import dataclass, field
from enum import Enum

from clusterd.fencing.execution import Execution, Steps
from clusterd.fencing.request import Entry, Origin, Request
from clusterd.fencing.target_cache import Query
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.names import NodeName, ResourceName


class Phase(Enum):
    """The progress of a fencing."""

    QUEUED = "queued"
    """Another fencing of the same node comes first."""
    BACKING_OFF = "backing off"
    QUERYING = "querying devices"
    EXECUTING = "executing"


@dataclass(slots=True)
class Operation:
    """One fencing and the requests merged into it; only the fencer mutates it."""

    number: int
    request: Request
    began: float
    requests: list[Request] = field(default_factory=list)
    phase: Phase = Phase.QUEUED
    resume_at: float | None = None
    detail: str = ""
    queries: set[Query] = field(default_factory=set)
    statuses: set[ResourceName] = field(default_factory=set)
    execution: Execution | None = None
    steps: Steps | None = None
    calls: int = 0

    @property
    def target(self) -> NodeName:
        """The node to fence."""
        return self.request.target

    @property
    def action(self) -> FenceAction:
        """The requested action."""
        return self.request.action

    @property
    def is_urgent(self) -> bool:
        """Whether an operator requested it, which skips the backoff."""
        return any(each.origin is Origin.OPERATOR for each in self.requests)

    def can_merge(self, request: Request) -> bool:
        """Return whether the request is equivalent."""
        return (
            request.action is self.request.action
            and request.fenced_by == self.request.fenced_by
            and request.only == self.request.only
        )

    def entry(self, state: FencingState = FencingState.PENDING) -> Entry:
        """Return the history entry for this fencing."""
        return Entry(
            number=self.number,
            target=self.target,
            action=self.action,
            requested_by=", ".join(
                dict.fromkeys(e.requested_by for e in self.requests)
            ),
            reason=self.request.reason,
            state=state,
            began=self.began,
            detail=self.detail,
            calls=self.calls,
        )


class OperationQueues:
    """The fencings of each target: the first is active and the others wait."""

    def __init__(self) -> None:
        self._queues: dict[NodeName, list[Operation]] = {}

    def all(self) -> tuple[Operation, ...]:
        """Return all queued and active fencings."""
        return tuple(each for queue in self._queues.values() for each in queue)

    def of(self, target: NodeName) -> tuple[Operation, ...]:
        """Return the fencings of one target, in order."""
        return tuple(self._queues.get(target, ()))

    def by_number(self, number: int | None) -> Operation | None:
        """Return the fencing with this number, or None if it has ended."""
        return next((each for each in self.all() if each.number == number), None)

    def join(self, request: Request) -> Operation | None:
        """Merge a request into an equivalent fencing and return that, or None."""
        for operation in self._queues.get(request.target, ()):
            if operation.can_merge(request):
                operation.requests.append(request)
                return operation
        return None

    def add(self, operation: Operation) -> None:
        """Queue a fencing behind the others of its target."""
        self._queues.setdefault(operation.target, []).append(operation)

    def remove(self, operation: Operation) -> None:
        """Remove a finished fencing."""
        queue = self._queues.get(operation.target, [])
        if operation in queue:
            queue.remove(operation)
        if not queue:
            self._queues.pop(operation.target, None)

    def next_to_begin(self) -> Operation | None:
        """Return a queued fencing that is first in line, or None."""
        for queue in self._queues.values():
            if queue[0].phase is Phase.QUEUED:
                return queue[0]
        return None
