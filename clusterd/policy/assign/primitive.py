"""Assign a primitive: apply its colocations, then choose a node.

Scheduler rules: PLC-31, PLC-32.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.colocation_lists import this_with, with_this
from clusterd.policy.assign.colocation_primary import apply_colocation
from clusterd.policy.assign.colocation_scores import merge_dependent
from clusterd.policy.assign.dispatch import assign
from clusterd.policy.assign.node_assignment import set_assigned_node
from clusterd.policy.assign.nodes import any_avail, avail_scored, current_of
from clusterd.policy.assign.ranking import ranked, tied
from clusterd.policy.assign.utilization import ban_full_nodes
from clusterd.policy.output.scores import print_scores
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import QuorumPolicy, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_score_everywhere
from clusterd.policy.world.world import World


def assign_primitive(
    w: World, resource: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Assign the primitive, after its parent and its primaries (PLC-31)."""
    parent = resource.parent
    if parent is not None and not parent.assigning:
        assign(w, parent, None, final=True)
    if resource.assigned:
        return resource.assigned_node
    if resource.assigning:
        return None
    resource.assigning = True
    _apply_colocations(w, resource)
    _apply_next_role(w, resource)
    print_scores(w, "pcmk__primitive_assign", resource)
    _assign_or_keep(w, resource, prefer, final=final)
    resource.assigning = False
    if resource.remote_connection:
        _update_remote_node(w, resource)
    return resource.assigned_node


def _apply_colocations(w: World, resource: Resource) -> None:
    """Apply mandatory colocations, then optional ones; primaries before dependents."""
    depends, supports = this_with(resource), with_this(resource)
    for mandatory in (True, False):
        for c in depends:
            if (abs(c.score) >= INFINITY) is mandatory:
                apply_this_with(w, c, resource)
        for c in supports:
            if (abs(c.score) >= INFINITY) is mandatory:
                merge_dependent(w, c, resource)


def apply_this_with(w: World, c: Colocation, resource: Resource) -> None:
    """Assign the primary of `c`, then apply `c` to the dependent (PLC-45).

    A promoted-role or finite negative colocation is undone if it leaves no node.
    """
    revocable = c.dependent_role is Role.PROMOTED or -INFINITY < c.score < 0
    backup = dict(resource.table.scores) if revocable else None
    if not c.primary.assigned:
        assign(w, c.primary, None, final=True)
    parts = len(resource.score_parts)
    apply_colocation(w, resource, c.primary, c)
    if backup is not None and not any_avail(resource.table.scores):
        resource.table.scores = backup
        del resource.score_parts[parts:]


def _apply_next_role(w: World, resource: Resource) -> None:
    """Ban a resource that must stop; under quorum freeze, keep its role (PLC-31.8)."""
    freeze = w.options.no_quorum_policy is QuorumPolicy.FREEZE
    if resource.next_role is Role.STOPPED:
        add_score_everywhere(w, resource, -INFINITY, Label("must be stopped", "PLC-31"))
    elif resource.next_role > resource.role and not w.quorate and freeze:
        resource.next_role = resource.role


def _assign_or_keep(
    w: World, resource: Resource, prefer: Node | None, *, final: bool
) -> None:
    """Choose a node, or keep an unmanaged resource in place (PLC-31.10, 31.11)."""
    if w.options.fencing_enabled and not w.fencing_possible:
        resource.managed = False
    if not resource.managed:
        resource.next_role = resource.role
        set_assigned_node(w, resource, current_of(resource), forced=True, final=final)
    elif w.options.stop_all:
        set_assigned_node(w, resource, None, forced=True, final=final)
    else:
        choose_node(w, resource, prefer, final=final)


def choose_node(
    w: World, resource: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Assign the best node, or `prefer` if its score is as good (PLC-32)."""
    largest = ban_full_nodes(w, resource)
    node = _best(w, resource, largest if prefer is None else prefer)
    set_assigned_node(w, resource, node, forced=False, final=final)
    return resource.assigned_node


def _best(w: World, resource: Resource, prefer: Node | None) -> Node | None:
    scores = resource.table.scores
    current = current_of(resource)
    order = ranked(w, scores, current)
    if not order:
        return None
    best = order[0]
    if prefer is not None and _as_good(scores, prefer, best):
        return prefer
    if _stays(resource, order, current):
        return current
    if scores[best] >= 0 and tied(scores, order[:2]):
        w.balanced.add(resource.top)
    return best


def _as_good(scores: dict[Node, int], prefer: Node, best: Node) -> bool:
    return avail_scored(scores, prefer) and scores[prefer] >= scores[best]


def _stays(resource: Resource, order: list[Node], current: Node | None) -> bool:
    """Return whether a positive tie keeps the resource where it is (PLC-37)."""
    scores, best = resource.table.scores, order[0]
    parent = resource.parent
    if parent is not None and parent.is_clone and parent.unique:
        return False
    if scores[best] <= 0 or not best.avail or current is None:
        return False
    if not current.avail or current.score < 0:
        return False
    return scores.get(current) == scores[best] and _in_tie(order, scores, current)


def _in_tie(order: list[Node], scores: dict[Node, int], current: Node) -> bool:
    """Return whether `current` is among the leading nodes with the best raw score."""
    for node in order[1:]:
        if scores[node] != scores[order[0]]:
            return False
        if node is current:
            return True
    return False


def _update_remote_node(w: World, connection: Resource) -> None:
    """Mark a connection's node as online or as shutting down (PLC-31.12)."""
    node = w.node(connection.node_name or connection.id)
    if node is None:
        return
    if connection.assigned_node is None or connection.next_role is Role.STOPPED:
        node.shutdown = True
        return
    node.online = True
    if not node.seen:
        node.unclean = False
