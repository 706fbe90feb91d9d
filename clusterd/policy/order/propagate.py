"""Propagate required and unrunnable states along ordering edges.

The recursion follows the edges. It terminates because it only clears state bits
(OVR-4).

Scheduler rules: ORD-30, ORD-31.
"""

from dataclasses import dataclass
from functools import cache

from clusterd.policy.assign.nodes import single_assigned
from clusterd.policy.order.action_state import (
    EVERYTHING,
    OPTIONAL,
    RUNNABLE,
    ordering_flags,
    state,
)
from clusterd.policy.order.collective_effects import (
    apply_to_group,
    apply_to_instances,
    update_after,
)
from clusterd.policy.order.colocation_blocking import block_colocated
from clusterd.policy.order.edge_effects import apply_to_actions
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.keys import COMPLETION
from clusterd.policy.order.propagation_types import (
    FIRST_CHANGED,
    THEN_CHANGED,
    EdgeEffect,
)
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    ASYMMETRIC,
    CANCELS_FIRST,
    ELSE_REAL,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GRAPH_FIRST,
    GRAPH_THEN,
    MIG_CHAIN,
    MIN_RUNNABLE,
    NESTED_PROBE,
    ORDERED,
    PROMOTED_THEN_FORCES_FIRST,
    SAME_NODE_ONLY,
    STOP_BETWEEN,
    THEN_FORCES_FIRST,
    UNFENCE_SAME_NODE,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_COMPLETED = COMPLETION | {done: done for done in COMPLETION.values()}
_EFFECTS = (
    (FIRST_FORCES_THEN, OPTIONAL, OPTIONAL),
    (STOP_BETWEEN, OPTIONAL | RUNNABLE, EVERYTHING),
    (THEN_FORCES_FIRST, OPTIONAL, EVERYTHING),
    (PROMOTED_THEN_FORCES_FIRST, OPTIONAL, OPTIONAL),
    (MIN_RUNNABLE, RUNNABLE, EVERYTHING),
    (FIRST_BLOCKS_THEN, RUNNABLE, EVERYTHING),
    (MIG_CHAIN, OPTIONAL, EVERYTHING),
    (ELSE_REAL, OPTIONAL, EVERYTHING),
    (ORDERED, RUNNABLE, EVERYTHING),
    (ASYMMETRIC, RUNNABLE, EVERYTHING),
)
"""(flag, affected bits of `then`, visible bits of `first`), in ORD-31 order."""
_ON_PLAIN = (
    FIRST_FORCES_THEN
    | STOP_BETWEEN
    | THEN_FORCES_FIRST
    | PROMOTED_THEN_FORCES_FIRST
    | MIN_RUNNABLE
    | FIRST_BLOCKS_THEN
    | MIG_CHAIN
    | ELSE_REAL
    | ASYMMETRIC
    | GRAPH_FIRST
    | GRAPH_THEN
    | SAME_NODE_ONLY
    | UNFENCE_SAME_NODE
    | CANCELS_FIRST
    | NESTED_PROBE
)
"""Flags that have an effect when neither action belongs to a collective."""
_STUCK = FIRST_FORCES_THEN | THEN_FORCES_FIRST | STOP_BETWEEN


def completion_of(action: Action) -> Action:
    """Return the action that completes a collective's action (ORD-40).

    With `notify`, for a clone or a top-level collective, that is the confirmation of
    the post-notifications. If there is no such action, `action` itself is returned.
    """
    resource = action.resource
    if resource is None or not resource.is_collective or "notify" in action.task:
        return action
    completed = _COMPLETED.get(action.task)
    if completed is None:
        return action
    if resource.notify and (resource.is_clone or resource.parent is None):
        completed = f"confirmed-post_notify_{completed}"
    found = resource.actions_by_key.get(f"{resource.id}_{completed}_0".lower())
    return found[-1] if found else action


def update(w: World, action: Action) -> None:
    """Apply every edge into `action` and propagate the changes (ORD-30)."""
    _Propagation(w).update(action)


def block(w: World, action: Action) -> None:
    """Block what is colocated with an action that cannot run (ORD-50)."""
    block_colocated(_Propagation(w), action)


@cache
def _effects_of(flags: int) -> tuple[tuple[int, int, int], ...]:
    return tuple(each for each in _EFFECTS if flags & each[0])


def _is_plain(action: Action) -> bool:
    return action.resource is None or action.resource.kind is Kind.PRIMITIVE


@dataclass(slots=True)
class _Propagation:
    w: World

    def update(self, action: Action) -> None:
        before = state(action)
        if action.required_runnable:
            action.counter = 0
            action.runnable = False
        changed = self._apply_edges(action)
        if action.required_runnable:
            changed = state(action) != before
        if not changed:
            return
        if before & RUNNABLE and not action.runnable:
            block_colocated(self, action)
        self.update(action)
        update_after(self, action)

    def _apply_edges(self, then: Action) -> bool:
        """Apply the edges into `then`, newest first; return whether it changed.

        Edges added during the loop are handled by the next call.
        """
        plain = _is_plain(then)
        edges = then.before
        then_changed = False
        for index in range(len(edges) - 1, -1, -1):
            edge = edges[index]
            if plain and not edge.flags & _ON_PLAIN and _is_plain(edge.first):
                continue
            first, changed = self._apply_edge(edge, then)
            if changed & THEN_CHANGED:
                then_changed = True
            if changed & FIRST_CHANGED:
                update_after(self, first)
                self.update(first)
        return then_changed

    def _apply_edge(self, edge: Edge, then: Action) -> tuple[Action, int]:
        """ORD-30, steps 1 to 6: return the first action and what changed."""
        first = edge.first
        then_node, first_node = _node_of(then), _node_of(first)
        if edge.flags & SAME_NODE_ONLY and _differ(first_node, then_node):
            edge.flags = 0
            return first, 0
        if edge.flags & CANCELS_FIRST:
            _cancel_first(first, then)
        if _needs_completion(first, then):
            completion = completion_of(first)
            if completion is not first:
                return completion, self._replace_first(edge, completion, then)
        first_flags = ordering_flags(self.w, first, then_node)
        then_flags = ordering_flags(self.w, then, first_node)
        changed = self._apply_flags(edge, first_flags)
        _keep_in_graph(edge, first_flags, then_flags)
        if _is_stuck(edge) and then.runnable:
            then.runnable = False
            changed |= THEN_CHANGED
        return first, changed

    def _replace_first(self, edge: Edge, completion: Action, then: Action) -> int:
        """Wait for the completion instead (ORD-30.5)."""
        if not add_edge(self.w, completion, then, edge.flags, edge.origin):
            return 0
        edge.flags = 0
        return THEN_CHANGED

    def _apply_flags(self, edge: Edge, first_flags: int) -> int:
        """ORD-31: apply the flags of one edge, in order."""
        first, then = edge.first, edge.then
        node = then.node
        if edge.flags & UNFENCE_SAME_NODE:
            edge.flags = edge.flags & ~UNFENCE_SAME_NODE | FIRST_FORCES_THEN
            node = first.node
        flags = edge.flags
        if flags & NESTED_PROBE:
            flags = _nested_probe(edge, first_flags)
        changed = 0
        for kind, concerned, seen in _effects_of(flags):
            owner = first.resource if kind == THEN_FORCES_FIRST else then.resource
            if owner is None:
                changed |= _without_resource(first, then, kind, first_flags)
            elif kind != MIN_RUNNABLE:
                effect = EdgeEffect(kind, concerned, first_flags & seen, node)
                changed |= self.apply_effect(owner, first, then, effect)
        return changed

    def apply_effect(
        self, owner: Resource, first: Action, then: Action, effect: EdgeEffect
    ) -> int:
        match owner.kind:
            case Kind.PRIMITIVE:
                return apply_to_actions(self, first, then, effect)
            case Kind.GROUP:
                return apply_to_group(self, owner, first, then, effect)
            case Kind.CLONE | Kind.BUNDLE:
                return apply_to_instances(self, owner, first, then, effect)


def _node_of(action: Action) -> Node | None:
    """Return the action's node; for a group's start, the group's only node."""
    resource = action.resource
    if resource is not None and resource.is_group and action.task == "start":
        return single_assigned(resource)
    return action.node


def _differ(one: Node | None, other: Node | None) -> bool:
    return one is not None and other is not None and one is not other


def _cancel_first(first: Action, then: Action) -> None:
    """ORD-30.4: a reload is not needed where a restart follows."""
    if first.resource is None or then.optional:
        return
    first.optional = True
    if first.task == "reload-agent":
        first.resource.reload = False


def _needs_completion(first: Action, then: Action) -> bool:
    """Return whether `first` is a collective's and `then` is outside it (ORD-30.5).

    An action without a resource waits for `first` itself, not for its completion.
    """
    leading, following = first.resource, then.resource
    if leading is None or following is None or leading is following:
        return False
    return leading.is_collective and not leading.is_ancestor_of(following)


def _nested_probe(edge: Edge, first_flags: int) -> int:
    """Return the flags to apply for a probe inside what `first` starts (ORD-31)."""
    resource = edge.first.resource
    if not first_flags & RUNNABLE and resource is not None and resource.active:
        edge.flags = 0
        return 0
    return edge.flags | FIRST_BLOCKS_THEN


def _without_resource(first: Action, then: Action, kind: int, first_flags: int) -> int:
    """Apply a flag whose affected action has no resource (ORD-31)."""
    required = not first_flags & OPTIONAL
    runnable = first_flags & RUNNABLE
    if kind == FIRST_FORCES_THEN and required and then.optional:
        then.optional = False
        return THEN_CHANGED
    if kind == THEN_FORCES_FIRST and required and first.runnable:
        first.runnable = False
        return FIRST_CHANGED
    if kind == MIN_RUNNABLE and runnable:
        return _count(then)
    if kind == FIRST_BLOCKS_THEN and not runnable and then.runnable:
        then.runnable = False
        return THEN_CHANGED
    return 0


def _count(then: Action) -> int:
    """Count one more runnable first (ORD-5)."""
    then.counter += 1
    if then.counter < then.required_runnable or then.runnable:
        return 0
    then.runnable = True
    return THEN_CHANGED


def _keep_in_graph(edge: Edge, first_flags: int, then_flags: int) -> None:
    first, then = edge.first, edge.then
    required = not first_flags & OPTIONAL
    if edge.flags & GRAPH_THEN and first.runnable and required:
        then.always_in_graph = True
    if edge.flags & GRAPH_FIRST and not then_flags & OPTIONAL:
        first.always_in_graph = True


def _is_stuck(edge: Edge) -> bool:
    """Return whether `first` is an unrunnable stop of a blocked resource (ORD-31)."""
    first = edge.first
    return (
        bool(edge.flags & _STUCK)
        and first.task == "stop"
        and not first.runnable
        and first.resource is not None
        and not first.resource.managed
        and first.resource.blocked
    )
