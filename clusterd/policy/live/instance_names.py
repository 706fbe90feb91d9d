"""Give anonymous clone instances stable numbers.

The scheduler renumbers instances in node order on every run (HIS-20). Here a running
instance keeps the number it was started with, so that its name does not change in the
status and logs.

An instance of an independent clone on a remote member gets the id of that member. Plans
for different members then agree without knowing of each other.
"""

from collections.abc import Iterator, Set
from itertools import chain, count, filterfalse

from clusterd.model.cluster import ClusterState
from clusterd.model.names import (
    InstanceName,
    NodeName,
    ResourceName,
    history_name,
    instance_name,
)
from clusterd.model.result import Outcome
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def instance_names(
    state: ClusterState, w: World, independent: Set[ResourceName]
) -> dict[Resource, InstanceName]:
    """Return the names of anonymous clone instances and their group members."""
    names: dict[Resource, InstanceName] = {}
    for top in w.resources:
        if top.is_clone and not top.unique:
            numbers = _numbers(state, w, top, is_independent=top.id in independent)
            for instance, number in numbers.items():
                for each in instance.subtree():
                    base = history_name(InstanceName(each.id))
                    names[each] = instance_name(base, number)
    return names


def _numbers(
    state: ClusterState, w: World, clone: Resource, *, is_independent: bool
) -> dict[Resource, int]:
    """Give every instance its existing number, or else the lowest free one.

    Instances on online nodes have priority (HIS-21), and surplus instances come last.
    """
    taken: dict[int, Resource] = {}
    for online in (True, False):
        for node in (each for each in w.nodes if each.online is online):
            for instance in clone.children:
                if instance.removed and not online:
                    continue
                for number in _recorded_numbers(state, instance, node):
                    if instance not in taken.values():
                        taken.setdefault(number, instance)
    numbers = {instance: number for number, instance in taken.items()}
    for node, number in _unprobed_numbers(state, w, clone):
        # The instance may still run there. If not, it starts with the same number.
        successors = (e for e in clone.children if _is_assigned_to(e, node))
        instance = next((each for each in successors if each not in numbers), clone)
        if taken.setdefault(number, instance) is instance is not clone:
            numbers[instance] = number
    candidates: Iterator[int] = count()
    if is_independent:
        ids = {each.name: each.raft_id for each in state.members if each.is_remote}
        for instance in clone.children:
            nodes = (each.assigned_node for each in instance.leaves())
            own = ids.get(next((NodeName(e.name) for e in nodes if e), NodeName("")))
            if instance not in numbers and own is not None and own not in taken:
                numbers[instance], taken[own] = own, instance
        full = sorted(each.raft_id for each in state.members if not each.is_remote)
        candidates = chain((0, *full), count(max(full, default=0) + 1))
    # Not a generator expression: the compiled simulator would exhaust it at once.
    free = filterfalse(taken.__contains__, candidates)
    for instance in sorted(
        clone.children, key=lambda each: (each.removed, each.number)
    ):
        if instance not in numbers:
            numbers[instance] = next(free)
    return numbers


def _is_assigned_to(instance: Resource, node: Node) -> bool:
    return any(each.assigned_node is node for each in instance.leaves())


def _unprobed_numbers(
    state: ClusterState, w: World, clone: Resource
) -> Iterator[tuple[Node, int]]:
    """Yield the numbers of instances that were started and await a probe."""
    parts = clone.children[0].leaves() if clone.children else ()
    for name in (history_name(InstanceName(each.id)) for each in parts):
        for place in state.status.nodes_with(name):
            node, history = w.node(place), state.status.of(place, name)
            if node is None or not node.online or history is None:
                continue
            last, started = history.last, history.started
            is_unknown = last is None or last.outcome is Outcome.LOST
            digits = started.instance.partition(":")[2] if started else ""
            if is_unknown and digits.isdecimal():
                yield node, int(digits)


def _recorded_numbers(
    state: ClusterState, instance: Resource, node: Node
) -> Iterator[int]:
    """Yield the numbers that `node` has recorded for this instance."""
    for leaf in instance.leaves():
        if node not in leaf.active:
            continue
        name = history_name(InstanceName(leaf.id))
        history = state.status.of(NodeName(node.name), name)
        digits = history.instance.partition(":")[2] if history is not None else ""
        if digits.isdecimal():
            yield int(digits)
