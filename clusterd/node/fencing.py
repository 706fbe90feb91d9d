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
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.configuration import read_fencing_config
from clusterd.fencing.delays import priority_delay
from clusterd.fencing.machine import Fencer
from clusterd.fencing.request import Origin, Request
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.views import preview_target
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

REPROPOSE_INTERVAL = 1.0
"""Seconds after which what is still to be proposed is proposed again."""
UNFENCE_RETRY_INTERVAL = 10.0
"""Seconds after which a device that did not let a node in is asked again."""
_MAX_NAMED_RESOURCES = 3
"""Resources named in a reason; the others are counted."""

FencingOutput: TypeAlias = Command | effects.CallAgent | effects.KillAgent | Note


class FencingDriver:
    """Works while its node is in charge; knows nothing a successor could not find."""

    def __init__(self, rng: RandomSource, *, is_racing: bool = False) -> None:
        """Begin without a fencer: `look` makes one for each term.

        `is_racing`: the target may fence this node at the same time. Only without
        power it cannot: devices that take its access to something do not count.
        """
        self._is_racing = is_racing
        self._rng = rng
        self._traits: Mapping[AgentName, AgentTraits] | None = None
        self._fencer: Fencer | None = None
        self._term = 0
        self._configuration: Configuration | None = None
        self._nodes: frozenset[NodeName] = frozenset()
        self._peers: inputs.Peers | None = None
        self._submitted: dict[int, Fencing] = {}
        """What the fencer was told of and the log still wants."""
        self._ended: set[int] = set()
        """Those whose end is on its way into the log."""
        self._proposed: dict[tuple[str, NodeName], float] = {}
        self._lost: dict[tuple[NodeName, int], float] = {}
        """Since when each session is known to be lost."""

    def set_traits(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Take in what the fence agents say of themselves."""
        self._traits = traits
        self._configuration = None  # To be read again.

    def step_down(self) -> None:
        """Stop: another node coordinates. Agents under way end by themselves."""
        self._fencer = None

    def deadline(self) -> float | None:
        """Return when `look` has something to do that no input announces."""
        return self._fencer.deadline() if self._fencer is not None else None

    def on_agent_result(
        self, run: str, answer: Answer, situation: Context
    ) -> Iterator[FencingOutput]:
        """Take in how the call `run` of an agent ended."""
        yield from self._feed_fencer(
            inputs.AgentFinished(run=run, answer=answer), situation
        )

    def reconcile(self, situation: Context, term: int) -> Iterator[FencingOutput]:
        """Compare the log with what is under way; yield what is to be done."""
        if self._fencer is None or term != self._term:
            self._start_term(situation, term)
        yield from self._update_fencer(situation)
        yield from self._sync_requests(situation)
        yield from self._fence_lost_nodes(situation)
        yield from self._unfence_nodes(situation)
        yield from self._feed_fencer(inputs.Wake(), situation)

    def _start_term(self, situation: Context, term: int) -> None:
        self._fencer = Fencer(str(term), self._rng)
        self._term = term
        self._configuration, self._peers = None, None
        self._submitted, self._proposed, self._lost = {}, {}, {}
        self._ended = set()
        self._fencer.handle(
            inputs.Adopt(past=situation.state.fencings, wall=situation.wall),
            situation.now,
        )

    def _update_fencer(self, situation: Context) -> Iterator[FencingOutput]:
        """Tell the fencer what is configured and who is there, if that is news."""
        nodes = frozenset(each.name for each in situation.state.members)
        configuration = situation.state.configuration
        if configuration is not self._configuration or nodes != self._nodes:
            self._configuration, self._nodes = configuration, nodes
            wanted = read_fencing_config(configuration, self._traits or {}, nodes=nodes)
            for error in wanted.errors:
                yield Note(name="fence-device", level=Level.ERROR, text=error)
            devices = wanted.configure.devices
            if self._is_racing:
                devices = tuple(each for each in devices if not each.unfences)
            yield from self._feed_fencer(
                replace(wanted.configure, devices=devices), situation
            )
        peers = _peers(situation)
        if peers != self._peers:
            self._peers = peers
            yield from self._feed_fencer(peers, situation)

    def _sync_requests(self, situation: Context) -> Iterator[FencingOutput]:
        """Ask for what the log wants; end what it does not want any more."""
        wanted = {each.number: each for each in situation.state.fencings}
        for number in tuple(self._submitted):
            fencing = wanted.get(number)
            if fencing is not None and fencing.is_pending:
                yield from self._withdraw_if_unneeded(fencing, situation)
                continue
            del self._submitted[number]
            if number in self._ended:
                self._ended.discard(number)
            elif fencing is not None:
                by = fencing.delegate.removeprefix("a human: ")
                yield from self._feed_fencer(
                    inputs.Confirm(target=fencing.target, by=by), situation
                )
        pending = [each for each in wanted.values() if each.is_pending]
        others = [each for each in pending if each.target != situation.node]
        for fencing in others or pending:  # The own end comes last.
            if fencing.number not in self._submitted:
                yield from self._submit(fencing, situation)

    def _submit(self, fencing: Fencing, situation: Context) -> Iterator[FencingOutput]:
        """Hand a fencing over; a target that is online loses its session first."""
        member = situation.state.member(fencing.target)
        if fencing.stops_resources and member is not None and _is_online(member):
            why = self._reason_not_to_fence(fencing, situation.state)
            if why:
                yield from self._fail(fencing, why, situation)
            elif member.name != situation.node and self._may_propose(
                "evict", member.name, situation.now
            ):
                yield Evict(
                    node=member.name,
                    session=member.session,
                    reason=f"it is to be fenced: {fencing.reason}",
                    wall=situation.wall,
                )
            return
        self._submitted[fencing.number] = fencing
        request = Request(
            number=str(fencing.number),
            target=fencing.target,
            action=fencing.action,
            requested_by=fencing.requested_by,
            reason=fencing.reason,
            origin=Origin.OPERATOR if fencing.by_operator else Origin.CLUSTER,
            delay=self._priority_delay(fencing.target, situation.state),
        )
        yield from self._feed_fencer(inputs.Submit(request=request), situation)

    def _priority_delay(self, target: NodeName, state: Replicated) -> float:
        if self._fencer is None or not self._is_racing:
            return 0.0
        seconds = self._fencer.registry.settings.priority_delay
        return priority_delay(target, node_priorities(state), seconds)

    def _reason_not_to_fence(self, fencing: Fencing, state: Replicated) -> str:
        """Return why a node that answers is left alone; empty: it is not."""
        if not self.can_fence(fencing.target, state.configuration):
            return "no fence device can do it: clusterctl fencing status"
        if not fencing.by_operator and not state.can_lose_one:
            return f"without {fencing.target} no majority is left"
        return ""

    def _fail(
        self, fencing: Fencing, why: str, situation: Context
    ) -> Iterator[FencingOutput]:
        if self._may_propose("give-up", fencing.target, situation.now):
            yield EndFencing(
                number=fencing.number,
                target=fencing.target,
                session=fencing.session,
                state=FencingState.FAILED,
                detail=why,
                wall=situation.wall,
            )

    def _withdraw_if_unneeded(
        self, fencing: Fencing, situation: Context
    ) -> Iterator[FencingOutput]:
        """Let go of a node that has let go of everything itself, or is back with it."""
        member = situation.state.member(fencing.target)
        if (
            fencing.by_operator
            or not fencing.stops_resources
            or fencing.number in self._ended
        ):
            return
        if member is None or member.state is MemberState.OFFLINE:
            why = "it holds nothing any more"
        elif member.evicted_at < fencing.number and _is_back(member, situation):
            why = "it is back, with all that it ran"
        else:
            return
        yield from self._feed_fencer(
            inputs.Withdraw(target=fencing.target, why=why), situation
        )

    def _fence_lost_nodes(self, situation: Context) -> Iterator[FencingOutput]:
        """Want every lost node fenced that may hold something, where it can be.

        One that speaks gets the time to let go by itself.
        """
        configuration = situation.state.configuration
        for member in situation.state.members:
            if member.state is not MemberState.LOST or situation.state.fencing_of(
                member.name
            ):
                continue
            since = self._lost.setdefault((member.name, member.session), situation.now)
            grace = 2 * situation.timing.lease + teardown_time(
                situation.state, member.name
            )
            if _is_heard(member, situation) and situation.now - since < grace:
                continue
            if _is_back(member, situation):
                continue
            held = [
                name
                for name, release in held_resources(
                    situation.state, member.name
                ).items()
                if release not in member.cleared
                # Nobody would start it elsewhere, so fencing would only end it.
                and not _is_suspended(situation.state, member, name)
            ]
            if not held or not self.can_fence(member.name, configuration):
                continue
            if self._may_propose("fence", member.name, situation.now):
                yield StartFencing(
                    target=member.name,
                    action=configuration.properties.default_fence_action,
                    reason=_reason(member.name, held),
                    author=situation.node,
                    wall=situation.wall,
                )

    def _unfence_nodes(self, situation: Context) -> Iterator[FencingOutput]:
        """Have nodes given access by the devices that guard it (unfencing)."""
        if self._traits is None or not situation.state.configuration.has_fencing:
            return
        for member in situation.state.members:
            name = member.name
            if (
                _is_unfencing_recent(name, situation)
                or not self._needs_unfencing(member, situation.state)
                or not _may_join(member, situation)
            ):
                continue
            if self._may_propose("let-in", name, situation.now):
                yield StartFencing(
                    target=name,
                    action=FenceAction.ON,
                    reason=f"{name} joins and needs what a device guards",
                    author=situation.node,
                    wall=situation.wall,
                )

    def awaiting_unfencing(self, state: Replicated) -> frozenset[NodeName]:
        """Return who must be given access before it is admitted."""
        outside = [each for each in state.members if not _is_online(each)]
        if not outside or not state.configuration.has_fencing:
            return frozenset()
        return frozenset(e.name for e in outside if self._needs_unfencing(e, state))

    def _needs_unfencing(self, member: Member, state: Replicated) -> bool:
        """Tell whether a device that guards something has yet to let a node in.

        Once for each session, and again after each fencing. As long as the agents
        have not said what they do, any of them may be such a device.
        """
        if member.is_witness:
            return False
        if self._fencer is None or self._traits is None:
            return True
        if not self._fencer.registry.requires_unfencing(member.name):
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
        view = preview_target(self._fencer.registry, target, action)
        return bool(view.chain.tiers)

    def _may_propose(self, what: str, node: NodeName, now: float) -> bool:
        """Tell whether this was not proposed a moment ago."""
        last = self._proposed.get((what, node))
        if last is not None and now - last < REPROPOSE_INTERVAL:
            return False
        self._proposed[what, node] = now
        return True

    def _feed_fencer(
        self, what: inputs.Input, situation: Context
    ) -> Iterator[FencingOutput]:
        if self._fencer is None:
            return
        for effect in self._fencer.handle(what, situation.now):
            match effect:
                case effects.CallAgent() | effects.KillAgent():
                    yield effect
                case effects.LogNote(note=note):
                    yield note
                case effects.Finished(requests=requests):
                    yield from self._report_finished(effect, requests, situation)
                case _:
                    assert_never(effect)

    def _report_finished(
        self, finished: effects.Finished, requests: tuple[str, ...], situation: Context
    ) -> Iterator[FencingOutput]:
        for each in requests:
            number = int(each)
            fencing = self._submitted.get(number)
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
                wall=situation.wall,
            )


def _is_unfencing_recent(node: NodeName, situation: Context) -> bool:
    """Tell whether devices are letting `node` in, or just refused to."""
    return any(
        each.is_pending
        or (
            each.state is FencingState.FAILED
            and situation.wall - each.ended_wall < UNFENCE_RETRY_INTERVAL
        )
        for each in situation.state.fencings
        if each.target == node and not each.stops_resources
    )


def _may_join(member: Member, situation: Context) -> bool:
    """Tell whether nothing but a device keeps a node out.

    One that was cut off may still hold what it held: only a boot ends that.
    """
    if _is_online(member):
        return True
    was_fenced = any(
        each.stops_resources and each.state is FencingState.SUCCEEDED
        for each in situation.state.fencings
        if (each.target, each.session) == (member.name, member.session)
    )
    if member.state is MemberState.LOST or (
        was_fenced and not has_rebooted(situation, member)
    ):
        return False
    return (
        check_admission(replace(situation, awaiting_unfencing=frozenset()), member)
        is not None
    )


def _is_back(member: Member, situation: Context) -> bool:
    """Tell whether a lost node would be let in again if nobody had it fenced."""
    spared = replace(situation, state=replace(situation.state, fencings=()))
    return isinstance(check_release(spared, member), Admit)


def _is_suspended(state: Replicated, member: Member, name: ResourceName) -> bool:
    history = state.status.of(member.name, name)
    is_recorded = history is not None and history.protection is not None
    return is_recorded and is_in_maintenance(state, name)


def _is_online(member: Member) -> bool:
    return member.state is MemberState.ONLINE


def _is_heard(member: Member, situation: Context) -> bool:
    silence = situation.now - situation.membership.peers.get(member.name).heard_at
    return member.name == situation.node or silence <= situation.timing.loss


def _peers(situation: Context) -> inputs.Peers:
    """Return who can call agents: who is heard and not lost; and the verified ones."""
    alive = {
        each.name
        for each in situation.state.members
        if each.name == situation.node
        or (each.state is not MemberState.LOST and _is_heard(each, situation))
    }
    verified = {
        device.name: frozenset(
            node
            for node in alive
            if is_active(situation.state.status.of(node, device.name))
        )
        for device in situation.state.configuration.devices
    }
    return inputs.Peers(alive=frozenset(alive), here=situation.node, verified=verified)


def _reason(node: NodeName, held: list[ResourceName]) -> str:
    named = ", ".join(held[:_MAX_NAMED_RESOURCES])
    more = (
        f" and {len(held) - _MAX_NAMED_RESOURCES} more"
        if len(held) > _MAX_NAMED_RESOURCES
        else ""
    )
    return f"{node} is lost and may still run {named}{more}"
