"""Exchange the heartbeats that renew each node's lease, its right to run resources.

`MembershipMachine` sends, acknowledges and tracks these lease renewals.

It runs on every node and needs no leader: a lease rests on the acknowledgements of a
majority of the voters.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from clusterd.membership.heartbeat import (
    LinkMessage,
    Refusal,
    Renew,
    RenewAck,
    Saved,
)
from clusterd.membership.peers import Peers
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """This node's identity; `instance` is unique to each daemon start."""

    name: NodeName
    raft_id: int
    instance: str
    version: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Outgoing:
    """A message for another member."""

    to: NodeName
    message: LinkMessage


MAX_TRACKED_RENEWALS = 100
"""Recent renewals whose acknowledgements are accepted; far more than one lease."""


class MembershipMachine:
    """Exchanges heartbeats and collects the data for failure detection.

    `set_members` supplies the applied members, and `refuse` the evictions that are
    appended but not yet applied.
    """

    def __init__(self, identity: Identity, heartbeat: float, loss: float, now: float):
        """`heartbeat` and `loss` are in seconds, as in `safety.timing`."""
        self._identity = identity
        self._heartbeat = heartbeat
        self._started_at = now
        self._next_at = now
        self._sequence = 0
        self._sent: dict[int, float] = {}
        """The send times of recent renewals by sequence number."""
        self._members: dict[NodeName, Member] = {}
        self._refused: Mapping[tuple[NodeName, int], int] = {}
        self._saved_to = float("inf")
        self._acked: dict[NodeName, float] = {}
        self._acked_session = 0
        self.peers = Peers(now, loss)
        self.boot = ""
        self.forfeited = 0
        self.released = 0
        self.has_filter = False
        self.watchdog = 0.0
        self.saved: Saved | None = None
        self.rollback_reports: dict[NodeName, Saved | None] = {}
        """Per peer that has responded: the position it saw if we were rolled back."""
        self.newest_id = 0
        """The highest Raft ID seen in any message."""

    @property
    def version(self) -> str:
        """The version of the program on this node."""
        return self._identity.version

    @property
    def session(self) -> int:
        """This node's session according to its own log; 0 if it is not a member."""
        member = self._members.get(self._identity.name)
        return member.session if member is not None else 0

    @property
    def acked(self) -> Mapping[NodeName, float]:
        """Per voter the sending time of the newest acknowledged renewal."""
        return self._acked

    def raft_id(self, name: NodeName) -> int:
        """Return a member's Raft ID; 0 for a non-member."""
        member = self._members.get(name)
        return member.raft_id if member is not None else 0

    def set_members(self, members: Iterable[Member]) -> None:
        """Update the members from the replicated state."""
        before, self._members = self._members, {each.name: each for each in members}
        for name, member in self._members.items():
            if name not in before or before[name].raft_id != member.raft_id:
                self.peers.reset_if_replaced(name, member.raft_id)
        if self.session != self._acked_session:
            # Acknowledgements do not carry over to a new session.
            self._acked = {}
            self._acked_session = self.session

    def refuse(
        self,
        sessions: Mapping[tuple[NodeName, int], int],
        saved_to: float = float("inf"),
    ) -> None:
        """Set the appended but unapplied evictions, with their log indexes.

        An eviction beyond `saved_to` is not yet durable. Its session is refused at
        once, but the refusal is reported only when a crash can no longer undo it.
        """
        self._refused = sessions
        self._saved_to = saved_to

    def deadline(self) -> float | None:
        """Return when the next renewals are due; None until the boot ID is known."""
        return self._next_at if self.boot else None

    def tick(self, now: float) -> list[Outgoing]:
        """Send renewals to every other member if they are due."""
        if not self.boot or now < self._next_at:
            return []
        self._next_at += self._heartbeat
        if self._next_at <= now:  # After a stall, skip the missed renewals.
            self._next_at = now + self._heartbeat
        self._sequence += 1
        self._sent[self._sequence] = now
        self._sent.pop(self._sequence - MAX_TRACKED_RENEWALS, None)
        own = self._identity.name
        if self._grants(own, self.session):
            self._acked[own] = now
            self.peers.get(own).acked_at = now
        renew = self._renew(now)
        return [Outgoing(to=name, message=renew) for name in self._others()]

    def receive(
        self, sender: NodeName, message: LinkMessage, now: float
    ) -> list[Outgoing]:
        """Process a renewal or an acknowledgement."""
        if message.sender != sender:
            return []  # The claimed sender must match the certificate.
        self.newest_id = max(self.newest_id, message.raft_id)
        known = self.raft_id(sender)
        if 0 < message.raft_id < known:
            return []  # From a removed member that had the same name.
        # The sender replaced a known member, and our log does not show that yet.
        is_successor = message.raft_id > known > 0
        match message:
            case Renew():
                return [] if is_successor else self._acknowledge(message, now)
            case RenewAck():
                # A delayed acknowledgement may date from before our reboot, when the
                # clock had a different origin.
                if self._sent.get(message.sequence) == message.sent_at:
                    self.rollback_reports[sender] = message.remembered
                    if not is_successor:
                        self._record_ack(message)
                return []

    def silence(self, subject: NodeName, now: float) -> dict[NodeName, float]:
        """Return how long each observer, this node included, has missed `subject`."""
        found = {self._identity.name: now - self.peers.get(subject).heard_at}
        for observer in self._others():
            seen = self.peers.silence_seen_by(observer, subject, now)
            if observer != subject and seen is not None:
                found[observer] = seen
        return found

    def last_acks(self, subject: Member, now: float) -> dict[NodeName, float]:
        """Return when each voter that refuses `subject` can last have acknowledged it.

        Times are on this node's clock. The evicted node counts too, because it
        acknowledges its own renewals, and with two voters every majority includes it.
        """
        name, index = subject.name, subject.evicted_at
        found: dict[NodeName, float] = {}
        if not self._grants(name, subject.session):
            found[self._identity.name] = min(now, self._own_last_ack(name))
        for observer in self._others():
            at = self.peers.refusal_by(observer, name, index)
            if at is not None:
                found[observer] = at
        return found

    def _own_last_ack(self, subject: NodeName) -> float:
        return max(self.peers.get(subject).acked_at, self._started_at)

    def _others(self) -> list[NodeName]:
        return [name for name in self._members if name != self._identity.name]

    def _renew(self, now: float) -> Renew:
        return Renew(
            sender=self._identity.name,
            session=self.session,
            sequence=self._sequence,
            sent_at=now,
            boot=self.boot,
            instance=self._identity.instance,
            heard=self.peers.ages(self._others(), now),
            refusals=tuple(self._refusals(now)),
            forfeited=self.forfeited,
            released=self.released,
            has_filter=self.has_filter,
            watchdog=self.watchdog,
            version=self._identity.version,
            saved=self.saved,
            raft_id=self._identity.raft_id,
        )

    def _refusals(self, now: float) -> Iterable[Refusal]:
        for member in self._members.values():
            if self._grants(member.name, member.session):
                continue
            session = (member.name, member.session)
            index = self._refused.get(session, member.evicted_at)
            if index <= self._saved_to:
                yield Refusal(
                    node=member.name,
                    session=member.session,
                    index=index,
                    ack_age=max(0.0, now - self._own_last_ack(member.name)),
                )

    def _acknowledge(self, renew: Renew, now: float) -> list[Outgoing]:
        peer = self.peers.record_renewal(renew, now)
        granted = self._grants(renew.sender, renew.session)
        if granted:
            peer.acked_at = now
        ack = RenewAck(
            sender=self._identity.name,
            session=renew.session,
            sequence=renew.sequence,
            sent_at=renew.sent_at,
            granted=granted,
            remembered=peer.check_rollback(renew.saved),
            raft_id=self._identity.raft_id,
        )
        return [Outgoing(to=renew.sender, message=ack)]

    def _record_ack(self, ack: RenewAck) -> None:
        if not ack.granted or ack.session != self.session:
            return
        newest = max(self._acked.get(ack.sender, ack.sent_at), ack.sent_at)
        self._acked[ack.sender] = newest

    def _grants(self, name: NodeName, session: int) -> bool:
        """Return whether this voter acknowledges that session of `name`."""
        member = self._members.get(name)
        return (
            member is not None
            and member.state is MemberState.ONLINE
            and member.session == session
            and (name, session) not in self._refused
        )
