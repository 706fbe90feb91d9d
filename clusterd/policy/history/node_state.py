"""Decide whether a cluster node is online, pending or must be fenced.

Scheduler rules: INP-30..37.
"""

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
    """The membership attributes of a node state (INP-31)."""

    member: int
    """Unix time of joining (or 1); 0 if not a member; -1 if never seen."""
    peer: int
    """Unix time since its controller is online (or 1); 0 if it is offline."""
    join: str
    expected: str

    @property
    def is_pending(self) -> bool:
        """Whether the node is not yet expected to be a full member."""
        return self.expected in {"", "down"}


def read_membership(w: World, state: NodeState) -> Membership:
    """Parse the membership attributes of a node state (INP-31)."""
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
    """Set the node's online state, and request fencing if it is needed."""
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
    """Return whether the node is online when fencing is disabled (INP-33)."""
    if membership.member <= 0:
        return False
    if membership.peer > 0:
        return membership.join == "member"
    if node.expected_up:
        fence(w, node, "peer is unexpectedly down")
    return False


def _check_with_fencing(w: World, node: Node, membership: Membership) -> None:
    """Fence a node in an unexpected state; mark a joining one pending (INP-34)."""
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
    """Mark a joining node pending, or fence it after `node-pending-timeout`."""
    if _pending_too_long(w, membership):
        fence(w, node, "peer pending timed out on joining the process group")
    elif membership.member > 0 or membership.peer > 0:
        _mark_pending(node)


def _mark_pending(node: Node) -> None:
    """Keep resources off a node that has not joined."""
    node.standby = True
    node.pending = True


def _pending_too_long(w: World, membership: Membership) -> bool:
    """Check `node-pending-timeout`; a future deadline sets the recheck (INP-35)."""
    timeout = seconds(w.options.node_pending_timeout)
    if timeout <= 0 or membership.member <= 0 or membership.peer > 0:
        return False
    deadline = membership.member + timeout
    if w.now >= deadline:
        return True
    w.note_recheck(deadline)
    return False
