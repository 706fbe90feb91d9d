"""Two-node takeover: fence the lost partner, then continue as the only voter.

With two voters the survivor cannot commit anything. It therefore evicts the partner in
a private copy of the state and runs the real fencing from there. On success the copy
replaces the log; otherwise it is discarded. The copy includes uncommitted entries, so
either node may be lost or in a newer session there. Only the partner matters.

No committed entry is lost, because both logs contain it. Both nodes cannot continue
either: the fenced one restarts, and a node that has not been in sync with a leader
since it started fences nobody (`RaftDriver.preview_if_complete`). This corresponds to
Corosync's `wait_for_all`. If the fencing was only claimed, see `node.divergence`.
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
from clusterd.state.reply import Refusal, Refused, Reply, not_safe

TakeoverOutput: TypeAlias = CallAgent | KillAgent | Note


def lost_partner(context: Context) -> Member | None:
    """Return the other of two voters if it was seen and has gone silent.

    Returns None if this node is not one of the two, for example after its removal.
    """
    members = context.state.full_members
    voters = frozenset(each.raft_id for each in members)
    is_one = any(each.name == context.node for each in members)
    if len(members) != 2 or not is_one or context.voters != (voters,):
        return None
    if any(each.is_witness for each in members):
        return None
    other = next(each for each in members if each.name != context.node)
    peer = context.membership.peers.get(other.name)
    is_silent = context.now - peer.heard_at > context.timing.evicts_after
    return other if peer.ever_heard and is_silent else None


class TwoNodeTakeover:
    """Tries to fence the lost partner until that succeeds or the partner returns."""

    def __init__(self, driver: RaftDriver, rng: RandomSource) -> None:
        self._driver = driver
        self._fencing = FencingDriver(rng, is_racing=True)
        self._origin: Replicated | None = None
        self._state: Replicated | None = None
        self._partner: NodeName | None = None
        self._serial = 0
        self._has_warned = False

    @property
    def is_active(self) -> bool:
        """Whether a takeover is in progress; fence agent results then belong to it."""
        return self._state is not None

    @property
    def outcome(self) -> Replicated | None:
        """The state to continue with alone; None until the partner is fenced."""
        partner = self._private_partner()
        is_off = partner is not None and partner.state is MemberState.OFFLINE
        return self._state if is_off else None

    def set_traits(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Store the capabilities read from the fence agents' metadata."""
        self._fencing.set_traits(traits)

    def on_agent_result(
        self, run: str, answer: Answer, context: Context
    ) -> Iterator[TakeoverOutput]:
        """Process the result of the agent call `run`."""
        yield from self._route(
            self._fencing.on_agent_result(run, answer, self._private_context(context))
        )

    def confirm_off(self, released: Release, context: Context) -> Reply:
        """Apply an operator's confirmation that the partner is off.

        `reconcile` must follow with the same context, to act on it.
        """
        partner = self._update_attempt(context)
        if partner is None:
            return Refused(
                why=Refusal.NO_QUORUM,
                text="this node has not seen a Raft leader since it started, or a voter"
                " change is unfinished: the other node may have committed changes that"
                " this node lacks",
                hint="start the other node; if it is lost permanently:"
                " clusterctl cluster recover",
            )
        if released.node != partner.name:
            return not_safe(f"{released.node} is not the lost one of the two voters")
        # The machine is off, whichever session the uncommitted entries give it.
        return self._apply(replace(released, session=partner.session))

    def reconcile(self, context: Context) -> Iterator[TakeoverOutput]:
        """Start or advance a takeover; cancel it if the partner or a leader is back."""
        partner = self._update_attempt(context)
        if partner is None:
            return
        if self.outcome is None:
            yield from self._route(
                self._fencing.reconcile(self._private_context(context), self._serial)
            )
            yield from self._request_fencing(context, partner.name)
        else:
            context.membership.peers.mark_fenced(partner.name)
            text = f"{partner.name} is off; this node continues as the only voter"
            yield Note(name="alone", level=Level.NOTICE, text=text)

    def _update_attempt(self, context: Context) -> Member | None:
        """Start, restart or cancel the attempt; return the partner if there is one."""
        lost = None if self._driver.leader else lost_partner(context)
        state = self._driver.preview_if_complete() if lost is not None else None
        partner = state.member(lost.name) if state and lost else None
        # An uncommitted removal of either node is an unfinished voter change.
        if partner is None or state is None or state.member(context.node) is None:
            self._state = None
            self._has_warned = False
            self._fencing.step_down()
        elif self._state is None or self._origin != state:
            self._begin(replace(context, state=state), partner)
        return self._private_partner()

    def _private_partner(self) -> Member | None:
        if self._state is None or self._partner is None:
            return None
        return self._state.member(self._partner)

    def _begin(self, context: Context, partner: Member) -> None:
        self._origin = self._state = context.state
        self._partner = partner.name
        # The prefix of agent run IDs. It must differ from every term and earlier
        # attempt, whose late results would otherwise match.
        self._serial = -round(context.now * 1000)
        if partner.state is MemberState.ONLINE:
            silence = context.now - context.membership.peers.get(partner.name).heard_at
            self._apply(
                Evict(
                    node=partner.name,
                    session=partner.session,
                    reason=f"heartbeat timeout after {silence:.1f} s of silence",
                    wall=context.wall,
                )
            )
        # Even if the partner holds no resources, it can vote until it is fenced.
        members = (
            replace(each, state=MemberState.LOST) if each.name == partner.name else each
            for each in self._state.members
        )
        self._state = replace(self._state, members=tuple(members))

    def _request_fencing(self, context: Context, partner: NodeName) -> Iterator[Note]:
        """Request fencing of the partner unless that is already pending."""
        if self._state is None or self._state.fencing_of(partner) is not None:
            return
        configuration = self._state.configuration
        if self._fencing.can_fence(partner, self._state):
            self._apply(
                StartFencing(
                    target=partner,
                    action=configuration.properties.default_fence_action,
                    reason=f"{context.node} and {partner} lost contact",
                    author=context.node,
                    wall=context.wall,
                )
            )
        elif not self._has_warned:
            self._has_warned = True
            text = (
                f"{partner} is lost and no device can fence it;"
                " waiting for it to return"
                f" or for `clusterctl node confirm-off {partner}`"
            )
            yield Note(name="alone", level=Level.ERROR, text=text)

    def _private_context(self, context: Context) -> Context:
        state = self._state or context.state
        own = state.member(context.node)
        alone = (frozenset({own.raft_id} if own is not None else ()),)
        return replace(context, state=state, voters=alone)

    def _route(self, outputs: Iterator[FencingOutput]) -> Iterator[TakeoverOutput]:
        for each in outputs:
            match each:
                case CallAgent() | KillAgent() | Note():
                    yield each
                case _:
                    self._apply(each)

    def _apply(self, command: Command) -> Reply:
        """Apply a command to the private copy of the state."""
        assert self._state is not None, "an attempt has begun"
        proposal = Proposal(request="", command=command)
        self._state, reply = apply(self._state, self._state.index + 1, proposal)
        return reply
