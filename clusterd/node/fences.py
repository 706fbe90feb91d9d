"""The coordinator's fencer, joined to the log.

What is wanted stands in the log (`StartFencing`), so a successor goes on with it.
The fencer says which agent is to be called where; how it ended goes back into the
log (`EndFencing`), and success releases the node there.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import TypeAlias, assert_never

from clusterd.coordinator.membership import (
    Context,
    check_admission,
    check_release,
    has_rebooted,
)
from clusterd.fencing import effects, inputs
from clusterd.fencing.delays import head_start
from clusterd.fencing.machine import Fencer
from clusterd.fencing.request import Origin, Request
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.verdict import Answer
from clusterd.fencing.views import foresee
from clusterd.fencing.wanted import fencing_of
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.fencing import FenceAction, Fencing, FencingState
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource
from clusterd.state.activity import is_active
from clusterd.state.command import Admit, Command, EndFencing, Evict, StartFencing
from clusterd.state.held_resources import held_resources, teardown_time
from clusterd.state.node_priority import node_priorities
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated

PATIENCE = 1.0
"""Seconds after which what is still to be proposed is proposed again."""
SPACING = 10.0
"""Seconds after which a device that did not let a node in is asked again."""
_NAMED_MAX = 3
"""Resources named in a reason; the others are counted."""

Wish: TypeAlias = Command | effects.CallAgent | effects.KillAgent | Note


class Fences:
    """Works while its node is in charge; knows nothing a successor could not find."""

    def __init__(self, dice: RandomSource, *, is_racing: bool = False) -> None:
        """Begin without a fencer: `look` makes one for each term.

        `is_racing`: the target may fence this node at the same time. Only without
        power it cannot: devices that take its access to something do not count.
        """
        self._is_racing = is_racing
        self._dice = dice
        self._traits: Mapping[AgentName, AgentTraits] | None = None
        self._fencer: Fencer | None = None
        self._term = 0
        self._configuration: Configuration | None = None
        self._nodes: frozenset[NodeName] = frozenset()
        self._peers: inputs.Peers | None = None
        self._asked: dict[int, Fencing] = {}
        """What the fencer was told of and the log still wants."""
        self._ended: set[int] = set()
        """Those whose end is on its way into the log."""
        self._proposed: dict[tuple[str, NodeName], float] = {}
        self._lost: dict[tuple[NodeName, int], float] = {}
        """Since when each session is known to be lost."""

    def describe(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Take in what the fence agents say of themselves."""
        self._traits = traits
        self._configuration = None  # To be read again.

    def follow(self) -> None:
        """Stop: another node coordinates. Agents under way end by themselves."""
        self._fencer = None

    def deadline(self) -> float | None:
        """Return when `look` has something to do that no input announces."""
        return self._fencer.deadline() if self._fencer is not None else None

    def answered(self, run: str, answer: Answer, at: Context) -> Iterator[Wish]:
        """Take in how the call `run` of an agent ended."""
        yield from self._tell(inputs.Answered(run=run, answer=answer), at)

    def look(self, at: Context, term: int) -> Iterator[Wish]:
        """Compare the log with what is under way; yield what is to be done."""
        if self._fencer is None or term != self._term:
            self._begin(at, term)
        yield from self._inform(at)
        yield from self._go_on(at)
        yield from self._demand(at)
        yield from self._let_in(at)
        yield from self._tell(inputs.Wake(), at)

    def _begin(self, at: Context, term: int) -> None:
        self._fencer = Fencer(str(term), self._dice)
        self._term = term
        self._configuration, self._peers = None, None
        self._asked, self._proposed, self._lost = {}, {}, {}
        self._ended = set()
        self._fencer.handle(inputs.Adopt(past=at.state.fencings, wall=at.wall), at.now)

    def _inform(self, at: Context) -> Iterator[Wish]:
        """Tell the fencer what is configured and who is there, if that is news."""
        nodes = frozenset(each.name for each in at.state.members)
        configuration = at.state.configuration
        if configuration is not self._configuration or nodes != self._nodes:
            self._configuration, self._nodes = configuration, nodes
            wanted = fencing_of(configuration, self._traits or {}, nodes=nodes)
            for fault in wanted.faults:
                yield Note(name="fence-device", level=Level.ERROR, text=fault)
            devices = wanted.configure.devices
            if self._is_racing:
                devices = tuple(each for each in devices if not each.unfences)
            yield from self._tell(replace(wanted.configure, devices=devices), at)
        peers = _peers(at)
        if peers != self._peers:
            self._peers = peers
            yield from self._tell(peers, at)

    def _go_on(self, at: Context) -> Iterator[Wish]:
        """Ask for what the log wants; end what it does not want any more."""
        wanted = {each.number: each for each in at.state.fencings}
        for number in tuple(self._asked):
            fencing = wanted.get(number)
            if fencing is not None and fencing.is_pending:
                yield from self._reconsider(fencing, at)
                continue
            del self._asked[number]
            if number in self._ended:
                self._ended.discard(number)
            elif fencing is not None:
                by = fencing.delegate.removeprefix("a human: ")
                yield from self._tell(inputs.Confirm(target=fencing.target, by=by), at)
        pending = [each for each in wanted.values() if each.is_pending]
        others = [each for each in pending if each.target != at.node]
        for fencing in others or pending:  # The own end comes last.
            if fencing.number not in self._asked:
                yield from self._ask(fencing, at)

    def _ask(self, fencing: Fencing, at: Context) -> Iterator[Wish]:
        """Hand a fencing over; a target that is online loses its session first."""
        member = at.state.member(fencing.target)
        if fencing.stops_resources and member is not None and _is_online(member):
            why = self._why_spared(fencing, at.state)
            if why:
                yield from self._give_up(fencing, why, at)
            elif member.name != at.node and self._is_new("evict", member.name, at.now):
                yield Evict(
                    node=member.name,
                    session=member.session,
                    reason=f"it is to be fenced: {fencing.reason}",
                    wall=at.wall,
                )
            return
        self._asked[fencing.number] = fencing
        request = Request(
            number=str(fencing.number),
            target=fencing.target,
            action=fencing.action,
            requested_by=fencing.requested_by,
            reason=fencing.reason,
            origin=Origin.OPERATOR if fencing.by_operator else Origin.CLUSTER,
            delay=self._head_start(fencing.target, at.state),
        )
        yield from self._tell(inputs.Ask(request=request), at)

    def _head_start(self, target: NodeName, state: Replicated) -> float:
        if self._fencer is None or not self._is_racing:
            return 0.0
        seconds = self._fencer.candidates.settings.head_start
        return head_start(target, node_priorities(state), seconds)

    def _why_spared(self, fencing: Fencing, state: Replicated) -> str:
        """Return why a node that answers is left alone; empty: it is not."""
        if not self.can_fence(fencing.target, state.configuration):
            return "no fence device can do it: clusterctl fencing status"
        if not fencing.by_operator and not state.can_lose_one:
            return f"without {fencing.target} no majority is left"
        return ""

    def _give_up(self, fencing: Fencing, why: str, at: Context) -> Iterator[Wish]:
        if self._is_new("give-up", fencing.target, at.now):
            yield EndFencing(
                number=fencing.number,
                target=fencing.target,
                session=fencing.session,
                state=FencingState.FAILED,
                detail=why,
                wall=at.wall,
            )

    def _reconsider(self, fencing: Fencing, at: Context) -> Iterator[Wish]:
        """Let go of a node that has let go of everything itself, or is back with it."""
        member = at.state.member(fencing.target)
        if (
            fencing.by_operator
            or not fencing.stops_resources
            or fencing.number in self._ended
        ):
            return
        if member is None or member.state is MemberState.OFFLINE:
            why = "it holds nothing any more"
        elif member.evicted_at < fencing.number and _is_back(member, at):
            why = "it is back, with all that it ran"
        else:
            return
        yield from self._tell(inputs.Withdraw(target=fencing.target, why=why), at)

    def _demand(self, at: Context) -> Iterator[Wish]:
        """Want every lost node fenced that may hold something, where it can be.

        One that speaks gets the time to let go by itself.
        """
        configuration = at.state.configuration
        for member in at.state.members:
            if member.state is not MemberState.LOST or at.state.fencing_of(member.name):
                continue
            since = self._lost.setdefault((member.name, member.session), at.now)
            grace = 2 * at.timing.lease + teardown_time(at.state, member.name)
            if _is_heard(member, at) and at.now - since < grace:
                continue
            if _is_back(member, at):
                continue
            held = [
                name
                for name, release in held_resources(at.state, member.name).items()
                if release not in member.cleared
                # Nobody would start it elsewhere, so fencing would only end it.
                and not _is_suspended(at.state, member, name)
            ]
            if not held or not self.can_fence(member.name, configuration):
                continue
            if self._is_new("fence", member.name, at.now):
                yield StartFencing(
                    target=member.name,
                    action=configuration.properties.default_fence_action,
                    reason=_reason(member.name, held),
                    author=at.node,
                    wall=at.wall,
                )

    def _let_in(self, at: Context) -> Iterator[Wish]:
        """Have nodes given access by the devices that guard it (unfencing)."""
        if self._traits is None or not at.state.configuration.has_fencing:
            return
        for member in at.state.members:
            name = member.name
            if (
                _was_just_asked(name, at)
                or not self._is_shut_out(member, at.state)
                or not _may_join(member, at)
            ):
                continue
            if self._is_new("let-in", name, at.now):
                yield StartFencing(
                    target=name,
                    action=FenceAction.ON,
                    reason=f"{name} joins and needs what a device guards",
                    author=at.node,
                    wall=at.wall,
                )

    def shut_out(self, state: Replicated) -> frozenset[NodeName]:
        """Return who must be given access before it is admitted."""
        outside = [each for each in state.members if not _is_online(each)]
        if not outside or not state.configuration.has_fencing:
            return frozenset()
        return frozenset(e.name for e in outside if self._is_shut_out(e, state))

    def _is_shut_out(self, member: Member, state: Replicated) -> bool:
        """Tell whether a device that guards something has yet to let a node in.

        Once for each session, and again after each fencing. As long as the agents
        have not said what they do, any of them may be such a device.
        """
        if member.is_witness:
            return False
        if self._fencer is None or self._traits is None:
            return True
        if not self._fencer.candidates.guards(member.name):
            return False
        ended = [
            each
            for each in state.fencings
            if each.target == member.name and each.state is FencingState.SUCCEEDED
        ]
        if not ended or ended[-1].stops_resources:
            return True
        return not _is_online(member) and ended[-1].session != member.session

    def can_fence(self, target: NodeName, configuration: Configuration) -> bool:
        """Tell whether a device may be able to fence the node."""
        if self._fencer is None or configuration.properties.fencing is False:
            return False
        action = configuration.properties.default_fence_action
        view = foresee(self._fencer.candidates, target, action)
        return bool(view.chain.tiers)

    def _is_new(self, what: str, node: NodeName, now: float) -> bool:
        """Tell whether this was not proposed a moment ago."""
        last = self._proposed.get((what, node))
        if last is not None and now - last < PATIENCE:
            return False
        self._proposed[what, node] = now
        return True

    def _tell(self, what: inputs.Input, at: Context) -> Iterator[Wish]:
        if self._fencer is None:
            return
        for effect in self._fencer.handle(what, at.now):
            match effect:
                case effects.CallAgent() | effects.KillAgent():
                    yield effect
                case effects.Mention(note=note):
                    yield note
                case effects.Finished(requests=requests):
                    yield from self._finished(effect, requests, at)
                case _:
                    assert_never(effect)

    def _finished(
        self, finished: effects.Finished, requests: tuple[str, ...], at: Context
    ) -> Iterator[Wish]:
        for each in requests:
            number = int(each)
            fencing = self._asked.get(number)
            if fencing is None:
                continue  # The log has had its end already.
            self._ended.add(number)
            yield EndFencing(
                number=number,
                target=fencing.target,
                session=fencing.session if fencing.stops_resources else None,
                state=finished.entry.state,
                delegate=finished.entry.delegate,
                detail=finished.entry.detail,
                wall=at.wall,
            )


def _was_just_asked(node: NodeName, at: Context) -> bool:
    """Tell whether devices are letting `node` in, or just refused to."""
    return any(
        each.is_pending
        or (each.state is FencingState.FAILED and at.wall - each.ended_wall < SPACING)
        for each in at.state.fencings
        if each.target == node and not each.stops_resources
    )


def _may_join(member: Member, at: Context) -> bool:
    """Tell whether nothing but a device keeps a node out.

    One that was cut off may still hold what it held: only a boot ends that.
    """
    if _is_online(member):
        return True
    was_fenced = any(
        each.stops_resources and each.state is FencingState.SUCCEEDED
        for each in at.state.fencings
        if (each.target, each.session) == (member.name, member.session)
    )
    if member.state is MemberState.LOST or (
        was_fenced and not has_rebooted(at, member)
    ):
        return False
    return (
        check_admission(replace(at, awaiting_unfencing=frozenset()), member) is not None
    )


def _is_back(member: Member, at: Context) -> bool:
    """Tell whether a lost node would be let in again if nobody had it fenced."""
    spared = replace(at, state=replace(at.state, fencings=()))
    return isinstance(check_release(spared, member), Admit)


def _is_suspended(state: Replicated, member: Member, name: ResourceName) -> bool:
    history = state.status.of(member.name, name)
    is_recorded = history is not None and history.protection is not None
    return is_recorded and is_in_maintenance(state, name)


def _is_online(member: Member) -> bool:
    return member.state is MemberState.ONLINE


def _is_heard(member: Member, at: Context) -> bool:
    silence = at.now - at.membership.peers.get(member.name).heard_at
    return member.name == at.node or silence <= at.timing.loss


def _peers(at: Context) -> inputs.Peers:
    """Return who can call agents: who is heard and not lost; and the verified ones."""
    alive = {
        each.name
        for each in at.state.members
        if each.name == at.node
        or (each.state is not MemberState.LOST and _is_heard(each, at))
    }
    verified = {
        device.name: frozenset(
            node for node in alive if is_active(at.state.status.of(node, device.name))
        )
        for device in at.state.configuration.devices
    }
    return inputs.Peers(alive=frozenset(alive), here=at.node, verified=verified)


def _reason(node: NodeName, held: list[ResourceName]) -> str:
    named = ", ".join(held[:_NAMED_MAX])
    more = f" and {len(held) - _NAMED_MAX} more" if len(held) > _NAMED_MAX else ""
    return f"{node} is lost and may still run {named}{more}"
