"""Which actions of one transition are ready, ordered, done."""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice

from clusterd.model.names import NodeName
from clusterd.model.result import OperationResult, Outcome
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition

IN_FLIGHT_PER_NODE = 200
"""Operations a node is given where the configuration sets no limit; how many of them it
carries out at once it sees to itself. It gets more when half of them are done: orders
one by one would cost more than they do."""
FEW_IN_FLIGHT = 16
"""With so many under way, or fewer, whatever gets ready is ordered at once."""
BATCH_DELAY_PER_OPERATION = 0.004
"""Seconds that an order waits for others to go with it, for each operation under way:
about what that costs its node."""
COMMIT_TIMEOUT = 10.0
"""Seconds after which orders that the log does not have are taken for lost."""
BATCH_DELAY_RANGE = (0.05, 0.25)
"""Seconds that it waits at least and at most."""
OPERATIONS_PER_ENTRY = 200
"""Operations of one order: a larger entry of the log would hold up heartbeats."""


class TransitionProgress:
    """One transition on its way. `name` is its id in history and logs."""

    def __init__(self, name: str, transition: Transition) -> None:
        """Begin: nothing is ordered yet."""
        self.name = name
        self.transition = transition
        self._waiting = {each.number: each for each in transition.actions}
        self._dispatched: dict[str, Action] = {}
        self._fencing: dict[NodeName, Action] = {}
        self._done: set[int] = set()
        self._failed: set[int] = set()
        self.has_begun = False
        """Its first orders are proposed, and with them what it is about."""
        self._uncommitted = 0
        """Proposals on their way into the log."""
        self._proposed_at = 0.0
        self.due_at: float | None = None
        """Until when something that is ready waits for more to go with it."""

    @property
    def is_finished(self) -> bool:
        """Tell whether every action is done, and the log has all that was ordered.

        Before, another plan would order it once more.
        """
        return not self._uncommitted and len(self._done) == len(self.transition.actions)

    def ready(self, now: float, *, per_node: int = 0, batch: int = 0) -> list[Action]:
        """Return the actions whose predecessors are done, within the limits.

        0 is "no limit" for `batch` and the built-in one for `per_node`. What gets
        ready while orders are on their way into the log is ordered together, and so is
        what gets ready little by little while much is under way; monitors go with the
        next change. That ends at `due_at`.
        """
        due_at, self.due_at = self.due_at, None
        if self._uncommitted:
            return []
        chosen = list(islice(self._possible(per_node, batch), OPERATIONS_PER_ENTRY))
        if self._should_batch(chosen):
            least, most = BATCH_DELAY_RANGE
            wait = min(
                most, max(least, len(self._dispatched) * BATCH_DELAY_PER_OPERATION)
            )
            due_at = now + wait if due_at is None else due_at
            if now < due_at:
                self.due_at = due_at
                return []
        return chosen

    def _possible(self, per_node: int, batch: int) -> Iterator[Action]:
        limit = per_node or IN_FLIGHT_PER_NODE
        load = Counter(each.node for each in self._dispatched.values())
        busy = () if per_node else {n for n, count in load.items() if count > limit / 2}
        for action in self._waiting.values():
            if not self._done.issuperset(action.after):
                continue
            if _counts_toward_limit(action):
                if action.node in busy or load[action.node] >= limit:
                    continue
                if batch and load.total() >= batch:
                    continue
                load[action.node] += 1
            yield action

    def _should_batch(self, chosen: list[Action]) -> bool:
        """Tell whether more will be ready before anybody misses these orders."""
        if not self._dispatched or not chosen:
            return False
        if all(each.kind is ActionKind.MONITOR for each in chosen):
            return True
        in_flight = len(self._dispatched)
        is_little = len(chosen) < min(in_flight / 2, OPERATIONS_PER_ENTRY)
        return in_flight > FEW_IN_FLIGHT and is_little

    def dispatch(self, action: Action, operation_id: str, session: int) -> Operation:
        """Note that `action` is ordered; return its operation, complete."""
        operation = action.operation
        assert operation is not None, "only actions with an operation are ordered"
        del self._waiting[action.number]
        operation = replace(
            operation,
            operation_id=operation_id,
            session=session,
            transition=self.name,
        )
        if operation.interval:
            self._done.add(action.number)  # It recurs; nobody waits for it.
        else:
            self._dispatched[operation_id] = action
        return operation

    def proposed(self, now: float) -> None:
        """Note that orders are on their way into the log."""
        self.has_begun = True
        self._uncommitted += 1
        self._proposed_at = now

    def awaits_commit(self, now: float) -> bool:
        """Tell whether orders may still come into the log that no plan knows of."""
        return self._uncommitted > 0 and now - self._proposed_at < COMMIT_TIMEOUT

    def committed(self, transition: str) -> None:
        """Note that orders of this transition stand in the log."""
        if transition == self.name:
            self._uncommitted = max(0, self._uncommitted - 1)

    def cancel(self, action: Action) -> Operation:
        """Note that a recurring operation is ended; return it."""
        assert action.operation is not None
        self.finish(action)
        return replace(action.operation, transition=self.name)

    def await_fencing(self, action: Action) -> None:
        """Note that `action` is done as soon as its node is released."""
        del self._waiting[action.number]
        self._fencing[action.node] = action

    def finish(self, action: Action) -> None:
        """Note that `action` is done without an answer from a node."""
        self._waiting.pop(action.number, None)
        self._done.add(action.number)

    def fenced(self, node: NodeName) -> bool:
        """Note that `node` is released; tell whether an action waited for that."""
        action = self._fencing.pop(node, None)
        if action is None:
            return False
        self._done.add(action.number)
        return True

    def unsent_post_notifications(self) -> list[tuple[Operation, frozenset[str]]]:
        """Return what copies must still be told of changes that are ordered.

        Each with the ids of the operations that have to succeed before. What was
        not ordered will not happen: nobody needs to hear of that.
        """
        in_flight = {each.number: key for key, each in self._dispatched.items()}
        found: list[tuple[Operation, frozenset[str]]] = []
        for action in self._waiting.values():
            operation = action.operation
            if action.kind is not ActionKind.NOTIFY or operation is None:
                continue
            if operation.meta.get("notify_type") != "post":
                continue
            if not self._failed.isdisjoint(action.after):
                continue
            if all(each in self._done or each in in_flight for each in action.after):
                waits = frozenset(in_flight[n] for n in action.after if n in in_flight)
                found.append((operation, waits))
        return found

    def record_result(self, result: OperationResult) -> bool:
        """Note an answer; tell whether it is what the plan counted on."""
        action = self._dispatched.pop(result.operation_id, None)
        if action is None:
            return not result.is_failure and bool(result.interval)
        self._done.add(action.number)
        fits = _is_expected(action, result)
        if not fits:
            self._failed.add(action.number)
        return fits


def _is_expected(action: Action, result: OperationResult) -> bool:
    """Tell whether an answer is what the plan counted on."""
    if action.kind is ActionKind.NOTIFY:
        return True  # Nobody waits for more than that it was told.
    if result.outcome is not Outcome.DONE:
        return False
    if action.kind is ActionKind.PROBE:
        # A probe finds what it finds; only "as expected" fits the plan.
        return not result.is_failure and result.code.value != 0
    return not result.is_failure


def _counts_toward_limit(action: Action) -> bool:
    return action.kind not in (
        ActionKind.FENCE,
        ActionKind.FORGET,
        ActionKind.CANCEL,
        ActionKind.MONITOR,
    )


def summary_lines(transition: Transition) -> Iterable[str]:
    """Yield the plan in words, one line for each thing that happens now.

    What only waits for something else, or for a look at what is there, is told
    when its turn comes.
    """
    looked_at = {
        each.instance for each in transition.actions if each.kind is ActionKind.PROBE
    }
    acting = {
        each.instance or each.node
        for each in transition.actions
        if each.instance not in looked_at or each.instance is None
    }
    for each in transition.summary:
        if each.subject not in acting:
            continue
        named = (each.source, each.target) if each.subject != each.source else ()
        nodes = [n for n in named if n]
        where = " → ".join(dict.fromkeys(nodes))
        why = f": {each.reasons[0].text}" if each.reasons else ""
        yield f"{each.verb.value} {each.subject} {where}".rstrip() + why
