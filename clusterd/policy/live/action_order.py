"""Sort scheduled actions by dependency, and set aside those that are blocked.

The scheduler's graph contains pseudo-actions; in a transition each action lists only
real predecessors. This module also applies two things that the scheduler does not know:
which actions really need the fencing of a lost node, and which must wait for a pending
operation.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from heapq import heapify, heappop, heappush

from clusterd.model.reason import Reason
from clusterd.policy.live.address_conflicts import conflict_orderings
from clusterd.policy.live.address_failover import address_failovers
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.exclusion import Exclusions
from clusterd.policy.live.pending import Change, PendingOperation, PendingOperations
from clusterd.policy.live.removed_order import removed_orderings
from clusterd.policy.live.retries import pause_reason
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.order_flags import ORDERED, SERIALIZE
from clusterd.policy.world.resource import Resource

HISTORY_TASKS = frozenset({"delete", "lrm_delete", "clear_failcount"})
"""History cleanups, which nothing waits for. See also `failure_expiry`."""
_DEACTIVATING = frozenset({"stop", "demote"})


Inputs = dict[Action, tuple[Action, ...]]


@dataclass(slots=True, kw_only=True, eq=False)
class ActionOrder:
    """The runnable actions in topological order, and why the others cannot run."""

    actions: list[Action] = field(default_factory=list)
    after: dict[Action, list[Action]] = field(default_factory=dict)
    """The immediate real predecessors of each action."""
    left_out: dict[Action, Reason] = field(default_factory=dict)
    """Why a needed action cannot be carried out."""
    waiting: dict[Action, Reason] = field(default_factory=dict)
    """The pending operation that a required action is waiting for."""
    in_progress: set[Action] = field(default_factory=set)
    """The waiting actions whose pending operation is the same change."""
    replacing: dict[Action, Reason] = field(default_factory=dict)
    """Starts that take over another resource's address (`address_conflicts`)."""

    def reasons_for(self, action: Action) -> list[Reason]:
        """Return what blocks or delays an action, the strongest reason first."""
        tables = (self.left_out, self.waiting, self.replacing)
        return [known[action] for known in tables if action in known]


def order_actions(context: DecisionContext) -> ActionOrder:
    """Select the runnable actions and sort them."""
    inputs = {
        synapse.action: tuple(_inputs(context, synapse.action, synapse.inputs))
        for synapse in context.decision.graph.synapses
    }
    _unblock_address_starts(context, inputs)
    for action, fencing in _ended_by_fencing(context, tuple(inputs)):
        inputs[action] = (*inputs[action], fencing)
    for action, stop in removed_orderings(context, tuple(inputs)):
        inputs[action] = (*inputs[action], stop)
    exclusions = Exclusions(context, inputs)
    for action, probe in exclusions.probe_orderings():
        inputs[action] = (*inputs[action], probe)
    action_order = ActionOrder()
    for action, stop in conflict_orderings(context, tuple(inputs)):
        if action.task == "monitor" and _waits_for_its_turn(context, stop, inputs):
            _unblock_all_stops(inputs, action)
        elif action.task == "monitor":
            _unblock_stop(inputs, stop, action)
        inputs[action] = (*inputs[action], stop)
        if action.task == "start" and stop.resource is not None:
            text = f"it replaces {context.name(stop.resource)}, which stops first"
            action_order.replacing[action] = Reason(text=text)
    ordered = _sort(context, inputs, action_order)
    ready = _RunnableFilter(
        context=context, inputs=inputs, action_order=action_order, exclusions=exclusions
    ).select(ordered)
    _flatten(ready, inputs, action_order)
    return action_order


def _unblock_address_starts(context: DecisionContext, inputs: Inputs) -> None:
    """Let an address start beside a healthy instance while its clone recovers."""
    for each in address_failovers(context.state):
        address = context.world.by_id.get(each.address)
        clone = context.world.by_id.get(each.clone)
        if address is None or clone is None:
            continue
        changing = {
            action.node
            for leaf in clone.leaves()
            for action in leaf.actions
            if action in inputs and action.task in ("start", "stop")
        }
        targets = {leaf.assigned_node for leaf in address.leaves()} - {None}
        if targets & changing or any(e and e.name not in each.healthy for e in targets):
            continue
        for action, firsts in inputs.items():
            if action.task == "start" and _is_within(action, address):
                inputs[action] = tuple(e for e in firsts if not _is_within(e, clone))


def _is_within(action: Action, top: Resource) -> bool:
    return action.resource is not None and action.resource.top is top


def _waits_for_its_turn(context: DecisionContext, stop: Action, inputs: Inputs) -> bool:
    """Tell whether a rollout has put off this stop of an outdated instance."""
    if stop in inputs or stop.resource is None or stop.node is None:
        return False
    return context.rollout(stop.resource, stop.node) is not None


def _unblock_all_stops(inputs: Inputs, probe: Action) -> None:
    """Let no stop or demotion wait for `probe`: the rollout may need any of them."""
    for action, firsts in inputs.items():
        if action.task in _DEACTIVATING and probe in firsts:
            inputs[action] = tuple(each for each in firsts if each is not probe)


def _unblock_stop(inputs: Inputs, stop: Action, probe: Action) -> None:
    """Remove `probe` from the predecessors of `stop`, because it must run later.

    The scheduler probes dependents before it stops a resource (ORD-76), but this probe
    would find the resource that is being stopped. If no stop is planned, a monitor
    decides whether one is needed; the stops and demotions before that monitor are then
    unblocked instead.
    """
    is_planned = stop in inputs
    pending = [stop] if is_planned else _monitors_instead(stop)
    seen = set(pending)
    while pending:
        action = pending.pop()
        firsts = tuple(e for e in inputs.get(action, ()) if e is not probe)
        if action in inputs and (is_planned or action.task in _DEACTIVATING):
            inputs[action] = firsts
        pending.extend(each for each in firsts if each not in seen)
        seen.update(firsts)


def _monitors_instead(stop: Action) -> list[Action]:
    """Return the recurring monitors of the resource that `stop` would stop."""
    actions = stop.resource.actions if stop.resource is not None else []
    return [
        each
        for each in actions
        if each.task == "monitor" and each.interval and each.node is stop.node
    ]


def is_placeholder(action: Action) -> bool:
    """Tell whether an action runs no agent and only matters for ordering."""
    return action.pseudo or action.task in HISTORY_TASKS


def _inputs(
    context: DecisionContext, action: Action, edges: tuple[Edge, ...]
) -> Iterator[Action]:
    for edge in edges:
        first = edge.first
        if first.task == "stonith" and not _waits_for(context, action, first):
            continue
        # Serialization alone does not block an action whose predecessor does not run.
        if not first.in_graph and not edge.flags & ~(SERIALIZE | ORDERED):
            continue
        yield first


def _ended_by_fencing(
    context: DecisionContext, actions: tuple[Action, ...]
) -> Iterator[tuple[Action, Action]]:
    """Yield the implied stops on online nodes, each with the fencing behind it.

    The scheduler treats such a stop as done if the resource requires only quorum.
    """
    fencings = {each.node: each for each in actions if each.task == "stonith"}
    for action in actions:
        node, resource = action.node, action.resource
        if node is None or node not in fencings or resource is None:
            continue
        is_implied = action.pseudo and action.task in _DEACTIVATING
        if is_implied and context.is_stopped_by_fencing(resource, node):
            yield action, fencings[node]


def _waits_for(context: DecisionContext, action: Action, fencing: Action) -> bool:
    """Tell whether `action` must wait for this fencing."""
    if action.resource is None or fencing.node is None:
        return True
    if context.is_fenced_while_online(fencing.node):
        return context.may_be_on(action.resource, fencing.node)
    if action.task == "stop" and action.node not in (None, fencing.node):
        return False  # A stop on another node is always safe.
    return context.awaits_proof(action.resource, fencing.node)


def _sort(
    context: DecisionContext, inputs: Inputs, action_order: ActionOrder
) -> list[Action]:
    """Sort the actions topologically, and record ordering loops (ORD-81)."""
    followers: dict[Action, list[Action]] = {}
    missing = dict.fromkeys(inputs, 0)
    for action, firsts in inputs.items():
        for first in firsts:
            if first in inputs:
                followers.setdefault(first, []).append(action)
                missing[action] += 1
    ready = [(*_rank(each), each) for each, count in missing.items() if not count]
    heapify(ready)
    ordered: list[Action] = []
    while ready:
        *_, action = heappop(ready)
        ordered.append(action)
        for follower in followers.get(action, ()):
            missing[follower] -= 1
            if not missing[follower]:
                heappush(ready, (*_rank(follower), follower))
    stuck = [each for each, count in missing.items() if count]
    members = set(stuck)
    for action in sorted(stuck, key=_rank):
        loop = _loop_through(action, members, inputs)
        text = "order loop: " + ", ".join(describe(context, each) for each in loop)
        action_order.left_out[action] = Reason(text=text, rule="ORD-81")
    return ordered


def _rank(action: Action) -> tuple[int, int]:
    """Return the sort key among ready actions: fencing first, then by number."""
    return (0 if action.task == "stonith" else 1, action.number)


def _loop_through(start: Action, stuck: set[Action], inputs: Inputs) -> list[Action]:
    """Return a loop found by going back from `start`, in the order of its actions."""
    trail: list[Action] = []
    seen: dict[Action, int] = {}
    action = start
    while action not in seen:
        seen[action] = len(trail)
        trail.append(action)
        action = next(first for first in inputs[action] if first in stuck)
    loop = trail[seen[action] :][::-1]
    first = min(range(len(loop)), key=lambda place: loop[place].number)
    loop = loop[first:] + loop[:first]
    return [each for each in loop if not each.pseudo] or loop


def describe(context: DecisionContext, action: Action) -> str:
    """Describe an action: `start of vip on n1`, `running of web`."""
    where = f" on {action.node.name}" if action.node is not None else ""
    if action.resource is None:
        return f"fencing{where}" if action.task == "stonith" else action.key
    return f"{action.task} of {context.name(action.resource)}{where}"


@dataclass(slots=True, kw_only=True, eq=False)
class _RunnableFilter:
    """Filters out actions that cannot run or must wait for a pending operation."""

    context: DecisionContext
    inputs: Inputs
    action_order: ActionOrder
    exclusions: Exclusions
    pending: PendingOperations = field(init=False)
    carried: dict[Action, list[PendingOperation]] = field(default_factory=dict)
    """The pending operations that an action's successors must wait for."""
    behind: dict[Action, tuple[Action, ...]] = field(default_factory=dict)
    """The predecessors of an action that are themselves waiting."""

    def __post_init__(self) -> None:
        self.pending = PendingOperations(context=self.context)

    def select(self, ordered: list[Action]) -> list[Action]:
        """Return the runnable actions and placeholders, keeping their order."""
        return [action for action in ordered if self._passes(action)]

    def _passes(self, action: Action) -> bool:
        reason = self._blocker(action)
        in_flight = self._awaited_operations(action)
        self.carried[action] = in_flight
        if reason is not None:
            self.action_order.left_out[action] = reason
            return False
        if in_flight and not is_placeholder(action):
            text = f"waiting for the pending {in_flight[0].text}"
            self.action_order.waiting[action] = Reason(text=text, rule="D10")
            if in_flight[0].is_same_change(action, self.context):
                self.action_order.in_progress.add(action)
            return False
        return True

    def _blocker(self, action: Action) -> Reason | None:
        if action.task == "stonith":
            return _why_not_fence(self.context, action)
        for first in self.inputs[action]:
            if first in self.action_order.left_out:
                return self.action_order.left_out[first]
            if first not in self.inputs and not self.pending.before(first):
                text = f"{describe(self.context, first)} is not possible"
                return Reason(text=text, rule="ORD-83")
        return pause_reason(self.context, action) or self.exclusions.reason(action)

    def _waiting_before(self, action: Action) -> tuple[Action, ...]:
        found: dict[Action, None] = {}
        for first in self.inputs[action]:
            if first not in self.action_order.waiting:
                found |= dict.fromkeys(self.behind.get(first, ()))
            elif first.task != "notify":
                found[first] = None
        return tuple(found)

    def _awaited_operations(self, action: Action) -> list[PendingOperation]:
        found = dict.fromkeys(self.pending.before(action))
        hidden = self.pending.held.get(action, [])
        self.behind[action] = self._waiting_before(action)
        for first in self.behind[action]:
            change = Change(first.resource, first.node, first.task)
            if not self.pending.can_ignore(action, change):
                found |= dict.fromkeys(self.carried[first])
        for first in self.inputs[action]:
            hidden = [*hidden, *self.carried.get(first, ())]
            hidden += self.pending.before(first) if first not in self.inputs else ()
        for pending_operation in hidden:
            if not self.pending.can_ignore(action, pending_operation.change):
                found[pending_operation] = None
        for place in self.exclusions.awaited(action):
            found |= dict.fromkeys(self.pending.by_place.get(place, ()))
        return list(found)


def _why_not_fence(context: DecisionContext, action: Action) -> Reason | None:
    """Return why a node cannot be fenced, or None.

    Fencing needs quorum, whatever the no-quorum policy. An online node also needs a
    fence device.
    """
    if not context.state.has_quorum:
        return Reason(text="no quorum", rule="ACT-82")
    if action.node is not None and context.needs_fencing(action.node):
        return None
    return Reason(
        text="the node is online, and no fence device is available to fence it",
        rule="ACT-82",
    )


def _flatten(ready: list[Action], inputs: Inputs, action_order: ActionOrder) -> None:
    """Remove the placeholders, and keep only each action's immediate predecessors."""
    reach: dict[Action, int] = {}
    direct: dict[Action, int] = {}
    real: list[Action] = []
    for action in ready:
        before, near = 0, 0
        for first in inputs[action]:
            before |= reach.get(first, 0)
            near |= direct.get(first, 0)
        if is_placeholder(action):
            reach[action], direct[action] = before, near
            continue
        nearest: list[Action] = []
        covered = 0
        for bit in sorted(_bits(near), reverse=True):
            if not covered >> bit & 1:
                nearest.append(real[bit])
            covered |= reach[real[bit]] & ~(1 << bit)
        bit = len(real)
        real.append(action)
        reach[action], direct[action] = before | 1 << bit, 1 << bit
        action_order.after[action] = nearest[::-1]
    action_order.actions = real


def _bits(mask: int) -> Iterator[int]:
    while mask:
        low = mask & -mask
        yield low.bit_length() - 1
        mask ^= low
