"""Track the heartbeats of remote members on a voter, and tell other voters of silence.

A remote member is not trusted. Only what it reports about itself is kept, and it is
never asked about other nodes.
"""

import math
from collections.abc import Iterable

from clusterd.membership.heartbeat import Renew
from clusterd.membership.peers import Peers
from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.safety.timing import REMOTE

REPORT_INTERVAL = 1.0
"""Seconds between a voter's reports on remote members."""
REPORT_LIFETIME = 2.5 * REPORT_INTERVAL
"""Seconds for which such a report counts."""
_TEXT_MAX = 100
_WATCHDOG_MAX = 3600.0


def is_well_formed(renew: Renew, member: Member) -> bool:
    """Tell whether a renewal is that of `member`, with values fit for the Raft log."""
    return (
        (renew.sender, renew.raft_id) == (member.name, member.raft_id)
        and 0 < len(renew.boot) <= _TEXT_MAX
        and len(renew.version) <= _TEXT_MAX
        and (renew.boot + renew.version).isprintable()
        and 0 <= renew.watchdog <= _WATCHDOG_MAX
    )


class RemoteSilence:
    """Measures how long remote members have been silent while this node could listen.

    After a stall or a loss of quorum the fault was probably on this side, and the
    members need time to reconnect. Their silence then counts from zero.
    """

    def __init__(self, peers: Peers, now: float) -> None:
        self._peers = peers
        self._listening_since = now
        self._listening_at = now
        self._report_at = -math.inf

    def note_listening(self, now: float) -> None:
        """Record that this node runs, is a voter and has a leader."""
        if now - self._listening_at > REMOTE.heartbeat:
            self._listening_since = now
        self._listening_at = now

    def of(self, node: NodeName, now: float) -> float:
        """Return the seconds of silence of a remote member, at most since it joined."""
        peer = self._peers.get(node)
        if peer.expected_since is None:
            peer.expected_since = peer.heard_at if peer.ever_heard else now
        if now - self._listening_at > REMOTE.heartbeat:
            return 0.0
        return now - max(peer.heard_at, peer.expected_since, self._listening_since)

    def report_soon(self) -> None:
        """Make the next heartbeat carry a report."""
        self._report_at = -math.inf

    def take_report(
        self, remotes: Iterable[Member], now: float
    ) -> dict[NodeName, float] | None:
        """Return the members that are silent for too long, if a report is due."""
        if now < self._report_at:
            return None
        self._report_at = now + REPORT_INTERVAL
        ages = ((each.name, self.of(each.name, now)) for each in remotes)
        return {name: age for name, age in ages if age > REMOTE.loss}
