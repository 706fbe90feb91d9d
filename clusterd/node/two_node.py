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
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.effects import CallAgent, KillAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.model.agent import AgentName
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource
from clusterd.node.fencing import FencingDriver, FencingOutput
from clusterd.node.raft_driver import RaftDriver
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

TakeoverOutput: TypeAlias = CallAgent | KillAgent | Note


def lost_partner(situation: Context) -> Member | None:
    """Return the other one of two voters, if it fell silent after it was heard.

    This node must be one of the two: somebody who was just removed is no survivor.
    """
    members = situation.state.members
    voters = frozenset(each.raft_id for each in members)
    is_one = any(each.name == situation.node for each in members)
    if len(members) != 2 or not is_one or situation.voters != (voters,):
        return None
    if any(each.is_witness for each in situation.state.members):
        return None
    other = next(
        each for each in situation.state.members if each.name != situation.node
    )
    peer = situation.membership.peers.get(other.name)
    is_lost = peer.ever_heard and situation.now - peer.heard_at > situation.timing.loss
    return other if is_lost else None


class TwoNodeTakeover:
    """One attempt after the other to outlive the partner."""

    def __init__(self, driver: RaftDriver, rng: RandomSource) -> None:
        """Begin with nothing to do."""
        self._driver = driver
        self._fencing = FencingDriver(rng, is_racing=True)
        self._origin: Replicated | None = None
        self._state: Replicated | None = None
        self._serial = 0
        self._has_warned = False

    @property
    def is_active(self) -> bool:
        """Tell whether the partner is being fenced: answers of agents are for us."""
        return self._state is not None

    @property
    def outcome(self) -> Replicated | None:
        """The state to go on with alone; None until the partner was fenced."""
        if self._state is None:
            return None
        is_open = any(m.state is MemberState.LOST for m in self._state.members)
        return None if is_open else self._state

    def set_traits(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Take in what the fence agents say of themselves."""
        self._fencing.set_traits(traits)

    def on_agent_result(
        self, run: str, answer: Answer, situation: Context
    ) -> Iterator[TakeoverOutput]:
        """Take in how the call `run` of an agent ended."""
        yield from self._route(
            self._fencing.on_agent_result(
                run, answer, self._private_situation(situation)
            )
        )

    def confirm_off(self, released: Release) -> Reply:
        """Take a person's word that the partner is off."""
        if self._state is None:
            return Refused(
                why=Refusal.NO_QUORUM,
                text="nobody has led this node since it started: the other one may have"
                " decided something that it does not know",
                hint="bring the other one back",
            )
        return self._apply(released)

    def reconcile(self, situation: Context) -> Iterator[TakeoverOutput]:
        """Begin, go on, or forget the attempt: the partner is back, or a leader."""
        partner = None if self._driver.leader else lost_partner(situation)
        state = self._driver.preview_if_complete() if partner is not None else None
        if partner is None or state is None:
            self._state = None
            self._has_warned = False
            self._fencing.step_down()
            return
        if self._state is None or self._origin != state:
            self._begin(replace(situation, state=state), partner)
        if self.outcome is None:
            yield from self._route(
                self._fencing.reconcile(
                    self._private_situation(situation), self._serial
                )
            )
            yield from self._request_fencing(situation, partner.name)
        else:
            situation.membership.peers.mark_fenced(partner.name)
            text = f"{partner.name} is off: this node goes on alone"
            yield Note(name="alone", level=Level.NOTICE, text=text)

    def _begin(self, situation: Context, partner: Member) -> None:
        self._origin = self._state = situation.state
        # In the names of the agents' runs: never one that a term or an earlier
        # attempt had, whose answer would be taken for this one's.
        self._serial = -round(situation.now * 1000)
        if partner.state is MemberState.ONLINE:
            silence = (
                situation.now - situation.membership.peers.get(partner.name).heard_at
            )
            self._apply(
                Evict(
                    node=partner.name,
                    session=partner.session,
                    reason=f"silent for {silence:.1f} s",
                    wall=situation.wall,
                )
            )
        # Whatever it let go of: it has a vote as long as it may run.
        members = (
            replace(each, state=MemberState.LOST) if each.name == partner.name else each
            for each in self._state.members
        )
        self._state = replace(self._state, members=tuple(members))

    def _request_fencing(self, situation: Context, partner: NodeName) -> Iterator[Note]:
        """Want the partner fenced, unless that is under way."""
        if self._state is None or self._state.fencing_of(partner) is not None:
            return
        configuration = self._state.configuration
        if self._fencing.can_fence(partner, configuration):
            self._apply(
                StartFencing(
                    target=partner,
                    action=configuration.properties.default_fence_action,
                    reason=f"{situation.node} and {partner} have lost each other",
                    author=situation.node,
                    wall=situation.wall,
                )
            )
        elif not self._has_warned:
            self._has_warned = True
            text = (
                f"{partner} is gone and no device can fence it: this node waits for it,"
                f" or for `clusterctl node confirm-off {partner}`"
            )
            yield Note(name="alone", level=Level.ERROR, text=text)

    def _private_situation(self, situation: Context) -> Context:
        state = self._state or situation.state
        own = state.member(situation.node)
        alone = (frozenset({own.raft_id} if own is not None else ()),)
        return replace(situation, state=state, voters=alone)

    def _route(self, wishes: Iterator[FencingOutput]) -> Iterator[TakeoverOutput]:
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
