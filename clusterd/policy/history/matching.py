"""Find the resource or clone instance that a CIB operation history entry belongs to.

Scheduler rules: HIS-11..22.
"""

import re

from clusterd.model.cib import HistoryResource
from clusterd.policy.unpack.builders import new_instance
from clusterd.policy.unpack.lookup import find_resource
from clusterd.policy.unpack.removed_resources import new_removed
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_INSTANCE = re.compile(r":[0-9]+$")


def match_resource(w: World, node: Node, entry: HistoryResource) -> Resource | None:
    """Return the entry's primitive; None if it is unknown and has no operations."""
    found = _find(w, node, entry.id)
    if found is None:
        return new_removed(w, entry) if entry.operations else None
    if entry.id not in {found.id, found.history_id}:
        _set_history_name(w, found, entry.id)
    return found


def _find(w: World, node: Node, entry_id: str) -> Resource | None:
    """Find the primitive by id or history name (HIS-11, HIS-12)."""
    found = find_resource(w, entry_id)
    if found is None:
        found = find_resource(w, f"{base_id(entry_id)}:0")
        if found is None or found.unique:
            return None
    if found.is_collective:
        return None
    clone = found.top_below_bundle
    if not clone.is_clone or clone.unique:
        return found
    if clone.parent is not None:
        return _of_replica(clone.parent, node)
    return instance_for(w, clone, base_id(entry_id), node)


def base_id(entry_id: str) -> str:
    """Return the id without an instance number."""
    return _INSTANCE.sub("", entry_id)


def _of_replica(bundle: Resource, node: Node) -> Resource | None:
    """Return the bundled instance that runs on that bundle node."""
    for replica in bundle.replicas:
        if replica.node is node:
            return replica.child
    return None


def instance_for(w: World, clone: Resource, name: str, node: Node) -> Resource | None:
    """Return the primitive `name` of the anonymous clone's instance on `node`."""
    chosen = _choose(clone, name, node)
    if chosen is not None and _wastes_number(w, clone, chosen, node):
        chosen = None
    if chosen is None:
        chosen = _member(new_instance(w, clone), name)
    return chosen


def _choose(clone: Resource, name: str, node: Node) -> Resource | None:
    """Prefer the instance already on the node, then an inactive one (HIS-20)."""
    inactive: Resource | None = None
    is_duplicate = False
    for instance in clone.children:
        locations = _locations(instance)
        if locations:
            member = _member(instance, name) if node in locations else None
            if member is not None and not member.active:
                return member
            is_duplicate = is_duplicate or member is not None
        elif inactive is None and not is_duplicate and not instance.blocked:
            inactive = _unless_pending_elsewhere(_member(instance, name), node)
    return None if is_duplicate else inactive


def _locations(instance: Resource) -> set[Node]:
    """Return where any member is active or has a pending operation."""
    nodes = {node for leaf in instance.leaves() for node in leaf.active}
    pending = {leaf.pending_node for leaf in instance.leaves()}
    return nodes | {node for node in pending if node is not None}


def _member(instance: Resource, name: str) -> Resource | None:
    """Return the primitive of that configured name in the instance."""
    for leaf in instance.leaves():
        if base_id(leaf.id) == name:
            return leaf
    return None


def _unless_pending_elsewhere(member: Resource | None, node: Node) -> Resource | None:
    """Return the member unless it has a pending operation on another node."""
    if member is None or member.pending_node not in {None, node}:
        return None
    return member


def _wastes_number(w: World, clone: Resource, chosen: Resource, node: Node) -> bool:
    """Return whether a lost node would take a scarce instance number (HIS-21)."""
    return (
        not chosen.needs_fencing
        and (node.unclean or not node.online)
        and not node.is_guest
        and clone.clone_max != len(w.nodes)
    )


def _set_history_name(w: World, resource: Resource, name: str) -> None:
    """Record the name that the history uses for the resource (HIS-13)."""
    if resource.history_id:
        w.by_history[resource.history_id].remove(resource)
    resource.history_id = name
    w.by_history.setdefault(name, []).append(resource)


def link_launched(w: World, entry: HistoryResource) -> None:
    """Link a removed resource to its launcher, if both exist (HIS-14)."""
    container = entry.get("container")
    launcher = find_resource(w, container) if container is not None else None
    launched = find_resource(w, entry.id)
    if launcher is None or launched is None:
        return
    if launched.removed_launched and launched.launcher is None:
        launched.launcher = launcher
        launcher.launched.append(launched)
