"""Apply hypothetical events to the live cluster state, for what-if simulations.

Node and quorum events change the state, because a CIB cannot express what a lost node's
lease protects. All other events are injected into the resulting CIB.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from clusterd.model.cib import Block, Cib
from clusterd.model.cluster import ClusterState
from clusterd.model.exclusive import asks_to_stop
from clusterd.model.format_changes import PAIR_FORMAT
from clusterd.model.isolation import starts_all_without_quorum
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.pair import Continuation, continuation, is_pair, pair_members
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.events import (
    Event,
    NodeChange,
    NodeEvent,
    QuorumEvent,
    UnknownObjectError,
)
from clusterd.policy.inject import inject
from clusterd.policy.live.cib import to_cib

_STATES = {
    NodeChange.UP: MemberState.ONLINE,
    NodeChange.DRAIN: MemberState.ONLINE,
    NodeChange.DOWN: MemberState.OFFLINE,
    NodeChange.FAIL: MemberState.LOST,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Votes:
    """The votes of online voters, out of all voters."""

    present: int
    expected: int

    @property
    def needed(self) -> int:
        """The number of votes in a majority."""
        return self.expected // 2 + 1

    @property
    def are_enough(self) -> bool:
        """Tell whether there is quorum."""
        return self.present >= self.needed

    @property
    def to_spare(self) -> int:
        """The number of further voters that may fail."""
        return max(0, self.present - self.needed)


def votes_of(state: ClusterState, witnesses: Sequence[Member] = ()) -> Votes:
    """Count the votes, including those of `witnesses`, which `state` omits.

    A member that has never been online does not vote yet.
    """
    voters = [
        each.state
        for each in (*state.members, *witnesses)
        if each.has_vote and each.state is not MemberState.PENDING
    ]
    return Votes(present=voters.count(MemberState.ONLINE), expected=len(voters))


def apply_events(
    state: ClusterState, events: Sequence[Event], witnesses: Sequence[Member] = ()
) -> tuple[ClusterState, Cib]:
    """Return the state after `events` and its CIB. Raises UnknownObjectError.

    Quorum follows from the node events, unless a quorum event sets it. An event on one
    of the `witnesses` affects only quorum.
    """
    has_quorum: bool | None = None
    rest: list[Event] = []
    before, voting = state, witnesses_after(witnesses, events)
    for event in events:
        match event:
            case NodeEvent():
                state = _with_node(state, event, witnesses)
            case QuorumEvent(quorate=quorate):
                has_quorum = quorate
            case _:
                rest.append(event)
    is_two = is_pair((*state.members, *witnesses))
    if has_quorum is None:
        has_quorum = state.has_quorum
        if (*state.members, *voting) != (*before.members, *witnesses):
            state = _after_takeover(state) if is_two and has_quorum else state
            has_quorum = votes_of(state, voting).are_enough or (
                is_two and starts_all_without_quorum(state.configuration)
            )
    state = replace(state, has_quorum=has_quorum)
    cib = to_cib(state)
    if is_two and not has_quorum and _survivor_keeps_resources(state):
        cib = _frozen_without_quorum(cib)
    return state, inject(cib, rest, state.now_wall)


def _after_takeover(state: ClusterState) -> ClusterState:
    """Suspend the vote of the one of two nodes that the other continues without."""
    configuration, is_new = state.configuration, state.log_format >= PAIR_FORMAT
    full = [each for each in pair_members(state.members) if each.has_vote]
    away = [each for each in full if each.state is not MemberState.ONLINE]
    if len(away) != 1 or len(full) != 2:
        return state
    way = continuation(state.members, configuration, away[0].name)
    can_take_over = way in (Continuation.CLAIM, Continuation.FENCING)
    if not can_take_over and not (is_new and away[0].state is MemberState.OFFLINE):
        return state
    members = (replace(e, has_vote=False) if e is away[0] else e for e in state.members)
    return replace(state, members=tuple(members))


def _survivor_keeps_resources(state: ClusterState) -> bool:
    configuration = state.configuration
    names = (each.name for each in configuration.primitives())
    return (
        state.log_format >= PAIR_FORMAT
        and not configuration.properties.tiebreaker
        and not asks_to_stop(configuration, names)
    )


def _frozen_without_quorum(cib: Cib) -> Cib:
    def frozen(block: Block) -> Block:
        pairs = (
            (k, "freeze" if k == "no-quorum-policy" else v) for k, v in block.pairs
        )
        return replace(block, pairs=tuple(pairs))

    return replace(cib, options=tuple(map(frozen, cib.options)))


def witnesses_after(
    witnesses: Sequence[Member], events: Iterable[Event]
) -> tuple[Member, ...]:
    """Return the witnesses after the node events among `events`."""
    for event in events:
        if isinstance(event, NodeEvent):
            witnesses = [_changed(each, event) for each in witnesses]
    return tuple(witnesses)


def _with_node(
    state: ClusterState, event: NodeEvent, witnesses: Sequence[Member]
) -> ClusterState:
    if any(each.name == event.node for each in witnesses):
        return state
    names = [str(each.name) for each in (*state.members, *witnesses)]
    if event.node not in names:
        raise UnknownObjectError("node", event.node, names)
    members = (_changed(each, event) for each in state.members)
    state = replace(state, members=tuple(members))
    if event.change is not NodeChange.DRAIN:
        return state
    standby = Hold(kind=HoldKind.STANDBY, node=NodeName(event.node))
    status = replace(state.status, holds=(*state.status.holds, standby))
    return replace(state, status=status)


def _changed(member: Member, event: NodeEvent) -> Member:
    if member.name != event.node:
        return member
    return replace(member, state=_STATES[event.change], cleared=())
