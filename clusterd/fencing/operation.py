"""One fencing under way: who asked, how far it is, what it waits for."""

from dataclasses import dataclass, field
from enum import Enum

from clusterd.fencing.execution import Execution, Steps
from clusterd.fencing.request import Entry, Origin, Request
from clusterd.fencing.target_cache import Query
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.names import NodeName, ResourceName


class Phase(Enum):
    """Where it stands."""

    QUEUED = "queued"
    """Another fencing of the same node comes first."""
    BACKING_OFF = "held back"
    QUERYING = "asking devices"
    EXECUTING = "under way"
    POWERING_ON = "done, tidying up"


@dataclass(slots=True)
class Operation:
    """Mutable; owned by the fencer alone."""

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
        """Whom it is about."""
        return self.request.target

    @property
    def action(self) -> FenceAction:
        """What is to be done."""
        return self.request.action

    @property
    def is_urgent(self) -> bool:
        """Tell whether an operator asked for it too."""
        return any(each.origin is Origin.OPERATOR for each in self.requests)

    def can_merge(self, request: Request) -> bool:
        """Tell whether an equal request may join: nothing is decided yet."""
        return (
            self.phase is not Phase.POWERING_ON
            and request.action is self.request.action
            and request.only == self.request.only
        )

    def entry(self, state: FencingState = FencingState.PENDING) -> Entry:
        """Return it as the history tells it."""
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
    """Per target: the first is under way, the rest waits."""

    def __init__(self) -> None:
        self._queues: dict[NodeName, list[Operation]] = {}

    def all(self) -> tuple[Operation, ...]:
        """Return every fencing wanted or under way."""
        return tuple(each for queue in self._queues.values() for each in queue)

    def of(self, target: NodeName) -> tuple[Operation, ...]:
        """Return those of one node, in order."""
        return tuple(self._queues.get(target, ()))

    def by_number(self, number: int | None) -> Operation | None:
        """Return the fencing of that number; None: it is over."""
        return next((each for each in self.all() if each.number == number), None)

    def join(self, request: Request) -> Operation | None:
        """Add a request to an equal one; None: there is none."""
        for operation in self._queues.get(request.target, ()):
            if operation.can_merge(request):
                operation.requests.append(request)
                return operation
        return None

    def add(self, operation: Operation) -> None:
        """Let it wait for its turn."""
        self._queues.setdefault(operation.target, []).append(operation)

    def remove(self, operation: Operation) -> None:
        """Forget one that has come to its end."""
        queue = self._queues.get(operation.target, [])
        if operation in queue:
            queue.remove(operation)
        if not queue:
            self._queues.pop(operation.target, None)

    def next_to_begin(self) -> Operation | None:
        """Return a fencing whose turn has come."""
        for queue in self._queues.values():
            if queue[0].phase is Phase.QUEUED:
                return queue[0]
        return None
