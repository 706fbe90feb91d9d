"""Authorization of peers by their standing: whether the sender is still a member.

| Standing         | Heartbeats, Raft, snapshots | Forwarded proposals, requests |
| ---------------- | --------------------------- | ----------------------------- |
| member           | yes                         | yes                           |
| leaving, unknown | yes                         | no                            |
| removed          | no                          | no                            |

A removed member that still runs a cluster of its own, a *diverged peer*, keeps its
streams, so that both sides can report the split brain. Only its heartbeats are
delivered.

What each kind of member may then ask is declared in `wire.peer_calls` for requests,
and in `state.command_table` for proposals.

Heartbeats and Raft replication give a non-member nothing: it gets no lease, and its
vote counts only while it is in the Raft configuration.

The peer states its Raft ID itself. That stops a removed node that runs clusterd, not
an attacker with its disk: that disk has the CA key, until the CA is rotated.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.membership.standing import Standing
from clusterd.model.lineage import Lineage
from clusterd.model.names import NodeName
from clusterd.raft.message import Message, MessageKind
from clusterd.wire.frame import Frame

REMOVED_PREFIX = "removed from the cluster: "
"""Starts the details of the gRPC error that tells a node of its removal. Frozen."""

CATCH_UP_TIMEOUT = 2.0
"""Seconds for which a request of an unknown peer waits for the log to catch up."""

_POLL_INTERVAL = 0.02
_LEARNED_MAX = 1024


@dataclass(frozen=True, slots=True)
class Caller:
    """A daemon that called this node. `raft_id` is 0 if the call did not state it."""

    node: NodeName
    instance: str
    raft_id: int
    lineage: Lineage | None = None


class Authorizer:
    """Applies the policy. `standing` classifies a node name with a Raft ID."""

    def __init__(
        self,
        standing: Callable[[NodeName, int], Standing],
        is_diverged_peer: Callable[[NodeName, Lineage | None], bool],
    ) -> None:
        self._is_diverged_peer = is_diverged_peer
        self._standing = standing
        self._learned: dict[tuple[NodeName, str], int] = {}

    def learn(self, caller: Caller, frame: Frame) -> None:
        """Remember the Raft ID of an older daemon: it states it only in heartbeats."""
        if caller.raft_id or not isinstance(frame, Renew | RenewAck):
            return
        self._learned[caller.node, caller.instance] = frame.raft_id
        if len(self._learned) > _LEARNED_MAX:
            del self._learned[next(iter(self._learned))]

    def stream_refusal(self, caller: Caller) -> str:
        """Return why the caller may not send heartbeats or Raft messages, or ""."""
        is_removed = self._standing_of(caller) is Standing.REMOVED
        if is_removed and not self._is_diverged_peer(caller.node, caller.lineage):
            return self._removal(caller)
        return ""

    async def request_refusal(self, caller: Caller) -> str:
        """Return why the caller may not make a request, or ""."""
        for _ in range(round(CATCH_UP_TIMEOUT / _POLL_INTERVAL)):
            match self._standing_of(caller):
                case Standing.MEMBER:
                    return ""
                case Standing.LEAVING | Standing.REMOVED:
                    return self._removal(caller)
                case Standing.UNKNOWN:
                    await asyncio.sleep(_POLL_INTERVAL)
        return (
            f"`{caller.node}` is not a cluster member according to the receiving"
            " node's Raft log"
        )

    def allows_heartbeat(self, sender: NodeName, message: Renew | RenewAck) -> bool:
        """Return whether a heartbeat or its acknowledgement may be delivered."""
        if self._standing(sender, message.raft_id) is not Standing.REMOVED:
            return True
        return isinstance(message, Renew) and self._is_diverged_peer(
            sender, message.lineage
        )

    def allows_raft(self, sender: NodeName, message: Message) -> bool:
        """Return whether a Raft message may be delivered."""
        standing = self._standing(sender, message.sender)
        if message.kind is MessageKind.PROP:
            return standing is Standing.MEMBER
        return standing is not Standing.REMOVED

    def _raft_id(self, caller: Caller) -> int:
        return caller.raft_id or self._learned.get((caller.node, caller.instance), 0)

    def _standing_of(self, caller: Caller) -> Standing:
        return self._standing(caller.node, self._raft_id(caller))

    def _removal(self, caller: Caller) -> str:
        return f"{REMOVED_PREFIX}`{caller.node}` (Raft ID {self._raft_id(caller)})"
