"""Schedule node fencing and shutdown, and order actions around them.

Scheduler rules: ACT-85..92.
"""

import itertools

from clusterd.policy.act.actions import ensure_action, op_key, stop_key
from clusterd.policy.act.fence import can_fence, fence_op
from clusterd.policy.act.lookup import find_actions, find_first
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.orderings import order_actions
from clusterd.policy.output.notify import fence_notifications
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Requires
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GUEST_OK,
    ORDERED,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def fence_and_shut_down(w: World) -> None:
    """Fence unclean nodes and shut down the nodes that request it (ACT-85)."""
    leaves = [leaf for top in w.resources for leaf in top.leaves()]
    may_fence = any(each.managed for top in w.resources for each in top.subtree())
    fencings: list[Action] = []
    shutdowns: list[Action] = []
    for node in w.nodes:
        if node.is_guest:
            if may_fence and node.needs_reset and can_fence(w, node):
                fence_guest(w, node, leaves)
        elif may_fence and node.unclean and can_fence(w, node):
            op = fence_op(w, node, None, optional=False, reason="node is unclean")
            order_by_fencing(w, op, leaves)
            fencings.append(op)
        elif not node.is_remote and node.online and node.shutdown:
            shutdowns.append(_shut_down(w, node))
    _order_by_dc(w, fencings, shutdowns)


def fence_guest(w: World, node: Node, leaves: list[Resource]) -> None:
    """Create a guest's pseudo-fencing, which follows its launcher's stop (ACT-90)."""
    connection = node.connection
    assert connection is not None, "guests have a connection"
    launcher = connection.launcher
    assert launcher is not None, "guests have a launcher"
    stop = find_first(launcher, "stop", None)
    mode = "reboot" if find_first(launcher, "start", None) else "off"
    op = fence_op(w, node, mode, optional=False, reason="guest is unclean")
    op.pseudo = op.runnable = True
    implied = FIRST_BLOCKS_THEN | FIRST_FORCES_THEN
    if stop is None:
        closing = find_first(connection, "stop", None)
        if closing is not None:
            add_edge(w, closing, op, ORDERED, "ACT-90")
    elif stop.pseudo and stop.node is not None:
        host_op = fence_op(w, stop.node, None, optional=False, reason="")
        add_edge(w, host_op, op, implied, "ACT-90")
    else:
        add_edge(w, stop, op, implied, "ACT-90")
    order_by_fencing(w, op, leaves)


def order_by_fencing(w: World, op: Action, leaves: list[Resource]) -> None:
    """Order a fence op against every managed leaf resource (ACT-87)."""
    target = op.node
    assert target is not None, "fence ops have a node"
    for leaf in leaves:
        if leaf.managed and leaf.actions:
            _order_starts(w, op, leaf, target)
            _imply_stops(w, op, leaf, target)


def _order_starts(w: World, op: Action, leaf: Resource, target: Node) -> None:
    """Order starts after fencing if they require it or may run twice (ACT-87)."""
    for action in reversed(leaf.actions):
        needs = action.needs
        if needs is Requires.FENCING:
            add_edge(w, op, action, ORDERED, "ACT-87")
        elif (
            needs is Requires.QUORUM
            and action.task == "start"
            and target in leaf.table.scores
            and not _is_known(leaf, target)
        ):
            add_edge(w, op, action, ORDERED | FIRST_BLOCKS_THEN, "ACT-87")


def _is_known(leaf: Resource, node: Node) -> bool:
    """Return whether the resource's state on the node is known (ACT-87)."""
    if node in leaf.probed:
        return True
    parent = leaf.parent
    if parent is None or not parent.is_clone or parent.unique:
        return False
    return node in parent.probed


def _imply_stops(w: World, op: Action, leaf: Resource, target: Node) -> None:
    """Turn stops and demotes on the fenced node into pseudo-actions (ACT-87)."""
    after = leaf.needs_fencing or target.is_guest
    top = leaf.top_below_bundle
    bundled = top.parent is not None
    for stop in find_actions(leaf, stop_key(leaf), target):
        stop.pseudo = stop.runnable = True
        if after:
            if not bundled:
                add_edge(w, op, stop, GUEST_OK, "ACT-87")
            parent_stop = find_first(top, "stop", None)
            if parent_stop is not None:
                add_edge(w, op, parent_stop, GUEST_OK, "ACT-87")
        if leaf.notify:
            fence_notifications(w, stop, op)
    if target.online and not target.unclean and not leaf.failed:
        return
    for demote in find_actions(leaf, op_key(leaf.id, "demote"), target):
        demote.pseudo = demote.runnable = True
        if after and not bundled:
            add_edge(w, op, demote, ORDERED | GUEST_OK, "ACT-87")


def _shut_down(w: World, node: Node) -> Action:
    """Create the node's shutdown, after every stop on it (ACT-92)."""
    key = f"do_shutdown-{node.name}"
    action = ensure_action(w, None, key, "do_shutdown", node, optional=False)
    action.meta["op_no_wait"] = "true"
    if not node.maintenance:
        for stop in w.actions[::-1]:
            if stop.node is node and stop.task == "stop" and _must_stop(stop):
                stop.optional = False
                flags = ORDERED | FIRST_BLOCKS_THEN
                order_actions(w, stop, action, flags, "ACT-92")
    return action


def _must_stop(stop: Action) -> bool:
    """Return whether the node's shutdown must wait for this stop (ACT-92)."""
    resource = stop.resource
    if resource is None or resource.in_maintenance:
        return False
    return resource.managed or resource.blocked


def _order_by_dc(w: World, fencings: list[Action], shutdowns: list[Action]) -> None:
    """Fence or shut down the DC last, so that only one election follows (ACT-86)."""
    others = [op for op in fencings if not _is_on_dc(op)]
    if not w.options.concurrent_fencing:
        for first, then in itertools.pairwise(others):
            add_edge(w, first, then, ORDERED, "ACT-86")
        others = others[-1:]
    for last in fencings + shutdowns:
        if not _is_on_dc(last):
            continue
        if last.task == "do_shutdown":
            for first in reversed(shutdowns):
                if first is not last:
                    add_edge(w, first, last, ORDERED, "ACT-86")
        for first in reversed(others):
            add_edge(w, first, last, ORDERED, "ACT-86")


def _is_on_dc(action: Action) -> bool:
    return action.node is not None and action.node.is_dc
