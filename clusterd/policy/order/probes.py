"""Order probes before the actions that depend on their results.

Scheduler rules: ORD-75, ORD-76.
"""

from collections.abc import Iterator

from clusterd.policy.assign.instance_matching import compatible_instance
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.keys import task_key
from clusterd.policy.order.orderings import side_actions
from clusterd.policy.world.action import Action, Edge, Ordering
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.order_flags import (
    ANTI_SAME_NODE,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    LOAD_SAME_NODE,
    ORDERED,
    SAME_NODE_ONLY,
    UNLESS_MIGRATING,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_RESTARTED = {"start": "stop", "promote": "demote"}


def order_probes(w: World) -> None:
    """Add the edges from probes to dependent stops, demotes and starts."""
    for resource in w.resources:
        for leaf in resource.leaves():
            for probe in _probes(leaf):
                _order_probe(w, probe, leaf)
    for ordering in w.orderings:
        _order_before_stopped(w, ordering)


def _probes(resource: Resource) -> Iterator[Action]:
    """Yield the probes of a resource, newest first."""
    key = task_key(resource, "monitor").lower()
    yield from reversed(resource.actions_by_key.get(key, ()))


def _order_probe(w: World, probe: Action, leaf: Resource) -> None:
    """Order one probe before the restarts that it may cause (ORD-75)."""
    w.visit_mark += 1
    after = probe.after
    for index in range(len(after) - 1, -1, -1):
        edge = after[index]
        if _is_unrunnable_probe(edge, leaf):
            _block_idle_instances(w, probe, edge.then)
        _order_before_restarts(w, probe, leaf, edge.then)


def _is_unrunnable_probe(edge: Edge, leaf: Resource) -> bool:
    collective = leaf.top
    return (
        collective.kind >= Kind.CLONE
        and edge.then.resource is collective
        and edge.then.task == "start"
        and not edge.first.runnable
        and not edge.flags & FIRST_BLOCKS_THEN
    )


def _block_idle_instances(w: World, probe: Action, start: Action) -> None:
    """Keep inactive instances from starting before their probe could run."""
    after = start.after
    for index in range(len(after) - 1, -1, -1):
        then = after[index].then
        collective, part = start.resource, then.resource
        if collective is None or part is None or then.task != "start":
            continue
        if collective.is_ancestor_of(part) and not any(x.active for x in part.leaves()):
            add_edge(w, probe, then, ORDERED | FIRST_BLOCKS_THEN, "ORD-75")


def _order_before_restarts(
    w: World, probe: Action, leaf: Resource, action: Action
) -> None:
    """Order a probe before the stops of all that would restart with its resource."""
    if action.visited == w.visit_mark:
        return
    action.visited = w.visit_mark
    resource = action.resource
    if resource is not None and not resource.is_collective and resource is not leaf:
        _order_before_restart(w, probe, resource, action.task)
    after = action.after
    for index in range(len(after) - 1, -1, -1):
        edge = after[index]
        if edge.flags & FIRST_FORCES_THEN or _is_part(w, leaf, action, edge.then):
            _order_before_restarts(w, probe, leaf, edge.then)


def _order_before_restart(
    w: World, probe: Action, resource: Resource, task: str
) -> None:
    """Order a probe before the stop or demote that precedes a repeated `task`."""
    ending = _RESTARTED.get(task)
    if ending is None:
        return
    key = task_key(resource, ending).lower()
    for action in reversed(resource.actions_by_key.get(key, ())):
        if not action.pseudo:
            add_edge(w, probe, action, ORDERED, "ORD-75")


def _is_part(w: World, leaf: Resource, action: Action, then: Action) -> bool:
    """Return whether `then` belongs to a child that `leaf` can affect."""
    collective, part = action.resource, then.resource
    if collective is None or part is None or not collective.is_collective:
        return False
    if (
        collective is leaf.parent
        or part.parent is not collective
        or part.kind >= Kind.CLONE
    ):
        return False
    if not (collective.is_clone and collective.interleave):
        return True
    partner = compatible_instance(w, leaf, collective, Role.UNKNOWN, current=False)
    return partner is part


def _order_before_stopped(w: World, ordering: Ordering) -> None:
    """Order a resource's probes before all that follows its stop (ORD-76)."""
    resource = ordering.rsc1
    if resource is None or resource is ordering.rsc2 or not ordering.flags:
        return
    if ordering.key1 != task_key(resource, "stop"):
        return
    probes = list(_probes(resource))
    if not probes:
        return
    flags = _probe_flags(ordering.flags)
    thens = side_actions(ordering.rsc2, ordering.action2, ordering.key2)
    for probe in probes:
        for then in thens:
            if _waits_for_probe(probe, then, resource):
                add_edge(w, probe, then, flags, ordering.origin or "ORD-76")


def _probe_flags(flags: int) -> int:
    if flags in {ANTI_SAME_NODE, LOAD_SAME_NODE}:
        return flags
    return ORDERED | flags & (UNLESS_MIGRATING | SAME_NODE_ONLY)


def _waits_for_probe(probe: Action, then: Action, resource: Resource) -> bool:
    """Return whether `then` has to wait until a probe of `resource` is done."""
    if then.task == "stop" and then.resource is not None:
        return then.resource is not resource.launcher
    same_node = then.node is probe.node
    if then.task == "stonith" and then.fence_mode == "on":
        return not same_node
    return then.task != "do_shutdown" or same_node
