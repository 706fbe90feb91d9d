"""Continue with a log that may be outdated, and take the partner back afterwards.

After `confirm-off --override quorum`, the partner's log may have committed entries that
this one lacks, which Raft cannot repair. So the two exchange no Raft messages or leases
at first. If only one of them is serving, it moves its log past the other's. That node
then merely lags, and gets a snapshot. See docs/decisions/node-pair-override.md.
"""

from collections.abc import Iterator
from dataclasses import replace
from enum import Enum

from clusterd.coordinator.membership import Context
from clusterd.membership.heartbeat import Renew, Saved
from clusterd.model.lineage import Lineage, Takeovers, have_forked, missed_override
from clusterd.model.membership import MemberKind, MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.node.no_quorum.recovery import (
    SESSION_GAP,
    as_survivor,
    with_remotes_evicted,
)
from clusterd.node.no_quorum.takeover import with_eviction, without_vote_of
from clusterd.node.raft_driver import RaftDriver, RaftOutput
from clusterd.raft.message import Message
from clusterd.state.apply import apply
from clusterd.state.command import AddMember, Command, IssueToken, Proposal, Release
from clusterd.state.history import append_history, entry
from clusterd.state.pair import overridden_member
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused, not_safe


class Verdict(Enum):
    """What a heartbeat shows about its sender's log."""

    UNDISPUTED = "undisputed"
    SETTLING = "settling"
    """One log will replace the other; until then, the heartbeats are dropped."""
    DIVERGED = "diverged"
    """An operator has to choose."""


def override(command: Release, driver: RaftDriver, context: Context) -> RaftOutput:
    """Become the only voter, because an operator says that the partner is off."""
    name = command.node
    state = as_survivor(driver.preview_log(), context.node, context.wall)
    state = with_eviction(state, name, context)
    partner = state.member(name)
    assert partner is not None, "the whole log has a pair"
    release = Proposal(request="", command=replace(command, session=partner.session))
    state, _ = apply(state, state.index + 1, release)
    state = without_vote_of(state, name)
    state = with_remotes_evicted(state, context.wall)
    text = f"{context.node} continues alone; changes that only {name} has are lost"
    event = entry("vote", text, context.wall, node=name, author=command.author)
    # The next round destroys the partner's, which then knows that it is superseded.
    state = append_history(replace(state, tiebreaker=None), event)
    context.membership.peers.mark_fenced(name)
    return driver.force_single_voter(state, overrides=partner.raft_id)


def check_join(command: Command, state: Replicated) -> Refused | None:
    """Refuse a third member before an overridden one has returned."""
    kinds = [command.kind] if isinstance(command, IssueToken) else []
    if isinstance(command, AddMember):
        kinds = [e.kind for e in state.tokens if e.digest == command.token_digest]
    if all(each is MemberKind.REMOTE for each in kinds):
        return None
    if (absent := overridden_member(state)) is None:
        return None
    return not_safe(
        f"{absent.name} has not returned since `confirm-off --override quorum`, and"
        " could not rejoin a larger cluster",
        f"start {absent.name} first, or: clusterctl node remove {absent.name}",
    )


class OverrideWatch:
    """Decides which log continues when the nodes meet after an override."""

    def __init__(self, driver: RaftDriver) -> None:
        self._driver = driver
        self._heard_at = float("-inf")
        self.is_superseded = False

    def is_heard(self, context: Context) -> bool:
        """Tell whether the partner sends heartbeats that are dropped."""
        return context.now - self._heard_at <= context.timing.loss

    def note_diverged_peer(self, now: float) -> None:
        """Record a message from a diverged partner, while this node is waiting."""
        self._heard_at = now

    def drops(self, message: Message, ours: Lineage) -> bool:
        """Tell whether a Raft message is from a log that must not mix with this one."""
        missed = missed_override(message.sender, message.takeovers, ours.takeovers)
        return (missed is not None and not missed.covers_term) or _is_overridden(
            ours, self._driver.saved, message.takeovers
        )

    def on_heartbeat(
        self, renew: Renew, ours: Lineage, context: Context
    ) -> tuple[Verdict, list[RaftOutput | Note]]:
        """Compare the sender's log with this node's, and act on the result."""
        theirs, saved = renew.lineage, renew.saved
        member = context.state.member(renew.sender)
        if (
            theirs is None
            or saved is None
            or not member
            or member.raft_id != saved.raft_id
        ):
            return Verdict.UNDISPUTED, []
        if ours.is_waiting and have_forked(ours.takeovers, theirs.takeovers):
            self.note_diverged_peer(context.now)
        if not (
            _is_overridden(ours, self._driver.saved, theirs.takeovers)
            or _is_overridden(theirs, saved, ours.takeovers)
        ):
            self.is_superseded = False
            return Verdict.UNDISPUTED, []
        known = context.membership.peers.get(renew.sender).saved
        if not context.membership.boot or (known and saved.term < known.term):
            return Verdict.SETTLING, []  # It is too early to tell, or this one is late.
        is_ahead = _rank(ours, context.node) > _rank(theirs, renew.sender)
        winner, loser = (ours, theirs) if is_ahead else (theirs, ours)
        can_settle = loser.is_waiting and winner.served_wall is not None
        outputs: list[RaftOutput | Note] = []
        if is_ahead and can_settle:
            self.is_superseded = False
            outputs += self._replace_log_of(renew, theirs, saved, context)
        elif ours.is_waiting:
            if not self.is_superseded:
                text = f"{renew.sender} has continued without this node"
                outputs.append(Note(name="superseded", level=Level.WARNING, text=text))
            self.is_superseded, self._heard_at = True, context.now
        return Verdict.SETTLING if can_settle else Verdict.DIVERGED, outputs

    def _replace_log_of(
        self, renew: Renew, theirs: Lineage, saved: Saved, context: Context
    ) -> Iterator[RaftOutput | Note]:
        name = renew.sender
        state = with_eviction(self._driver.preview_log(), name, context)
        state = replace(
            _with_unused_session(state, name, renew.session),
            index=max(state.index, saved.last_index) + 1,
            takeovers=theirs.takeovers,
            tiebreaker=None,
        )
        text = f"{name} is back; its Raft log is replaced by that of {context.node}"
        state = append_history(state, entry("vote", text, context.wall, node=name))
        yield Note(name="log-replaced", level=Level.WARNING, text=text)
        yield self._driver.force_single_voter(
            without_vote_of(state, name), overrides=saved.raft_id, covers=saved
        )


def _is_overridden(own: Lineage, saved: Saved, other: Takeovers) -> bool:
    """Tell whether a log may have, or get, entries beyond the one that overrode it."""
    missed = missed_override(saved.raft_id, own.takeovers, other)
    if missed is None:
        return False
    return not own.is_waiting or missed.covers_term != saved.last_term


def _rank(lineage: Lineage, node: NodeName) -> tuple[bool, bool, float, NodeName]:
    """Prefer the node that is serving, and then the one that has served last."""
    served = lineage.served_wall
    return not lineage.is_waiting, served is not None, served or 0.0, node


def _with_unused_session(state: Replicated, node: NodeName, used: int) -> Replicated:
    """Make the node release whatever it holds in the sessions of its own log."""
    member = state.member(node)
    if member is None or member.state is MemberState.PENDING:
        return state
    session = max(member.session, used) + SESSION_GAP
    return state.with_member(replace(member, session=session))
