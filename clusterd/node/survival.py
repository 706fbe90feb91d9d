"""Two nodes, and one is gone: make sure of it, then go on alone.

Two votes of two are needed for everything, so the survivor can commit nothing. It
plays the coordinator of a cluster of one on a copy of the state that nobody sees: the
partner is evicted there, and fenced for real. If that succeeds the copy becomes the
log; else it is forgotten.

Nothing can be lost by it: what two voters committed is in both logs. Nor can both go
on: the fenced one starts anew, and whoever has not been led, or led, since it started
fences nobody (`Consensus.foresee`): the partner may have gone on alone. Corosync calls
that wait_for_all.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import TypeAlias

from clusterd.coordinator.membership import Context
from clusterd.fencing.effects import CallAgent, KillAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.verdict import Answer
from clusterd.model.agent import AgentName
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource
from clusterd.node.consensus import Consensus
from clusterd.node.fences import Fences, Wish
from clusterd.state.apply import apply
from clusterd.state.command import (
    Command,
    Evict,
    Proposal,
    Release,
    StartFencing,
)
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply

Deed: TypeAlias = CallAgent | KillAgent | Note


def lost_partner(at: Context) -> Member | None:
    """Return the other one of two voters, if it fell silent after it was heard.

    This node must be one of the two: somebody who was just removed is no survivor.
    """
    members = at.state.members
    voters = frozenset(each.raft_id for each in members)
    is_one = any(each.name == at.node for each in members)
    if len(members) != 2 or not is_one or at.voters != (voters,):
        return None
    if any(each.is_witness for each in at.state.members):
        return None
    other = next(each for each in at.state.members if each.name != at.node)
    peer = at.membership.peers.get(other.name)
    is_lost = peer.ever_heard and at.now - peer.heard_at > at.timing.loss
    return other if is_lost else None


class Survival:
    """One attempt after the other to outlive the partner."""

    def __init__(self, consensus: Consensus, dice: RandomSource) -> None:
        """Begin with nothing to do."""
        self._consensus = consensus
        self._fences = Fences(dice, is_racing=True)
        self._origin: Replicated | None = None
        self._state: Replicated | None = None
        self._serial = 0
        self._has_told = False

    @property
    def is_trying(self) -> bool:
        """Tell whether the partner is being fenced: answers of agents are for us."""
        return self._state is not None

    @property
    def outcome(self) -> Replicated | None:
        """The state to go on with alone; None until the partner was fenced."""
        if self._state is None:
            return None
        is_open = any(m.state is MemberState.LOST for m in self._state.members)
        return None if is_open else self._state

    def describe(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Take in what the fence agents say of themselves."""
        self._fences.describe(traits)

    def answered(self, run: str, answer: Answer, at: Context) -> Iterator[Deed]:
        """Take in how the call `run` of an agent ended."""
        yield from self._take(self._fences.answered(run, answer, self._imagined(at)))

    def vouch(self, released: Release) -> Reply:
        """Take a person's word that the partner is off."""
        if self._state is None:
            return Refused(
                why=Refusal.NO_QUORUM,
                text="nobody has led this node since it started: the other one may have"
                " decided something that it does not know",
                hint="bring the other one back",
            )
        return self._apply(released)

    def look(self, at: Context) -> Iterator[Deed]:
        """Begin, go on, or forget the attempt: the partner is back, or a leader."""
        partner = None if self._consensus.leader else lost_partner(at)
        state = self._consensus.foresee() if partner is not None else None
        if partner is None or state is None:
            self._state = None
            self._has_told = False
            self._fences.follow()
            return
        if self._state is None or self._origin != state:
            self._begin(replace(at, state=state), partner)
        if self.outcome is None:
            yield from self._take(self._fences.look(self._imagined(at), self._serial))
            yield from self._demand(at, partner.name)
        else:
            at.membership.peers.forget_voice(partner.name)
            text = f"{partner.name} is off: this node goes on alone"
            yield Note(name="alone", level=Level.NOTICE, text=text)

    def _begin(self, at: Context, partner: Member) -> None:
        self._origin = self._state = at.state
        # In the names of the agents' runs: never one that a term or an earlier
        # attempt had, whose answer would be taken for this one's.
        self._serial = -round(at.now * 1000)
        if partner.state is MemberState.ONLINE:
            silence = at.now - at.membership.peers.get(partner.name).heard_at
            self._apply(
                Evict(
                    node=partner.name,
                    session=partner.session,
                    reason=f"silent for {silence:.1f} s",
                    wall=at.wall,
                )
            )
        # Whatever it let go of: it has a vote as long as it may run.
        members = (
            replace(each, state=MemberState.LOST) if each.name == partner.name else each
            for each in self._state.members
        )
        self._state = replace(self._state, members=tuple(members))

    def _demand(self, at: Context, partner: NodeName) -> Iterator[Note]:
        """Want the partner fenced, unless that is under way."""
        if self._state is None or self._state.fencing_of(partner) is not None:
            return
        configuration = self._state.configuration
        if self._fences.can_fence(partner, configuration):
            self._apply(
                StartFencing(
                    target=partner,
                    action=configuration.properties.default_fence_action,
                    reason=f"{at.node} and {partner} have lost each other",
                    author=at.node,
                    wall=at.wall,
                )
            )
        elif not self._has_told:
            self._has_told = True
            text = (
                f"{partner} is gone and no device can fence it: this node waits for it,"
                f" or for `clusterctl node confirm-off {partner}`"
            )
            yield Note(name="alone", level=Level.ERROR, text=text)

    def _imagined(self, at: Context) -> Context:
        state = self._state or at.state
        own = state.member(at.node)
        alone = (frozenset({own.raft_id} if own is not None else ()),)
        return replace(at, state=state, voters=alone)

    def _take(self, wishes: Iterator[Wish]) -> Iterator[Deed]:
        for each in wishes:
            match each:
                case CallAgent() | KillAgent() | Note():
                    yield each
                case _:
                    self._apply(each)

    def _apply(self, command: Command) -> Reply:
        """Apply a command where nobody sees it."""
        assert self._state is not None, "an attempt has begun"
        proposal = Proposal(request="", command=command)
        self._state, reply = apply(self._state, self._state.index + 1, proposal)
        return reply
