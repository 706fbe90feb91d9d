"""Find the pending operations and the actions that must wait for them.

The scheduler assumes that no operation is in progress. Actions that repeat a pending
operation or depend on its outcome are therefore held back. This includes dependents of
optional actions: while a stop is pending, the scheduler still sees the resource as
running and would start its dependents.

The change of a clone instance counts as pending until its post-notifications have
returned (ORD-40).
"""

from collections.abc import Iterator
from dataclasses import dataclass, field

from clusterd.model.names import ResourceName, history_name
from clusterd.model.status import Operation, OwedNotification
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.live.notifications import owed_notifications
from clusterd.policy.order.propagate import completion_of
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import FIRST_BLOCKS_THEN
from clusterd.policy.world.resource import Resource


@dataclass(frozen=True, slots=True)
class Change:
    """An operation on a resource and node, pending or planned."""

    leaf: Resource | None
    node: Node | None
    task: str


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class PendingOperation:
    """An operation in progress on an online node."""

    operation: Operation
    leaf: Resource | None
    """Its resource, if the scheduler considers that active on the node."""
    node: Node
    reported: str = ""
    """For an owed notification: the change that it reports, which was on `node`."""

    @property
    def change(self) -> Change:
        """The change that the operation makes."""
        return Change(self.leaf, self.node, self.reported or self.operation.operation)

    def is_same_change(self, action: Action, context: DecisionContext) -> bool:
        """Tell whether `action` would repeat this operation; a monitor never does."""
        own = self.operation
        return (
            action.task == own.operation != "monitor"
            and action.node is self.node
            and action.resource is not None
            and context.name(action.resource) == own.instance
        )

    @property
    def text(self) -> str:
        """Return `start of db on n1`."""
        dispatched = self.operation
        if self.reported:
            what = f"{self.reported} of {dispatched.clone} on {self.node.name}"
            return f"{what} and its notifications"
        task = "probe" if dispatched.operation == "monitor" else dispatched.operation
        return f"{task} of {dispatched.instance} on {dispatched.node}"


@dataclass(slots=True, kw_only=True, eq=False)
class PendingOperations:
    """All pending operations, and the actions that they block."""

    context: DecisionContext
    by_place: dict[tuple[ResourceName, str], list[PendingOperation]] = field(
        default_factory=dict
    )
    held: dict[Action, list[PendingOperation]] = field(default_factory=dict)
    """Required actions that follow an optional action of a changing resource."""
    _unreported: dict[Resource, list[PendingOperation]] = field(default_factory=dict)
    """By clone, the changes whose post-notifications are owed."""

    def __post_init__(self) -> None:
        for pending in _find_pending(self.context):
            place = (history_name(pending.operation.instance), pending.node.name)
            self.by_place.setdefault(place, []).append(pending)
            for action in _blocked_by(pending):
                self.held.setdefault(action, []).append(pending)
        changes = {
            (each.clone, each.change, name): each
            for each in owed_notifications(self.context)
            for name in each.operation.changed_nodes
        }
        for (_, _, name), owed in changes.items():
            self._add_unreported(owed, name)

    def _add_unreported(self, owed: OwedNotification, name: str) -> None:
        world = self.context.world
        clone, node = world.by_id.get(owed.clone), world.node(name)
        if clone is None or node is None:
            return
        leaf = next(iter(clone.leaves()), None)
        pending = PendingOperation(
            operation=owed.operation, leaf=leaf, node=node, reported=owed.change
        )
        self._unreported.setdefault(clone, []).append(pending)
        dependents = [
            edge
            for action in clone.actions
            if action.task == owed.change
            for edge in completion_of(action).after
            if edge.then.resource is not None and edge.then.resource.top is not clone
        ]
        for action in _successors(dependents, strict=False):
            self.held.setdefault(action, []).append(pending)

    def before(self, action: Action) -> list[PendingOperation]:
        """Return the pending operations on the same resource and node as `action`.

        A node runs one operation per resource at a time. The owed notifications of the
        action's clone also come first.
        """
        if action.resource is None or action.node is None or action.pseudo:
            return []
        if action.resource.is_collective:
            return []
        own = self.by_place.get((base_name(action.resource), action.node.name), [])
        owed = self._unreported.get(action.resource.top, ()) if self._unreported else ()
        return [*own, *(each for each in owed if _follows_notification(action, each))]

    def can_ignore(self, action: Action, change: Change) -> bool:
        """Tell whether `action` need not wait for a clone instance on another node.

        It need not if an instance on its own node is already running, and promoted if
        that is required. There are three exceptions. A promotion waits for a demotion.
        Instances of a clone with notifications change in turn, because a starting
        instance would miss a notification; the repeated stop of a crashed primary does
        not count. A stop that is ordered after the clone's start waits for all
        instances, whose attributes may make it unnecessary.
        """
        if change.leaf is None or not change.leaf.in_clone:
            return False
        if change.task == "monitor" or action.node in (None, change.node):
            return False
        clone = change.leaf.top_below_bundle
        own = action.resource
        if own is not None and own.top_below_bundle is clone:
            if action.task == "monitor":
                return True  # A monitor concerns only its own instance.
            if clone.notify and not self._is_repeated_stop_of_dead_instance(change):
                return False
        elif (change.task, action.task) == ("start", "stop"):
            return False
        if any(each.node is action.node for each in self._unreported.get(clone, ())):
            return False
        return change.task != "demote" and any(
            action.node in leaf.active
            and (change.task != "promote" or leaf.role is Role.PROMOTED)
            and (base_name(leaf), action.node.name) not in self.by_place
            for leaf in clone.leaves()
        )

    def _is_repeated_stop_of_dead_instance(self, change: Change) -> bool:
        """Tell whether `change` stops a blocked primary that is proved to be down.

        That instance gets no notifications, and its agent may hang again.
        """
        if change.task != "stop" or change.leaf is None or change.node is None:
            return False
        history = self.context.history(change.leaf, change.node)
        rule = self.context.at_most_once
        return change.leaf.blocked and rule.is_crashed_primary(history)


def _find_pending(context: DecisionContext) -> Iterator[PendingOperation]:
    known = {
        (base_name(leaf), node): leaf
        for leaf in leaves(context.world)
        for node in leaf.active
    }
    for key in sorted(context.state.status.history):
        history = context.state.status.history[key]
        node = context.world.node(history.node)
        if node is None or not node.online:
            continue
        name = history_name(history.instance)
        for operation in history.pending:
            if operation.only_scores:
                continue  # No action depends on its result.
            leaf = known.get((name, node))
            yield PendingOperation(operation=operation, leaf=leaf, node=node)


def _follows_notification(action: Action, owed: PendingOperation) -> bool:
    """Tell whether an instance's action waits for a post-notification of its clone.

    A slow start or stop elsewhere must not leave a running instance unmonitored.
    """
    if action.is_probe:
        return False
    if action.task != "monitor":
        return True
    return action.node is owed.node or owed.reported in ("promote", "demote")


def _blocked_by(pending: PendingOperation) -> Iterator[Action]:
    """Yield what follows the start or promotion that the scheduler takes as done."""
    operation = pending.operation.operation
    if pending.leaf is None or operation == "notify":
        return
    held = "promote" if operation in ("promote", "demote") else "start"
    stopping = operation not in ("start", "promote")
    queue = [
        edge
        for action in pending.leaf.actions
        if action.task == held and not (stopping and action.in_graph)
        for edge in action.after
    ]
    yield from _successors(queue, strict=stopping)


def _successors(queue: list[Edge], *, strict: bool) -> Iterator[Action]:
    """Yield the required actions after these edges, through optional pseudo-actions."""
    seen: set[Action] = set()
    while queue:
        edge = queue.pop()
        if edge.then in seen or not _propagates(edge, strict=strict):
            continue
        seen.add(edge.then)
        if edge.then.in_graph:
            yield edge.then
        elif edge.then.pseudo:
            queue += edge.then.after


def _propagates(edge: Edge, *, strict: bool) -> bool:
    """Tell whether waiting propagates along an ordering edge."""
    first, then = edge.first.resource, edge.then.resource
    if not edge.flags or then is None or first is None:
        return False
    if then.is_ancestor_of(first):
        return True
    return not strict or bool(edge.flags & FIRST_BLOCKS_THEN)
