"""Compute each resource's initial node scores, before resources are placed.

They come from shutdown locks, location constraints, stickiness and failure bans.

Scheduler rules: PLC-14.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.act.actions import lrm_delete
from clusterd.policy.assign.migration_threshold import ban_where_failed
from clusterd.policy.history.failcount import has_fail_counts
from clusterd.policy.unpack.locations import apply_location
from clusterd.policy.unpack.values import parse_int
from clusterd.policy.world.enums import ProbeMode
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_node_score
from clusterd.policy.world.world import World


def apply_initial_scores(w: World) -> None:
    """Apply all scores that do not depend on other resources."""
    apply_locks(w)
    for location in reversed(w.locations):
        apply_location(w, location.resource, location)
    for (clone, name), why in w.without_partner.items():
        node = w.nodes_by_name[name.lower()]
        add_node_score(w, w.by_id[clone], node, -INFINITY, Label(why, "TRP-20"))
    for resource in w.resources:
        _apply_stickiness(w, resource)
    for node in w.nodes:
        has_failures = has_fail_counts(node)
        for resource in w.resources:
            if has_failures:
                ban_where_failed(w, resource, node)
            _ban_undiscovered(w, resource, node)


def apply_locks(w: World) -> None:
    """Update shutdown locks, and ban locked resources from all other nodes."""
    if not w.options.shutdown_lock:
        return
    for resource in w.resources:
        if resource.is_clone or resource.is_bundle:
            continue
        for leaf in resource.leaves():
            if not (leaf.fence_device or leaf.remote_connection):
                _lock(w, leaf)


def _lock(w: World, leaf: Resource) -> None:
    """Keep, release or take one resource's shutdown lock (PLC-20)."""
    if leaf.lock_node is not None:
        if leaf.active:
            lrm_delete(w, leaf, leaf.lock_node)
            leaf.lock_node = None
            leaf.lock_time = 0
            return
    elif (
        len(leaf.active) == 1 and (node := leaf.active[0]).shutdown and not node.unclean
    ):
        requested = parse_int(node.attributes.get("shutdown")) or 0
        leaf.lock_node = node
        leaf.lock_time = requested if requested > 0 else int(w.now)
    if leaf.lock_node is not None:
        _ban_elsewhere(w, leaf, leaf.lock_node)


def _ban_elsewhere(w: World, leaf: Resource, lock_node: Node) -> None:
    """Ban the other nodes and schedule a recheck for the lock's expiry (PLC-21)."""
    why = Label(f"locked to {lock_node.name}", "PLC-21")
    for node in w.nodes:
        if node is not lock_node:
            add_node_score(w, leaf, node, -INFINITY, why)
    limit = w.options.shutdown_lock_limit
    if limit > 0:
        w.note_recheck(leaf.lock_time + limit / 1000 + 1)


def _apply_stickiness(w: World, resource: Resource) -> None:
    """Add each primitive's stickiness on its current node (PLC-22)."""
    for leaf in resource.leaves():
        if not leaf.managed or leaf.stickiness <= 0 or len(leaf.active) != 1:
            continue
        node = leaf.active[0]
        if w.options.symmetric or node in leaf.table.scores:
            add_node_score(
                w, leaf, node, leaf.stickiness, Label("stickiness", "PLC-22")
            )


def _ban_undiscovered(w: World, resource: Resource, node: Node) -> None:
    """Ban the resource from a node that exclusive discovery leaves out (PLC-27)."""
    if not (resource.exclusive_probes or resource.top_below_bundle.exclusive_probes):
        return
    for child in resource.children:
        _ban_undiscovered(w, child, node)
    table = resource.table
    if node in table.scores and table.mode(node) is not ProbeMode.EXCLUSIVE:
        table.scores[node] = -INFINITY
        if w.trail:
            text = "resource-discovery=exclusive limits it to other nodes"
            resource.score_parts.append((node, Label(text, "PLC-27"), -INFINITY, ""))
