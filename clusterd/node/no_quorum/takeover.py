"""Two-node takeover: fence the lost partner, then continue as the only voter.

With two voters the survivor cannot commit anything. It therefore evicts the partner in
a private copy of the state and runs the real fencing from there. On success the copy
replaces the log; otherwise it is discarded. The copy includes uncommitted entries, so
either node may be lost or in a newer session there. Only the partner matters.

No committed entry is lost, because both logs contain it. Both nodes cannot continue
either: the fenced one restarts, and a node that has not been in sync with a leader
since it started fences nobody (`Mode.STARTED_ALONE`). This corresponds to
Corosync's `wait_for_all`. If the fencing was only claimed, see `no_quorum.divergence`.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import TypeAlias

from clusterd.coordinator.membership import Context, is_reachable
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.effects import CallAgent, KillAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.model.agent import AgentName
from clusterd.model.fencing import FenceAction, Fencing, FencingState
from clusterd.model.format_changes import PAIR_FORMAT
from clusterd.model.isolation import starts_all_without_quorum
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

TOO_EARLY = Refused(
    why=Refusal.NO_QUORUM,
    text="the other node has not been silent or stalled for long enough yet",
    hint="repeat the command",
)
REBOOTS_MAX, REBOOT_WINDOW = 3, 3600.0
"""A partner that was fenced this often within these seconds is left off next time.

A backoff, as in larger clusters, would let the node that keeps failing win the race.
"""


def with_eviction(state: Replicated, partner: NodeName, context: Context) -> Replicated:
    """Return the state in which the silent partner is not online."""
    member = state.member(partner)
    if member is None or member.state is not MemberState.ONLINE:
        return state
    silence = context.now - context.membership.peers.get(partner).heard_at
    reason = f"heartbeat timeout after {silence:.1f} s of silence"
    if is_reachable(context, member):
        reason = "no Raft log replication, although it sends heartbeats"
    evict = Evict(
        node=partner,
        session=member.session,
        reason=reason,
        wall=context.wall,
    )
    return apply(state, state.index + 1, Proposal(request="", command=evict))[0]


def without_vote_of(state: Replicated, partner: NodeName) -> Replicated:
    """Return the state in which the partner's vote is suspended."""
    member = state.member(partner)
    if member is None or not member.has_vote or state.format < PAIR_FORMAT:
        return state
    return state.with_member(replace(member, has_vote=False, is_vote_suspended=True))


class TwoNodeTakeover:
    """Tries to fence the lost partner until that succeeds or the partner returns."""

    def __init__(
        self, driver: RaftDriver, rng: RandomSource, target: Callable[[], Member | None]
    ) -> None:
        """`target` returns the lost partner, if the node's mode allows a takeover."""
        self._driver, self._target = driver, target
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
        if self._state is None or partner is None:
            return None
        is_off = partner.state is MemberState.OFFLINE
        return without_vote_of(self._state, partner.name) if is_off else None

    @property
    def fencings(self) -> tuple[Fencing, ...] | None:
        """The fencing history with this attempt; None without one."""
        return None if self._state is None else self._state.fencings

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

    def submit(self, command: Release | StartFencing, context: Context) -> Reply:
        """Apply an operator's confirmation that the partner is off, or its fencing.

        `reconcile` must follow with the same context, to act on it.
        """
        partner = self._update_attempt(context)
        if partner is None:
            return TOO_EARLY
        node = command.node if isinstance(command, Release) else command.target
        if node != partner.name:
            return not_safe(f"{node} is not the lost one of the two voters")
        if isinstance(command, StartFencing):
            return self._apply(command)
        # The machine is off, whichever session the uncommitted entries give it.
        return self._apply(replace(command, session=partner.session))

    def reconcile(self, context: Context) -> Iterator[TakeoverOutput]:
        """Start or advance a takeover; cancel it if the partner or a leader is back."""
        partner = self._update_attempt(context)
        if partner is None:
            yield from self._fencing.cancel()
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
        lost = None if self._driver.leader else self._target()
        state = self._driver.preview_log() if lost else None
        partner = state.member(lost.name) if state and lost else None
        if partner is None or state is None:
            self._state = None
            self._has_warned = False
        elif self._state is None or self._origin != state:
            self._begin(replace(context, state=state), partner)
        return self._private_partner()

    def _private_partner(self) -> Member | None:
        if self._state is None or self._partner is None:
            return None
        return self._state.member(self._partner)

    def _begin(self, context: Context, partner: Member) -> None:
        self._origin = context.state
        self._state = with_eviction(context.state, partner.name, context)
        self._partner = partner.name
        # The prefix of agent run IDs. It must differ from every term and earlier
        # attempt, whose late results would otherwise match.
        self._serial = -round(context.now * 1000)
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
        configuration, members = self._state.configuration, self._state.full_members
        if self._fencing.can_fence(partner, self._state):
            self._apply(_fencing_of(partner, replace(context, state=self._state)))
        elif not (
            self._has_warned
            or starts_all_without_quorum(configuration)
            or any(e.name == partner and is_reachable(context, e) for e in members)
        ):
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


def _fencing_of(partner: NodeName, context: Context) -> StartFencing:
    action = context.state.configuration.properties.default_fence_action
    reason = f"{context.node} and {partner} lost contact"
    recent = sum(
        abs(context.wall - each.ended_wall) < REBOOT_WINDOW
        for each in context.state.fencings
        if (each.target, each.state) == (partner, FencingState.SUCCEEDED)
        and each.stops_resources
        and not each.by_operator
    )
    if recent >= REBOOTS_MAX:
        action = FenceAction.OFF
        reason += f"; {partner} stays off after {recent} fencings within an hour"
    return StartFencing(
        target=partner,
        action=action,
        reason=reason,
        author=context.node,
        wall=context.wall,
    )
