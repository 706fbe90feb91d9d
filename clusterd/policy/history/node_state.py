"""Is a cluster node online? The decision table of INP-30 to INP-37."""

from dataclasses import dataclass

from clusterd.model.cib import NodeState
from clusterd.model.score import INFINITY
from clusterd.policy.act.fence import fence
from clusterd.policy.history.node_attributes import (
    shutdown_requested,
    termination_requested,
)
from clusterd.policy.unpack.values import parse_bool, parse_int, seconds
from clusterd.policy.world.node import Node
from clusterd.policy.world.world import World

NEVER_SEEN = -1


@dataclass(slots=True, frozen=True)
class Membership:
    """What a node state says about its node (INP-31)."""

    member: int
    """Since when it is a member (seconds since 1970, or 1); 0: not, -1: never seen."""
    peer: int
    """Since when its cluster manager answers; 0: it does not."""
    join: str
    expected: str

    @property
    def is_pending(self) -> bool:
        """Tell whether the node has not been told to join the controllers yet."""
        return self.expected in {"", "down"}


def read_membership(w: World, state: NodeState) -> Membership:
    """Understand the attributes of a node state (INP-31)."""
    return Membership(
        member=_member_since(w, state.get("in_ccm")),
        peer=_peer_since(state.get("crmd")),
        join=state.get("join") or "",
        expected=state.get("expected") or "",
    )


def _member_since(w: World, text: str | None) -> int:
    """Read `in_ccm`."""
    if text is None:
        return NEVER_SEEN
    truth = parse_bool(text)
    if truth is not None and text.strip() not in {"0", "1"}:
        return int(w.now) if truth else 0
    number = parse_int(text)
    return number if number is not None and number >= 0 else NEVER_SEEN


def _peer_since(text: str | None) -> int:
    """Read `crmd`."""
    if text is None or text == "offline":
        return 0
    if text == "online":
        return 1
    number = parse_int(text)
    return number if number is not None and number >= 0 else 0


def decide_online(w: World, node: Node, state: NodeState) -> None:
    """Decide whether a cluster node is online and what is wrong with it."""
    membership = read_membership(w, state)
    if shutdown_requested(node):
        node.shutdown = True
    elif membership.expected.lower() == "member":
        node.expected_up = True
    if not w.options.fencing_enabled:
        node.online = _online_without_fencing(w, node, membership)
    elif node.shutdown:
        node.online = membership.peer > 0
    else:
        _check_with_fencing(w, node, membership)
        node.online = membership.member > 0
    if not node.online or node.shutdown:
        node.score = -INFINITY


def _online_without_fencing(w: World, node: Node, membership: Membership) -> bool:
    """INP-33."""
    if membership.member <= 0:
        return False
    if membership.peer > 0:
        return membership.join == "member"
    if node.expected_up:
        fence(w, node, "peer is unexpectedly down")
    return False


def _check_with_fencing(w: World, node: Node, membership: Membership) -> None:
    """INP-34: fence what misbehaves, keep what is joining in standby."""
    if membership.member == NEVER_SEEN:
        fence(w, node, "peer has not been seen by the cluster")
    elif membership.join == "banned":
        fence(w, node, "peer failed Pacemaker membership criteria")
    elif termination_requested(node):
        _terminate(w, node, membership)
    elif membership.is_pending:
        _handle_pending(w, node, membership)
    elif membership.member <= 0:
        fence(w, node, "peer is no longer part of the cluster", priority_delay=True)
    elif membership.peer <= 0:
        fence(w, node, "peer process is no longer available")
    elif membership.join in {"pending", "down"}:
        _mark_pending(node)
    elif membership.join != "member":
        fence(w, node, "peer was in an unknown state")


def _terminate(w: World, node: Node, membership: Membership) -> None:
    """Fence as requested, unless that has happened already."""
    if membership.member > 0 or membership.peer > 0 or membership.join != "down":
        fence(w, node, "fencing was requested")


def _handle_pending(w: World, node: Node, membership: Membership) -> None:
    """Give a node that is about to join its time."""
    if _pending_too_long(w, membership):
        fence(w, node, "peer pending timed out on joining the process group")
    elif membership.member > 0 or membership.peer > 0:
        _mark_pending(node)


def _mark_pending(node: Node) -> None:
    """Keep resources off a node that has not joined."""
    node.standby = True
    node.pending = True


def _pending_too_long(w: World, membership: Membership) -> bool:
    """INP-35; a deadline that lies ahead is a recheck time."""
    timeout = seconds(w.options.node_pending_timeout)
    if timeout <= 0 or membership.member <= 0 or membership.peer > 0:
        return False
    deadline = membership.member + timeout
    if w.now >= deadline:
        return True
    w.note_recheck(deadline)
    return False
