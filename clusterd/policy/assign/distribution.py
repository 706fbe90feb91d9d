"""Distribute clone instances or bundle containers across nodes.

Scheduler rules: PLC-90..94.
"""

from dataclasses import dataclass

from clusterd.model.score import INFINITY
from clusterd.policy.assign.dispatch import assign
from clusterd.policy.assign.node_assignment import unassign
from clusterd.policy.assign.nodes import avail_scored, current_of
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.score_table import ScoreTable
from clusterd.policy.world.scores import UNAVAILABLE, add_score_everywhere
from clusterd.policy.world.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """The maximum number of instances, in total and per node."""

    total: int
    per_node: int


def distribute(
    w: World, collective: Resource, instances: list[Resource], limits: Limits
) -> None:
    """Keep instances on their current nodes, then place the others (PLC-90)."""
    table = collective.table
    table.counts.clear()
    available = sum(1 for node in table.scores if node.avail)
    optimal = max(1, limits.total // available) if available else 1
    assigned = 0
    for instance in instances:
        if assigned >= limits.total:
            break
        node = _preferred(w, collective, instance, optimal)
        # A named instance cannot leave its preferred node to another.
        slots = 1 if instance.is_named_instance else limits.total - assigned
        if node is not None and _try_current_node(
            w, collective, instance, node, slots, limits
        ):
            assigned += 1
    for instance in instances:
        if instance.assigned:
            continue
        if assigned >= limits.total:
            why = Label("instance limit reached", "PLC-90")
            add_score_everywhere(w, instance, -INFINITY, why)
        elif _assign_instance(w, collective, instance, None, limits) is not None:
            assigned += 1


def _preferred(
    w: World, collective: Resource, instance: Resource, optimal: int
) -> Node | None:
    """Return the instance's current node if it should try to stay there (PLC-91)."""
    node = current_of(instance)
    if node is None or instance.assigned or instance.failed:
        return None
    if not node.avail or node.score < 0 or collective.table.count(node) >= optimal:
        return None
    return node


def _assign_instance(
    w: World,
    collective: Resource,
    instance: Resource,
    prefer: Node | None,
    limits: Limits,
) -> Node | None:
    """Assign one instance and count it on its node (PLC-93)."""
    if instance.assigning:
        return None
    _ban_unusable(w, collective, instance, limits)
    node = assign(w, instance, prefer, final=prefer is None)
    if node is not None and node in collective.table.scores:
        collective.table.counts[node] = collective.table.count(node) + 1
    return node


def _ban_unusable(
    w: World, collective: Resource, instance: Resource, limits: Limits
) -> None:
    """Ban an instance from the nodes that cannot take one more (PLC-92)."""
    parent, scores = collective.table, instance.table.scores
    for node in scores:
        if instance.removed:
            _ban(w, instance, node, Label("surplus instance", "PLC-92"))
        elif not node.avail:
            _ban(w, instance, node, UNAVAILABLE)
        elif parent.scores.get(node, -INFINITY) < 0:
            why = Label(f"{collective.id} is not allowed here", "PLC-92")
            _ban(w, instance, node, why)
        elif parent.count(node) >= limits.per_node:
            _ban(w, instance, node, Label("per-node instance limit reached", "PLC-92"))


def _ban(w: World, instance: Resource, node: Node, why: Label) -> None:
    """Ban it and its direct children from the node."""
    for each in (instance, *instance.children):
        old = each.table.scores.get(node, -INFINITY)
        if old <= -INFINITY:
            continue
        each.table.scores[node] = -INFINITY
        if w.trail:
            each.score_parts.append((node, why, -INFINITY, ""))


def _try_current_node(
    w: World,
    collective: Resource,
    instance: Resource,
    node: Node,
    slots: int,
    limits: Limits,
) -> bool:
    """Try to keep the instance on `node`; return whether it stays (PLC-94).

    If it scores higher on another node, that node is reserved for another instance and
    the attempt is repeated, up to `slots` times.
    """
    if not avail_scored(instance.table.scores, node):
        return False
    backups = [_back_up(each) for each in instance.subtree()]
    real, collective.table = collective.table, collective.table.copy()
    stays = False
    for _ in range(slots):
        found = _assign_instance(w, collective, instance, node, limits)
        stays = found is node
        if stays:
            break
        for backup in backups:
            backup.restore()
        if found is None:
            instance.assigned = False
            break
        unassign(instance)
    collective.table = real
    if stays:
        real.counts[node] = real.count(node) + 1
    return stays


@dataclass(frozen=True, slots=True, kw_only=True)
class _Backup:
    """A resource's score table and its number of recorded score components."""

    resource: Resource
    table: ScoreTable
    parts: int

    def restore(self) -> None:
        """Restore the table and drop the components recorded since."""
        self.resource.table = self.table.copy()
        del self.resource.score_parts[self.parts :]


def _back_up(resource: Resource) -> _Backup:
    return _Backup(
        resource=resource,
        table=resource.table.copy(),
        parts=len(resource.score_parts),
    )
