"""Simulate a promotable clone with notifications under random agent timing.

The coordinator, planner and state machine are the real ones.
"""

import heapq
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from random import Random

from clusterd.coordinator.effects import Effect, Plan, Propose
from clusterd.coordinator.machine import CoordinatorMachine
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.configuration import Configuration
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import OperationSpec, Role
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
from clusterd.policy.plan import plan
from clusterd.state.command import Admit, Command, Configure, Record, SetAttributes
from tests.unit.coordinator.scene import Scene
from tests.unit.policy.cluster import clone, primitive
from tests.unit.state.log import N1, N2, N3, a_result, joined

NODES = (N1, N2, N3)
DB = ResourceName("db")
PROMOTED_EVERY = 10.0
MONITORS = (
    OperationSpec(name="monitor", interval=PROMOTED_EVERY, role=Role.PROMOTED),
    OperationSpec(name="monitor", interval=11.0, role=Role.UNPROMOTED),
)
BECOMES = {"start": "unpromoted", "promote": "promoted", "demote": "unpromoted"}
SEEN = {"unpromoted": ExitCode.SUCCESS, "promoted": ExitCode.PROMOTED}


@dataclass(frozen=True, slots=True)
class Call:
    """One agent call, with its start and end times."""

    operation: Operation
    begun: float
    ended: float

    @property
    def node(self) -> NodeName:
        """The node that the agent ran on."""
        return self.operation.node

    def notifies(self, when: str, what: str, node: NodeName) -> bool:
        """Return whether this is the `when` notification of `what` on `node`."""
        meta = self.operation.meta
        return (
            meta.get("notify_type") == when
            and meta.get("notify_operation") == what
            and node in meta[f"notify_{what}_uname"].split()
        )


class Promotions:
    """Three nodes with one instance each; `calls` records the agent calls."""

    def __init__(self, seed: int) -> None:
        self._rng = Random(seed)  # noqa: S311  # Simulation only.
        log = joined(*NODES)
        dbs = replace(
            clone("dbs", primitive(DB, *MONITORS)), promotable=True, notify=True
        )
        log.put(Configure(text="", configuration=Configuration(resources=(dbs,))))
        for node in NODES:
            log.put(Admit(node=node, boot=f"{node}-boot"))
        self._scene = Scene(log)
        self._queue: list[tuple[float, int, Callable[[], None]]] = []
        self._events = 0
        self._taken: set[str] = set()
        self._waiting: dict[NodeName, list[Operation]] = {}
        self._coordinator = CoordinatorMachine(N1)
        self.roles = dict.fromkeys(NODES, "")
        self.calls: list[Call] = []
        self._follow(self._coordinator.lead(1, 0.0))

    @property
    def is_settled(self) -> bool:
        """Whether the coordinator has nothing left to do."""
        return self._coordinator.is_settled

    def play(self, until: float) -> None:
        """Let time pass."""
        while self._queue and self._queue[0][0] <= until:
            self._scene.now, _, happen = heapq.heappop(self._queue)
            happen()
        self._scene.now = until

    def kill_the_promoted(self) -> None:
        """Kill the promoted instance; its monitor fails at once."""
        (node,) = (each for each, role in self.roles.items() if role == "promoted")
        self.roles[node] = ""
        recurring = self._scene.log.history(node, DB).recurring.values()
        (monitor,) = (each for each in recurring if each.interval == PROMOTED_EVERY)
        self._commit(Record(results=(a_result(monitor, ExitCode.NOT_RUNNING),)))

    def missed_notifications(self) -> Iterator[str]:
        """Yield each promote notification that an instance did not get in time."""
        for promotion in self.calls:
            if promotion.operation.operation != "promote":
                continue
            for node in NODES:
                news = [each for each in self.calls if each.node == node]
                if not any(
                    each.notifies("pre", "promote", promotion.node)
                    and each.ended <= promotion.begun
                    for each in news
                ):
                    yield f"{node}: {promotion.node} is about to be promoted"
                if not any(
                    each.notifies("post", "promote", promotion.node)
                    and each.begun >= promotion.ended
                    for each in news
                ):
                    yield f"{node}: {promotion.node} was promoted"

    def _later(self, least: float, most: float, happen: Callable[[], None]) -> None:
        self._events += 1
        at = self._scene.now + self._rng.uniform(least, most)
        heapq.heappush(self._queue, (at, self._events, happen))

    def _follow(self, effects: list[Effect]) -> None:
        for effect in effects:
            if isinstance(effect, Propose):
                command = effect.command
                self._later(0.002, 0.02, lambda command=command: self._commit(command))  # type: ignore[misc]
            elif isinstance(effect, Plan):
                self._later(0.02, 0.08, lambda asked=effect: self._plan(asked))  # type: ignore[misc]

    def _plan(self, asked: Plan) -> None:
        transition = plan(asked.state)
        self._follow(
            self._coordinator.planned(asked.correlation_id, transition, self._scene.at)
        )

    def _commit(self, command: Command) -> None:
        self._scene.log.put(command)
        for history in self._scene.log.state.status.history.values():
            for operation in history.pending:
                if operation.operation_id not in self._taken:
                    self._taken.add(operation.operation_id)
                    self._take(operation)
        self._follow(self._coordinator.applied(command, self._scene.at))

    def _take(self, operation: Operation) -> None:
        """Run one operation at a time per node."""
        if operation.node in self._waiting:
            self._waiting[operation.node].append(operation)
            return
        self._waiting[operation.node] = []
        self._begin(operation)

    def _begin(self, operation: Operation) -> None:
        begun = self._scene.now
        is_slow = self._rng.random() < 0.3
        took = self._rng.uniform(0.5, 2.0) if is_slow else self._rng.uniform(0.02, 0.2)
        if operation.operation in BECOMES:
            self._later(0.0, took, lambda: self._rate(operation))
        self._later(took, took, lambda: self._end(operation, begun))

    def _rate(self, operation: Operation) -> None:
        """Set the promotion score, as agents do while they are called."""
        change = AttributeChange(
            node=operation.node,
            name=f"master-{DB}",
            kind=AttributeKind.TRANSIENT,
            value="10" if operation.operation == "promote" else "5",
        )
        self._commit(SetAttributes(changes=(change,)))

    def _end(self, operation: Operation, begun: float) -> None:
        node = operation.node
        self.calls.append(Call(operation, begun, self._scene.now))
        code = ExitCode.SUCCESS
        if operation.operation == "monitor":
            code = SEEN.get(self.roles[node], ExitCode.NOT_RUNNING)
        elif operation.operation != "notify":
            self.roles[node] = BECOMES.get(operation.operation, "")
        record = Record(results=(a_result(operation, code),))
        self._later(0.002, 0.03, lambda: self._commit(record))
        waiting = self._waiting[node]
        if waiting:
            self._begin(waiting.pop(0))
        else:
            del self._waiting[node]
