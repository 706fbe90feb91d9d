"""Connect the fencing state machine to the Raft log: requests in, outcomes out.

Fencing requests are log entries (`StartFencing`), so a new coordinator resumes them.
The fencer chooses the agents to call. The outcome is committed as `EndFencing`, and a
success releases the target's resources. Only then is a rebooted node switched on.
"""

from collections.abc import Iterable, Iterator, Mapping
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
from clusterd.fencing.race import DEFAULT_DELAY, Race
from clusterd.fencing.request import Origin, Request
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.views import preview_target, race_margin
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.fencing import CONFIRMED_BY, FenceAction, Fencing, FencingState
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource
from clusterd.node.power_on import unfinished_reboots
from clusterd.state.activity import is_active
from clusterd.state.command import Admit, Command, EndFencing, Evict, StartFencing
from clusterd.state.fencing_reasons import fencing_reasons
from clusterd.state.held_resources import (
    teardown_time,
)
from clusterd.state.node_priority import node_priorities, preferred_survivor
from clusterd.state.replicated import Replicated

REPROPOSE_INTERVAL = 1.0
"""Seconds before a command that is still needed is proposed again."""
UNFENCE_RETRY_INTERVAL = 10.0
"""Seconds before a failed unfencing is retried."""
_REJOINED = "the node has rejoined the cluster and no longer needs fencing"
_MAX_NAMED_RESOURCES = 3
"""Resources listed by name in a fencing reason; the rest are counted."""

FencingOutput: TypeAlias = Command | effects.CallAgent | effects.KillAgent | Note


class FencingDriver:
    """Runs fencing while this node coordinates; a successor can rebuild its state."""

    def __init__(self, rng: RandomSource, *, is_racing: bool = False) -> None:
        """`is_racing`: the target may be fencing this node at the same time.

        Only cutting its power prevents that, so fabric devices are then ignored.
        This node's own fencing waits until it has a quorum again.
        """
        self._is_racing = is_racing
        self._rng = rng
        self._traits: Mapping[AgentName, AgentTraits] | None = None
        self._fencer: Fencer | None = None
        self._term, self._term_began = 0, 0.0
        self._has_failed = False
        """A fencing has failed in this term."""
        self._configuration: Configuration | None = None
        self._nodes: frozenset[NodeName] = frozenset()
        self._peers: inputs.Peers | None = None
        self._submitted: dict[int, Fencing] = {}
        """The pending fencings that were submitted to the fencer."""
        self._ending: set[int] = set()
        """The fencings whose `EndFencing` is proposed but not yet applied."""
        self._powering_on: dict[str, Fencing] = {}
        """The reboots whose `on` was submitted, by request number."""
        self._proposed: dict[tuple[str, NodeName], float] = {}
        self._heard_lost: dict[tuple[NodeName, int], float] = {}
        """When the node of each lost session was first heard."""

    def set_traits(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Store the capabilities read from the fence agents' metadata."""
        self._traits = traits
        self._configuration = None  # Force a reload.

    def step_down(self) -> None:
        """Discard the fencer after losing leadership; running agents finish alone."""
        self._fencer = None

    def cancel(self) -> list[effects.KillAgent]:
        """Discard the fencer and kill its agents, because the target is back."""
        fencer, self._fencer = self._fencer, None
        return [] if fencer is None else fencer.kill_calls()

    def deadline(self) -> float | None:
        """Return when `reconcile` must be called next, or None."""
        return self._fencer.deadline() if self._fencer is not None else None

    def on_agent_result(
        self, run: str, answer: Answer, context: Context
    ) -> Iterator[FencingOutput]:
        """Process the result of the agent call `run`."""
        yield from self._feed_fencer(
            inputs.AgentFinished(run=run, answer=answer), context
        )

    def reconcile(self, context: Context, term: int) -> Iterator[FencingOutput]:
        """Compare the log with the running fencings and yield the needed actions."""
        if self._fencer is None or term != self._term:
            self._start_term(context, term)
        yield from self._update_fencer(context)
        yield from self._sync_requests(context)
        yield from self._power_on_nodes(context)
        if not self._is_racing:  # The takeover makes its own request.
            yield from self._fence_lost_nodes(context, context.state.full_members)
        yield from self._unfence_nodes(context, context.state.full_members)
        yield from self._feed_fencer(inputs.Wake(), context)

    def examine_remotes(
        self, context: Context, members: list[Member]
    ) -> Iterator[FencingOutput]:
        """Request or withdraw the fencing of these remote members.

        `reconcile` runs at every heartbeat, and so does this only for full members.
        """
        names = {each.name for each in members}
        for fencing in context.state.fencings:
            is_open = fencing.is_pending and fencing.number in self._submitted
            if is_open and fencing.target in names:
                yield from self._withdraw_if_unneeded(fencing, context)
        yield from self._fence_lost_nodes(context, members)
        yield from self._unfence_nodes(context, members)

    @property
    def has_fabric_devices(self) -> bool:
        """Whether a device may have to unfence nodes, also those that are online."""
        devices = () if self._fencer is None else self._fencer.registry.devices
        return any(each.unfences for each in devices)

    def _start_term(self, context: Context, term: int) -> None:
        self._fencer = Fencer(str(term), self._rng)
        self._term, self._term_began, self._has_failed = term, context.now, False
        self._configuration, self._peers = None, None
        self._submitted, self._proposed, self._heard_lost = {}, {}, {}
        self._ending, self._powering_on = set(), {}
        # In a race, a backoff would let the node that keeps failing fence the other.
        past = () if self._is_racing else context.state.fencings
        self._fencer.handle(inputs.Adopt(past=past, wall=context.wall), context.now)

    def _update_fencer(self, context: Context) -> Iterator[FencingOutput]:
        """Pass configuration and membership changes to the fencer."""
        nodes = _names(context.state.members)
        configuration = context.state.configuration
        if configuration is not self._configuration or nodes != self._nodes:
            self._configuration, self._nodes = configuration, nodes
            wanted = read_fencing_config(
                configuration, self._traits or {}, nodes=nodes, is_pair=self._is_racing
            )
            for error in wanted.messages:
                yield Note(name="fence-device", level=Level.ERROR, text=error)
            devices = wanted.configure.devices
            if self._is_racing:
                devices = tuple(each for each in devices if not each.unfences)
            yield from self._feed_fencer(
                replace(wanted.configure, devices=devices), context
            )
        peers = _peers(context)
        if peers != self._peers:
            self._peers = peers
            yield from self._feed_fencer(peers, context)

    def _sync_requests(self, context: Context) -> Iterator[FencingOutput]:
        """Submit new fencings from the log and end those no longer pending."""
        wanted = {each.number: each for each in context.state.fencings}
        for number in tuple(self._submitted):
            fencing = wanted.get(number)
            if fencing is not None and fencing.is_pending:
                if not context.state.is_remote(fencing.target):
                    yield from self._withdraw_if_unneeded(fencing, context)
                continue
            del self._submitted[number]
            if number in self._ending:
                self._ending.discard(number)
            elif fencing is not None:
                by = fencing.delegate.removeprefix(CONFIRMED_BY)
                yield from self._feed_fencer(
                    inputs.Confirm(target=fencing.target, by=by), context
                )
        pending = [each for each in wanted.values() if each.is_pending]
        others = [each for each in pending if each.target != context.node]
        is_own_turn = not others and not self._is_racing  # This node is fenced last.
        for fencing in pending if is_own_turn else others:
            known = self._submitted.get(fencing.number)
            # An operator's request joins the pending one, and ends its backoff.
            is_urged = known is not None and fencing.by_operator > known.by_operator
            if known is None or (is_urged and fencing.number not in self._ending):
                yield from self._submit(fencing, context)

    def _submit(self, fencing: Fencing, context: Context) -> Iterator[FencingOutput]:
        """Submit a fencing to the fencer; an online target is evicted first."""
        member = context.state.member(fencing.target)
        is_automatic = fencing.stops_resources and not fencing.by_operator
        if is_automatic and member is not None and _is_only_voter(member, context):
            yield from self._fail(fencing, _loses_quorum(member.name), context)
            return
        if fencing.stops_resources and member is not None and _is_online(member):
            reason = self._reason_not_to_fence(fencing, context.state)
            if reason:
                yield from self._fail(fencing, reason, context)
            elif member.name != context.node and self._may_propose(
                "evict", member.name, context.now
            ):
                yield Evict(
                    node=member.name,
                    session=member.session,
                    reason=f"fencing requested: {fencing.reason}",
                    wall=context.wall,
                )
            return
        is_new = fencing.number not in self._submitted
        self._submitted[fencing.number] = fencing
        if is_new and self._has_returned(fencing, context):
            # The fencer would call the agent at once, and could then not withdraw it.
            self._ending.add(fencing.number)
            yield _end(fencing, FencingState.WITHDRAWN, _REJOINED, context)
            return
        request = Request(
            number=str(fencing.number),
            target=fencing.target,
            action=fencing.action,
            requested_by=fencing.requested_by,
            reason=fencing.reason,
            origin=Origin.OPERATOR if fencing.by_operator else Origin.CLUSTER,
            delay=self._priority_delay(fencing.target, context.state),
            race=self._race(fencing, context),
        )
        yield from self._feed_fencer(inputs.Submit(request=request), context)

    def _has_returned(self, fencing: Fencing, context: Context) -> bool:
        """Return whether the target came back before this node began to fence it.

        A former coordinator may have cut its access to storage. Such a fencing must
        finish, or the node would not be unfenced.
        """
        target = fencing.target
        return (
            not self._is_racing
            and not self.has_fabric_devices
            and (
                target == context.node
                or context.membership.peers.get(target).ever_heard
            )
            and self._reason_to_withdraw(fencing, context) == _REJOINED
        )

    def _power_on_nodes(self, context: Context) -> Iterator[FencingOutput]:
        """Submit the `on` of each reboot, once per term."""
        if self._fencer is None or self._traits is None or self._is_racing:
            return
        for fencing in unfinished_reboots(context):
            number = f"on-{fencing.number}"
            if number in self._powering_on:
                continue
            self._powering_on[number] = fencing
            request = Request(
                number=number,
                target=fencing.target,
                action=FenceAction.ON,
                requested_by=fencing.requested_by,
                reason=fencing.reason,
                origin=Origin.OPERATOR if fencing.by_operator else Origin.CLUSTER,
                fenced_by=fencing.devices,
            )
            chain = self._fencer.registry.preview_chain(request)
            if chain.power_on_steps(fencing.devices):
                yield from self._feed_fencer(inputs.Submit(request=request), context)

    def _race(self, fencing: Fencing, context: Context) -> Race | None:
        if self._fencer is None or not self._is_racing:
            return None
        registry = self._fencer.registry
        is_protected = fencing.target == preferred_survivor(context.state)
        peer = context.membership.peers.get(fencing.target)
        silence = self._term_began - peer.heard_at
        has_lost_contact = peer.ever_heard and silence > context.timing.loss
        return Race(
            default_delay=registry.settings.default_delay * is_protected,
            slot=int(fencing.target < context.node),
            slot_length=max(DEFAULT_DELAY, race_margin(registry)),
            wall_offset=context.wall - context.now,
            began=self._term_began,
            is_out_of_step=self._has_failed or not has_lost_contact,
        )

    def _priority_delay(self, target: NodeName, state: Replicated) -> float:
        if self._fencer is None or not self._is_racing:
            return 0.0
        seconds = self._fencer.registry.settings.priority_delay
        return priority_delay(target, node_priorities(state), seconds)

    def _reason_not_to_fence(self, fencing: Fencing, state: Replicated) -> str:
        """Return why an online node must not be fenced, or "" if it may be."""
        if not self.can_fence(fencing.target, state):
            return "no fence device can fence the node; see `clusterctl fencing status`"
        is_exempt = fencing.by_operator or state.is_remote(fencing.target)
        if not is_exempt and not state.can_lose_one:
            return _loses_quorum(fencing.target)
        return ""

    def _fail(
        self, fencing: Fencing, reason: str, context: Context
    ) -> Iterator[FencingOutput]:
        if self._may_propose("give-up", fencing.target, context.now):
            yield _end(fencing, FencingState.FAILED, reason, context)

    def _withdraw_if_unneeded(
        self, fencing: Fencing, context: Context
    ) -> Iterator[FencingOutput]:
        """Withdraw a fencing whose target has released everything or is back."""
        if reason := self._reason_to_withdraw(fencing, context):
            yield from self._feed_fencer(
                inputs.Withdraw(target=fencing.target, why=reason), context
            )

    def _reason_to_withdraw(self, fencing: Fencing, context: Context) -> str:
        member = context.state.member(fencing.target)
        if (
            fencing.by_operator
            or not fencing.stops_resources
            or fencing.number in self._ending
        ):
            return ""
        if member is None or member.state is MemberState.OFFLINE:
            return "the node's resources are known to be stopped"
        if self._is_racing:
            return ""  # The takeover cancels it; a stalled target is heard throughout.
        if member.evicted_at < fencing.number and self._is_spared(member, context):
            return _REJOINED
        return ""

    def _fence_lost_nodes(
        self, context: Context, members: Iterable[Member]
    ) -> Iterator[FencingOutput]:
        """Request fencing of each lost node that may hold a resource, if possible."""
        configuration = context.state.configuration
        for member in members:
            if member.state is not MemberState.LOST or context.state.fencing_of(
                member.name
            ):
                continue
            if self._is_spared(member, context) or _is_only_voter(member, context):
                continue
            is_exiting = context.membership.peers.get(member.name).is_exiting
            held = fencing_reasons(context.state, member, is_exiting=is_exiting)
            if not held or not self.can_fence(member.name, context.state):
                continue
            if self._may_propose("fence", member.name, context.now):
                yield StartFencing(
                    target=member.name,
                    action=configuration.properties.default_fence_action,
                    reason=_reason(member.name, held),
                    author=context.node,
                    wall=context.wall,
                )

    def _is_spared(self, member: Member, context: Context) -> bool:
        """Return whether a lost node is back, or still has time to release by itself.

        It gets that time once per session, so a flapping node is fenced in the end.
        """
        if member.state is MemberState.LOST and _is_heard(member, context):
            session = (member.name, member.session)
            since = self._heard_lost.setdefault(session, context.now)
            lease = context.timing_of(member).lease
            grace = 2 * lease + teardown_time(context.state, member.name)
            if context.now - since < grace:
                return True
        return _is_back(member, context)

    def _unfence_nodes(
        self, context: Context, members: Iterable[Member]
    ) -> Iterator[FencingOutput]:
        """Request unfencing for the nodes that need it to join."""
        if self._traits is None or not context.state.configuration.has_fencing:
            return
        for member in members:
            name = member.name
            if (
                _is_unfencing_recent(name, context)
                or not self._needs_unfencing(member, context.state)
                or not _may_join(member, context)
            ):
                continue
            if self._may_propose("let-in", name, context.now):
                yield StartFencing(
                    target=name,
                    action=FenceAction.ON,
                    reason=f"{name} must be unfenced before it joins",
                    author=context.node,
                    wall=context.wall,
                )

    def awaiting_unfencing(
        self, state: Replicated, members: Iterable[Member]
    ) -> frozenset[NodeName]:
        """Return those of `members` that must be unfenced before they are admitted."""
        outside = [each for each in members if not _is_online(each)]
        if not outside or not state.configuration.has_fencing:
            return frozenset()
        return frozenset(e.name for e in outside if self._needs_unfencing(e, state))

    def _needs_unfencing(self, member: Member, state: Replicated) -> bool:
        """Return whether a fabric device has yet to unfence the node.

        Unfencing is needed once per session and after each fencing. Until the agents'
        metadata is known, any device may be a fabric device.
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

    def can_fence(self, target: NodeName, state: Replicated) -> bool:
        """Return whether some device may be able to fence the node."""
        if state.awaits_confirmation:
            return False  # The restored devices may still control the old hosts.
        configuration = state.configuration
        if self._fencer is None or configuration.properties.fencing is False:
            return False
        action = configuration.properties.default_fence_action
        view = preview_target(self._fencer.registry, target, action)
        return bool(view.chain.tiers)

    def _may_propose(self, what: str, node: NodeName, now: float) -> bool:
        """Rate-limit a kind of proposal per node; return whether it is due."""
        last = self._proposed.get((what, node))
        if last is not None and now - last < REPROPOSE_INTERVAL:
            return False
        self._proposed[what, node] = now
        return True

    def _feed_fencer(
        self, what: inputs.Input, context: Context
    ) -> Iterator[FencingOutput]:
        if self._fencer is None:
            return
        for effect in self._fencer.handle(what, context.now):
            match effect:
                case effects.CallAgent() | effects.KillAgent():
                    yield effect
                case effects.LogNote(note=note):
                    yield note
                case effects.Finished(requests=requests):
                    yield from self._report_finished(effect, requests, context)
                case _:
                    assert_never(effect)

    def _report_finished(
        self, finished: effects.Finished, requests: tuple[str, ...], context: Context
    ) -> Iterator[FencingOutput]:
        for each in dict.fromkeys(requests):
            if each in self._powering_on:
                yield from _report_power_on(self._powering_on[each], finished, context)
                continue
            number = int(each)
            fencing = self._submitted.get(number)
            if fencing is None:
                continue  # Already ended in the log.
            self._ending.add(number)
            self._has_failed |= finished.entry.state is FencingState.FAILED
            yield EndFencing(
                number=number,
                target=fencing.target,
                session=fencing.session if fencing.stops_resources else None,
                state=finished.entry.state,
                delegate=finished.entry.delegate,
                detail=finished.entry.detail,
                wall=context.wall,
            )


def _report_power_on(
    reboot: Fencing, finished: effects.Finished, context: Context
) -> Iterator[FencingOutput]:
    entry = finished.entry
    if entry.state is FencingState.FAILED:
        text = f"{reboot.target} could not be switched on: {entry.detail}"
        yield Note(name="not-switched-on", level=Level.WARNING, text=text)
    yield EndFencing(
        number=reboot.number,
        target=reboot.target,
        session=None,
        state=entry.state,
        detail=entry.detail,
        wall=context.wall,
    )


def _is_unfencing_recent(node: NodeName, context: Context) -> bool:
    """Return whether unfencing of `node` is pending or has just failed."""
    return any(
        each.is_pending
        or (
            each.state is FencingState.FAILED
            # A wrong clock may have dated it in the future.
            and abs(context.wall - each.ended_wall) < UNFENCE_RETRY_INTERVAL
        )
        for each in context.state.fencings
        if each.target == node and not each.stops_resources
    )


def _may_join(member: Member, context: Context) -> bool:
    """Return whether only unfencing keeps the node from joining.

    A node fenced by a fabric device may still run its resources until it reboots.
    """
    if _is_online(member):
        return True
    was_fenced = any(
        each.stops_resources and each.state is FencingState.SUCCEEDED
        for each in context.state.fencings
        if (each.target, each.session) == (member.name, member.session)
    )
    if member.state is MemberState.LOST or (
        was_fenced and not has_rebooted(context, member)
    ):
        return False
    return (
        check_admission(replace(context, awaiting_unfencing=frozenset()), member)
        is not None
    )


def _is_only_voter(member: Member, context: Context) -> bool:
    """Return whether nobody could recover its resources, or switch it on again."""
    return frozenset({member.raft_id}) in context.voters


def _loses_quorum(node: NodeName) -> str:
    return f"the cluster would lose quorum if {node} were fenced"


def _end(
    fencing: Fencing, state: FencingState, detail: str, context: Context
) -> EndFencing:
    return EndFencing(
        number=fencing.number,
        target=fencing.target,
        session=fencing.session,
        state=state,
        detail=detail,
        wall=context.wall,
    )


def _is_back(member: Member, context: Context) -> bool:
    """Return whether a lost node would be readmitted but for its fencing."""
    spared = replace(context, state=replace(context.state, fencings=()))
    return isinstance(check_release(spared, member), Admit)


@IdentityCache
def _names(members: tuple[Member, ...]) -> frozenset[NodeName]:
    return frozenset(each.name for each in members)


def _is_online(member: Member) -> bool:
    return member.state is MemberState.ONLINE


def _is_heard(member: Member, context: Context) -> bool:
    silence = context.now - context.membership.peers.get(member.name).heard_at
    return member.name == context.node or silence <= context.timing_of(member).loss


def _peers(context: Context) -> inputs.Peers:
    """Return the nodes that can call agents, and where each device is active."""
    alive = {
        each.name
        for each in context.state.full_members
        if each.name == context.node
        or (each.state is not MemberState.LOST and _is_heard(each, context))
    }
    verified = {
        device.name: frozenset(
            node
            for node in alive
            if is_active(context.state.status.of(node, device.name))
        )
        for device in context.state.configuration.devices
    }
    return inputs.Peers(
        alive=frozenset(alive),
        here=context.node,
        verified=verified,
        remotes=_names(context.state.remotes),
    )


def _reason(node: NodeName, held: list[ResourceName]) -> str:
    named = ", ".join(held[:_MAX_NAMED_RESOURCES])
    more = (
        f" and {len(held) - _MAX_NAMED_RESOURCES} more"
        if len(held) > _MAX_NAMED_RESOURCES
        else ""
    )
    return f"{node} is lost and may still be running {named}{more}"
