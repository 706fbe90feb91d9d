"""`RemoteMachine`: the logic of a remote member, without any I/O.

It runs resources as a `NodeMachine` does, but on a view of the state that a voter
pushes to it, and it reports through that voter instead of the Raft log.
"""

import math
from dataclasses import replace

from clusterd.executor.inputs import (
    AgentExited,
    Noticed,
    Recorded,
    RunnerAttached,
    RunnerLost,
)
from clusterd.membership.heartbeat import RenewAck
from clusterd.membership.renewals import Identity
from clusterd.model.attribute import AttributeChange
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.result import OperationResult
from clusterd.node.dampening import Dampening
from clusterd.node.effects import (
    Connect,
    Effect,
    LogNote,
    Respond,
    SendVoter,
    StoreView,
)
from clusterd.node.facts import Facts
from clusterd.node.inputs import (
    Batch,
    ClientRequest,
    FilesWritten,
    GuardAttached,
    GuardFrozen,
    GuardOverdue,
    GuardReleased,
    GuardStalled,
    Input,
    RecoveryRequested,
    ReleaseRequested,
    SecretsInstalled,
    Tick,
    VoterLinkChanged,
    VoterReceived,
)
from clusterd.node.remote.messages import Submitted, Subscribe, Unsubscribe, View
from clusterd.node.remote.outbox import Outbox
from clusterd.node.remote.voter_links import VoterLinks
from clusterd.node.resource_host import ResourceHost
from clusterd.node.settings import NodeSettings
from clusterd.node.supervisor import LocalSupervisor, Restarted
from clusterd.safety.timing import remote_timing
from clusterd.state.command import Command, SetAttributes
from clusterd.state.remotes.authorization import authorize
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply, not_safe

ALONE_AFTER = 4.0
"""Seconds without a relay before resources are restarted locally.

An election or a reconnection takes less.
"""

_NO_QUORUM = Refused(
    why=Refusal.NO_QUORUM, text="this remote member reaches no voter that has quorum"
)
_NO_LOG = not_safe(
    "recovery refused: a remote member has no Raft log",
    hint="run the command on a full member",
)


class RemoteMachine:
    """One remote member. `now` (boot-time clock) and `wall` are in seconds."""

    def __init__(
        self, settings: NodeSettings, stored: Replicated | None, now: float
    ) -> None:
        """Resume from `stored`, the view of the last `StoreView`.

        Without one, the node contacts the voters in `settings.seeds`.
        """
        self.settings = replace(settings, timing=remote_timing(settings.timing))
        self._state = stored or Replicated()
        identity = Identity(
            name=settings.name,
            raft_id=settings.raft_id,
            instance=settings.instance,
            version=settings.version,
        )
        self._links = VoterLinks(identity, self.settings.timing.heartbeat, now)
        self._host = ResourceHost(
            self.settings, self._links, lambda: self._state, self._on_result, now
        )
        self._outbox = Outbox(settings.instance)
        self._supervisor = LocalSupervisor(settings.name, now)
        self._dampening = Dampening()
        self._peers: dict[NodeName, str] = {}
        self._relay: NodeName | None = None
        """The voter that was last asked for views."""
        self._relay_at = now
        """When this node last had a relay."""
        self._is_alone = False
        self._now = now
        self._wall = 0.0

    @property
    def state(self) -> Replicated:
        """This node's latest view; empty before the first."""
        return self._state

    @property
    def dampened(self) -> tuple[AttributeChange, ...]:
        """The attribute changes that this node is still delaying."""
        return self._dampening.waiting

    def facts(self, now: float) -> Facts:
        """Return the node-local status as of `now`."""
        leader = self._links.leader()
        return Facts(
            is_leader=False,
            is_raft_member=False,
            leader=None if self._links.is_catching_up else leader,
            is_catching_up=self._links.is_catching_up,
            leader_age=0.0 if leader else now - self._relay_at,
            is_coordinator=False,
            settled=False,
            lease_valid=self._host.lease.is_valid(now),
            is_releasing=self._host.lease.is_releasing,
            has_filter=self._links.has_filter,
            heard_ages=self._links.ages(now),
            term=self._state.term,
            stalled=frozenset([self.settings.name] * self._links.is_stalled(now)),
            overdue={self.settings.name: self._links.overdue},
        )

    def start(self, now: float, wall: float) -> list[Effect]:
        """Return the initial effects; call this before anything else."""
        self._set_time(now, wall)
        return self._on_state_changed()

    def deadline(self) -> float:
        """Return when to call `handle(Tick())` at the latest."""
        times = (
            self._now + self.settings.timing.heartbeat,
            self._links.deadline(),
            None if self._relay or self._is_alone else self._relay_at + ALONE_AFTER,
            self._host.deadline(),
            self._outbox.deadline(),
            self._supervisor.deadline(),
            self._dampening.deadline(),
        )
        return max(self._now, min(math.inf if e is None else e for e in times))

    def handle(self, event: Input, now: float, wall: float) -> list[Effect]:
        """Process one input and return the effects to perform, in order."""
        self._set_time(now, wall)
        return [
            *self._dispatch(event),
            *self._follow_relay(),
            *self._supervise(),
            *self._outbox.flush(self._relay, self._state.index, now),
        ]

    def _set_time(self, now: float, wall: float) -> None:
        self._now, self._wall = now, wall
        self._host.set_time(now, wall)

    def _dispatch(self, event: Input) -> list[Effect]:
        match event:
            case Tick():
                return self._tick()
            case Batch(inputs):
                return [effect for each in inputs for effect in self._dispatch(each)]
            case VoterReceived(sender=sender, message=message):
                return self._receive(sender, message)
            case VoterLinkChanged(voter=voter, is_up=is_up):
                self._links.on_link_changed(voter, self._now, is_up=is_up)
                return []
            case AgentExited() | Noticed() | RunnerAttached() | RunnerLost():
                return self._host.on_runner(event)
            case (
                GuardAttached()
                | GuardStalled()
                | GuardReleased()
                | GuardFrozen()
                | GuardOverdue()
            ):
                self._host.on_guard(event)
                return self._renew_lease()
            case FilesWritten() | SecretsInstalled():
                self._host.on_stored(event)
                return self._host.dispatch_operations() if self._state.members else []
            case ReleaseRequested():
                self._host.forfeit_session()
                return self._renew_lease()
            case ClientRequest(correlation_id=correlation_id, command=command):
                reply = self._submit(command, correlation_id)
                if reply is None:
                    return []
                return [Respond(correlation_id=correlation_id, reply=reply)]
            case RecoveryRequested(correlation_id=correlation_id):
                return [Respond(correlation_id=correlation_id, reply=_NO_LOG)]
            case _:
                return []  # Raft, planning, fencing and proxies need a full member.

    def _tick(self) -> list[Effect]:
        effects = self._renew_lease()
        if (renew := self._links.tick(self._now)) is not None:
            effects.extend(SendVoter(to=each, message=renew) for each in self._peers)
            self._links.align_renewal(self._now, self._wall)
        effects.extend(self._host.tick())
        for stable in self._dampening.pop_due(self._now):
            self._outbox.add_command(stable, None, self._now)
        return effects

    def _receive(
        self, sender: NodeName, message: RenewAck | View | Submitted
    ) -> list[Effect]:
        match message:
            case RenewAck():
                if not self._links.receive(sender, message, self._now):
                    return []
                return [*self._renew_lease(), *self._repair_subscription(message)]
            case View():
                return self._accept_view(message)
            case Submitted():
                settled, effects = self._outbox.on_reply(message)
                return [*effects, *self._mark_recorded(settled)]

    def _repair_subscription(self, ack: RenewAck) -> list[Effect]:
        """Subscribe again if a view was lost; end a subscription that was forgotten."""
        if ack.sender != self._relay:
            return [SendVoter(to=ack.sender, message=Unsubscribe())] if ack.view else []
        if ack.view and ack.view == self._state.index:
            self._links.confirm_view(self._now)
            return []
        return [SendVoter(to=ack.sender, message=Subscribe())]

    def _follow_relay(self) -> list[Effect]:
        """Move the subscription to the chosen relay, and log a loss of quorum."""
        effects: list[Effect] = []
        before, self._relay = self._relay, self._links.relay
        if before is not None:
            self._relay_at = self._now
        if before != self._relay and before is not None:
            effects.append(SendVoter(to=before, message=Unsubscribe()))
        if before != self._relay and self._relay is not None:
            effects.append(SendVoter(to=self._relay, message=Subscribe()))
        is_alone = self._relay is None and self._now >= self._relay_at + ALONE_AFTER
        if is_alone != self._is_alone:
            self._is_alone = is_alone
            effects.append(LogNote(note=_quorum_note(self._relay)))
        return effects

    def _accept_view(self, view: View) -> list[Effect]:
        """Adopt a view unless it is older, as one from a lagging relay is.

        The term counts first, because `cluster recover` can set the index back.
        """
        before, after = self._state, view.state
        if (after.term, after.index) < (before.term, before.index):
            return []
        self._state = after
        self._links.confirm_view(self._now)
        self._host.operations.on_view(before, after)
        return [StoreView(state=after, secrets=view.secrets), *self._on_state_changed()]

    def _on_state_changed(self) -> list[Effect]:
        state, name = self._state, self.settings.name
        known = {each.raft_id: (each.name, each.address) for each in state.members}
        voters = {
            raft_id: voter
            for raft_id, voter in (known or self.settings.seeds).items()
            if voter[0] != name
        }
        own = state.member(name)
        self._links.set_view(
            {voter: raft_id for raft_id, (voter, _) in voters.items()},
            0 if own is None else own.session,
            self._now,
        )
        self._supervisor.on_view(state)
        effects = self._renew_lease()
        if (peers := dict(voters.values())) != self._peers:
            self._peers = peers
            effects.append(Connect(peers=peers))
        if state.members:
            effects.extend(self._host.dispatch_operations())
        return effects

    def _renew_lease(self) -> list[Effect]:
        links = self._links
        reported = (links.forfeited, links.released)
        effects = self._host.renew_lease(links.voters)
        for report in self._host.take_reports():
            self._outbox.add_command(report, None, self._now)
        if (links.forfeited, links.released) != reported:
            links.renew_soon(self._now)  # A failover may be waiting for this.
        if self._host.has_unblocked_operations:
            effects.extend(self._host.dispatch_operations())
        return effects

    def _submit(self, command: Command, correlation_id: int) -> Reply | None:
        """Queue a client's command for the relay and return None, or reply at once."""
        own = self._state.member(self.settings.name)
        if own is None or self._relay is None:
            return _NO_QUORUM
        # The relay decides. This check gives a dampened change its error message.
        allowed = authorize(self._state, own, command, self._wall)
        if isinstance(allowed, Refused):
            return allowed
        if isinstance(command, SetAttributes):
            at_once = self._dampening.submit(command, self._state, self._now)
            if at_once is None:
                return Accepted(index=self._state.index)
            command = at_once
        return self._outbox.add_command(command, correlation_id, self._now)

    def _on_result(self, result: OperationResult, _now: float, _running: int) -> None:
        if self._supervisor.observe(result):
            self._outbox.add_result(result)

    def _mark_recorded(self, results: list[OperationResult]) -> list[Effect]:
        return [
            effect
            for each in results
            for effect in self._host.feed_executor(
                Recorded(
                    operation_id=each.operation_id, finished_wall=each.finished_wall
                )
            )
        ]

    def _supervise(self) -> list[Effect]:
        effects: list[Effect] = []
        while outputs := self._supervisor.poll(
            self._state, self._links.boot, self._now, is_alone=self._is_alone
        ):
            for each in outputs:
                match each:
                    case Note():
                        effects.append(LogNote(note=each))
                    case Restarted():
                        self._outbox.withdraw_results(each.is_outdated)
                    case _:
                        effects.extend(self._host.feed_executor(each))
        return effects


def _quorum_note(relay: NodeName | None) -> Note:
    if relay is not None:
        text = f"quorum is back; reporting through {relay}"
        return Note(name="quorum", level=Level.NOTICE, text=text)
    text = (
        "no voter with quorum is reachable; non-exclusive resources keep running and"
        " are restarted locally if they fail"
    )
    return Note(name="no-quorum", level=Level.WARNING, text=text)
