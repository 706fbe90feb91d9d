"""Heartbeat messages: lease renewals and their acknowledgements.

A renewal is both a heartbeat and a lease request. Each node sends one to every other
member several times a second. `sent_at` is the sender's boot-time clock in seconds and
is meaningless on other nodes; ages are durations and can be compared. See
`docs/explanation/leases.md`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.model.helper import Helper
from clusterd.model.lineage import Lineage
from clusterd.model.membership import WatchdogCaveat
from clusterd.model.names import NodeName
from clusterd.model.tiebreaker import TiebreakerReport


@dataclass(frozen=True, slots=True, kw_only=True)
class Refusal:
    """A voter's report that it no longer acknowledges this session of `node`.

    `index` is the log index of the eviction, which distinguishes it from an earlier
    uncommitted one. `ack_age` is the seconds since the voter's last acknowledgement, or
    since its own start if it has restarted.
    """

    node: NodeName
    session: int
    index: int
    ack_age: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Saved:
    """A voter's durable Raft position: its term, vote and last entry."""

    raft_id: int
    term: int
    vote: int
    last_term: int
    last_index: int

    def is_older_than(self, other: "Saved") -> bool:
        """Return whether this position is a rollback from `other`.

        The term never decreases. Within a term, the vote and the entries of that term's
        leader are never lost. Entries of earlier terms may be: a new leader can
        overwrite uncommitted ones, even with older entries.
        """
        if self.raft_id != other.raft_id or self.term > other.term:
            return False
        if self.term < other.term or other.vote not in (0, self.vote):
            return True
        log = (self.last_term, self.last_index)
        return other.last_term == other.term and log < (
            other.last_term,
            other.last_index,
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Renew:
    """A heartbeat that asks a voter to renew the sender's lease."""

    sender: NodeName
    session: int
    sequence: int
    sent_at: float
    boot: str
    """Changes when the machine or its runner restarts."""
    instance: str = ""
    """Changes when the daemon restarts; a second live daemon is refused."""
    heard: Mapping[NodeName, float] = field(default_factory=dict)
    """Seconds since the sender last heard a renewal of each other member, without the
    time in which it heard no majority."""
    refusals: tuple[Refusal, ...] = ()
    forfeited: int = 0
    """The newest session in which the sender starts no more exclusive resources."""
    released: int = 0
    """The newest session in which the sender holds no more exclusive resources."""
    has_filter: bool = False
    """Its guard can filter addresses to the millisecond (`safety.timing`)."""
    watchdog: float = 0.0
    """The timeout of the watchdog its guard feeds, in seconds; 0: none."""
    watchdog_caveat: WatchdogCaveat | None = None
    version: str = ""
    saved: Saved | None = None
    raft_id: int = 0
    """The sender's Raft ID; 0 from older versions.

    It distinguishes the sender from a replaced machine of the same name.
    """
    covers_remotes: bool = False
    """`heard` and `refusals` also list the silent and the evicted remote members.

    A voter sends such a report about once a second, and it replaces the previous one.
    """
    stalled: tuple[NodeName, ...] = ()
    """From the leader, for status: the full members that it hears, but get no log."""
    has_stale_view: bool = False
    """From a remote member: no relay has confirmed its view for a loss timeout."""
    overdue: frozenset[Helper] = frozenset()
    """The helper processes that the sender is waiting for."""
    lineage: Lineage | None = None
    """From a full member, from log format 4 on."""
    write_time: float = 0.0
    """The seconds that the sender's disk takes for a write of the Raft log."""
    idle_voters: tuple[int, ...] = ()
    """If the sender has a lease and needs nothing from the log: its voters' IDs."""
    idle_peers: tuple[NodeName, ...] = ()
    """The peers that have just said so, with the same voters as the sender has."""
    tiebreaker: TiebreakerReport | None = None
    evicted: tuple[NodeName, ...] = ()
    """From the coordinator: the nodes that should give up `on-doubt: start`."""
    has_stopped_unleased: bool = False
    """From such a node: it has stopped the resources with that setting."""
    is_exiting: bool = False
    """The daemon was told to stop."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RenewAck:
    """A voter's response to `Renew`, echoing `sent_at` and `sequence`.

    `granted` is false if the session is evicted or not yet known. The fields from
    `voters` to `view` are set only for a remote member.
    """

    sender: NodeName
    session: int
    sequence: int
    sent_at: float
    granted: bool
    remembered: Saved | None = None
    """The requester's earlier, further position, if its log was rolled back."""
    raft_id: int = 0
    """As in `Renew`."""
    voters: tuple[frozenset[int], ...] = ()
    """The voter sets that the sender has applied; the grant counts only for them."""
    leader: str = ""
    """The Raft leader; empty if the sender knows none or cannot be a relay."""
    applied: int = 0
    """The sender's applied log index."""
    view: int = 0
    """The index of the last view that it sent this member; 0 if it is not its relay."""
    has_diverged: bool = False
    """The requester's log has diverged from the sender's (`no_quorum.divergence`)."""


LinkMessage: TypeAlias = Renew | RenewAck
