"""The components that full and remote members share: runner, guard and runtime."""

import asyncio
import itertools
import os
import secrets
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Generic, TypeAlias, TypeVar, assert_never, cast

from clusterd import __version__
from clusterd.agent_calls.invocation import agent_input
from clusterd.daemon.engine.agent_calls import AgentCalls
from clusterd.daemon.engine.agent_metadata import MetadataCache
from clusterd.daemon.engine.effect_dispatch import LocalEffect
from clusterd.daemon.engine.file_writer import ContentSource, FileWriter, stored_content
from clusterd.daemon.engine.finding_reporter import FindingReporter
from clusterd.daemon.engine.lease_relay import LeaseRelay
from clusterd.daemon.engine.member_addresses import MemberAddresses
from clusterd.daemon.engine.reset_reason import record_resets
from clusterd.daemon.engine.runtime import Runtime
from clusterd.daemon.engine.secret_keeper import SecretKeeper
from clusterd.daemon.identity import NodeIdentity
from clusterd.daemon.membership.address_overrides import AddressOverrides
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.dispatch import PeerDispatcher
from clusterd.daemon.reload.helpers import HelperReloader
from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent, Unwatch
from clusterd.executor.inputs import AgentExited, Noticed, RunnerAttached, RunnerLost
from clusterd.executor.inputs import Input as ExecutorInput
from clusterd.executor.results import mask_output
from clusterd.host.clock import steady_time
from clusterd.host.helpers.guard_client import GuardClient
from clusterd.host.helpers.runner_client import RunnerClient, RunnerSettings
from clusterd.host.resources.reserved_addresses import ReservedAddresses
from clusterd.host.self_reset import set_reset_permit
from clusterd.host.storage.secret_store import SecretStore
from clusterd.host.tool_directory import write_tool_directory
from clusterd.host.watchdog import is_virtual_machine
from clusterd.model.membership import Member, ResetAbility, WatchdogCaveat
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.note import Level, Note
from clusterd.model.status import Operation
from clusterd.net.statistics import LinkStatistics
from clusterd.node.effects import Effect, HoldLease, LogNote, Respond, SetTimeouts, Stop
from clusterd.node.inputs import (
    ClientRequest,
    GuardAttached,
    GuardFrozen,
    GuardOverdue,
    GuardReleased,
    GuardStalled,
    Input,
    ReleaseRequested,
    RemovalReported,
)
from clusterd.node.interface import Machine
from clusterd.node.settings import NodeSettings
from clusterd.safety.timing import Timing, parse_timing
from clusterd.state.command import Command
from clusterd.state.local.local_view import REMOVED_HINT, removed_text
from clusterd.state.local.usage import Usage
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply

M_co = TypeVar("M_co", bound=Machine, covariant=True)

GUARD_START_WAIT = 2.0
"""Seconds after which a node starts although its guard has not answered."""


class BaseEngine(ABC, Generic[M_co]):
    """Runs a node's I/O-free logic with the helper processes that run its resources.

    A subclass adds the network and the storage, and then calls `_attach`.
    """

    def __init__(
        self,
        paths: Paths,
        identity: NodeIdentity,
        timing: Timing,
        log: Callable[[Note], None],
        on_stop: Callable[[Stop], None],
    ) -> None:
        """Create the helpers' clients; `timing` is that of this node's own lease."""
        self.identity = identity
        self._paths = paths
        self._log = log
        self._on_stop = on_stop
        self._removal_reporter: NodeName | None = None
        self.is_leaving = False
        """This node asked for its own removal, so that is not an error."""
        self._correlation_ids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[Reply]] = {}
        self._instance = instance = secrets.token_hex(4)
        runner_settings = RunnerSettings(
            socket=paths.runner,
            agent_directories=paths.agents,
            guard=paths.guard,
            tools=paths.tools,
            cgroup=paths.cgroup,
            secrets=paths.secrets,
        )
        write_tool_directory(paths.tools, paths.api_socket)
        self._runner = RunnerClient(runner_settings, self._on_runner, log)
        self._guard_answered = asyncio.Event()
        self._wants_watchdog = paths.watchdog is not None
        self._reset_report: asyncio.Task[None] | None = None
        self._guard = GuardClient(
            paths.guard,
            on_attached=self._on_guard,
            on_released=self._on_released,
            on_stalled=lambda: self._feed(GuardStalled()),
            on_note=log,
            stall_timeout=timing.lease,
            arguments=guard_arguments(paths, timing),
            logged_watchdog=self._logged_watchdog,
            on_overdue=lambda session: self._feed(GuardOverdue(session=session)),
            on_frozen=lambda session, is_frozen: self._feed(
                GuardFrozen(session=session, is_frozen=is_frozen)
            ),
        )
        self._lease = LeaseRelay(self._send_lease, self.release_exclusive)
        self.helpers = HelperReloader(
            self._guard, self._runner, self._reload_obstacle, log
        )
        self._agent_calls = AgentCalls(instance, self._runner.perform)
        self.agents = MetadataCache(paths.agents, self._agent_calls)
        self.member_addresses = MemberAddresses(ReservedAddresses(paths.guard), log)
        self.findings = FindingReporter(identity.name, self.state, self.propose, log)
        self.calls = PeerDispatcher(self, log)
        self.overrides = AddressOverrides(paths.address_overrides)
        self.logged_addresses: Mapping[NodeName, str] = {}
        """The members to connect to, with their addresses in the replicated state."""

    def _settings(self) -> NodeSettings:
        identity = self.identity
        return NodeSettings(
            name=identity.name,
            raft_id=identity.raft_id,
            instance=self._instance,
            timing=parse_timing(identity.timing),
            version=__version__,
            seeds={number: (name, at) for number, name, at in identity.seeds},
            is_witness=identity.is_witness,
            cores=len(os.sched_getaffinity(0)),
        )

    def _attach(
        self,
        machine: Machine,
        perform: Callable[[Effect], None],
        content_of: ContentSource = stored_content,
    ) -> None:
        """Create the runtime; `perform` passes local effects to `_perform_local`."""
        self.runtime = Runtime(
            machine, perform, self._log, lambda text: self._on_stop(Stop(reason=text))
        )
        self.files = FileWriter(self._paths, self.runtime, content_of, self._log)
        store = SecretStore(self._paths.secrets, self._paths.secret_index)
        self.secrets = SecretKeeper(self, store, self._log)

    @property
    def machine(self) -> M_co:
        """The node's logic, for read-only access."""
        return cast("M_co", self.runtime.machine)

    @abstractmethod
    def links(self) -> list[LinkStatistics]:
        """Return the state of the links that this node dials."""

    @abstractmethod
    async def request(self, node: NodeName, body: bytes, seconds: float) -> bytes:
        """Send the bytes of a request, for `calls`. Raises PeerUnreachableError."""

    def has_leader(self) -> bool:
        """Return whether this node knows a leader."""
        return self.machine.facts(steady_time()).leader is not None

    def addresses(self) -> dict[NodeName, str]:
        """Return `logged_addresses` with this node's overrides."""
        return self.overrides.resolve(self.logged_addresses)

    @abstractmethod
    def apply_addresses(self) -> None:
        """Connect to the current `addresses`."""

    def _connect(self, logged: Mapping[NodeName, str]) -> None:
        self.logged_addresses = logged
        self.apply_addresses()

    @abstractmethod
    def _recorded_removal(self) -> str:
        """Return which local data says that this node was removed; empty if none."""

    def _stop_machine(self) -> None:
        self.runtime.stop()
        self._lease.stop()
        self.helpers.cancel()
        if self._reset_report is not None:
            self._reset_report.cancel()
        self.files.stop()
        self.secrets.stop()
        self.member_addresses.close()
        for waiting in self._waiting.values():
            waiting.cancel()

    async def _start_helpers(self) -> None:
        """Start the guard and, once that has answered, the first runner of this boot.

        Heartbeats begin when the runner answers. A node that is admitted before they
        report the guard's packet filter fails over more slowly for its whole session.
        """
        paths = self._paths
        set_reset_permit(paths.guard, paths.reset_reason if paths.self_reset else None)
        self._reset_report = asyncio.create_task(
            record_resets(
                self.identity.name, paths, self.state, self.propose, self._log
            )
        )
        self._guard.start()
        if not self._paths.runner.exists():  # Otherwise a lease may be running out.
            with suppress(TimeoutError):
                await asyncio.wait_for(self._guard_answered.wait(), GUARD_START_WAIT)
        self._runner.start()

    async def _close_helpers(self) -> None:
        await self._runner.close()
        await self._guard.close()
        await self.files.close()
        await self.secrets.close()

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Commit a command and return the result of applying it."""
        return await self._submit(
            lambda correlation_id: ClientRequest(
                correlation_id=correlation_id, command=command, request=request
            )
        )

    async def _submit(self, ask: Callable[[int], Input]) -> Reply:
        """Feed the input that `ask` builds for a correlation ID; await its reply."""
        correlation_id = next(self._correlation_ids)
        future: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()
        self._waiting[correlation_id] = future
        try:
            self.runtime.feed_batched(ask(correlation_id))
            return await future
        finally:
            self._waiting.pop(correlation_id, None)

    def state(self) -> Replicated:
        """Return the latest state that this node has applied."""
        return self.machine.state

    async def wait_until(self, condition: Callable[[Replicated], bool]) -> None:
        """Return as soon as the applied state satisfies `condition`."""
        while not condition(state := self.state()):
            await self.runtime.changed(state.index)

    def local_member(self) -> Member | None:
        """Return this node's member record, or None if the log has none yet."""
        return self.state().member(self.identity.name)

    def _logged_watchdog(self) -> float:
        member = self.local_member()
        return 0.0 if member is None else member.watchdog

    def unreleased(self) -> tuple[str, ...]:
        """Return the resources the guard failed to stop when the lease expired."""
        return self._guard.unreleased

    def _reload_obstacle(self) -> str:
        """Return why the helpers cannot be replaced now, or ""."""
        if not self.machine.facts(steady_time()).lease_valid:
            return "this node has no valid lease"
        # The runner keeps the result of a pending operation until the log has it.
        status, node = self.state().status, self.identity.name
        pending = (e for history in status.histories_on(node) for e in history.pending)
        for each in (*pending, *status.rejoin_operations(node)):
            return f"{each.operation} of {each.instance} is still running"
        return ""

    def removal(self) -> str:
        """Return how this node knows that it was removed; empty for a member."""
        if recorded := self._recorded_removal():
            return recorded
        # A leader outranks the report: the peer may have split off by `recover`.
        reporter = self._removal_reporter
        if reporter is not None and not self.has_leader():
            return f"reported by {reporter}"
        return ""

    async def usage(self) -> tuple[Usage, ...]:
        """Return the resource usage on this node."""
        return tuple(
            Usage(
                node=self.identity.name,
                instance=InstanceName(each.instance),
                pids=each.pids,
                cpu=each.cpu,
                memory=each.memory,
            )
            for each in await self._runner.measure()
        )

    async def call_agent(
        self, operation: Operation, owner: InstanceName | None = None
    ) -> AgentExited:
        """Run an agent action locally, without recording it in the log.

        The runner attributes its processes to `owner`, by default to the resource.
        """
        invocation = agent_input(operation, self.identity.name)
        request = RunAgent(
            run="",
            agent=operation.agent,
            action=operation.operation,
            instance=owner or operation.instance,
            environment=invocation.environment,
            stdin=invocation.stdin,
            timeout=operation.timeout,
        )
        exited = await self._agent_calls.run(request)
        # Callers parse stdout, and show the exit reason.
        return replace(exited, stderr=mask_output(operation, exited.stderr))

    def kill_agent(self, operation: str) -> None:
        """Kill the agent of an operation, which then counts as failed."""
        self._runner.perform(KillAgent(run=operation))

    def release_exclusive(self) -> None:
        """End the session and release all exclusive resources."""
        self.runtime.feed(ReleaseRequested())

    def remove_runtime_files(self) -> None:
        """After a drain, remove the files that the agents have left, as a reboot would.

        They include the resources' logs, and a proxy's copy of its TLS keys.
        """
        for each in self.state().status.histories_on(self.identity.name):
            self._perform_local(Unwatch(instance=each.instance, is_deleted=True))

    def stop_helpers(self) -> None:
        """Stop the runner and the guard, when this node's membership ends."""
        self.files.end_membership()
        self._runner.shut_down_runner()
        self._lease.stop()
        self._guard.shut_down_guard()

    def _feed(self, event: Input) -> None:
        self.runtime.feed(event)

    def _resolve_reply(self, effect: Respond) -> None:
        waiting = self._waiting.get(effect.correlation_id)
        if waiting is not None and not waiting.done():
            waiting.set_result(effect.reply)

    def _perform_local(self, effect: LocalEffect) -> None:
        match effect:
            case HoldLease():
                self._lease.hold(effect)
            case RunAgent():
                self._runner.perform(self._lease.for_runner(effect))
            case Unwatch(is_deleted=True) if self._guard.build != self._runner.build:
                pass  # A guard before 0.4.0 would remember the freed timer slack.
            case KillAgent() | CollectedAgent() | Unwatch():
                self._runner.perform(effect)
            case SetTimeouts(lease=lease):
                self._guard.stall_timeout = lease
            case Respond():
                self._resolve_reply(effect)
            case LogNote(note=note):
                self._log(note)
            case Stop():
                self._on_stop(effect)
            case _:
                assert_never(effect)

    def _send_lease(self, lease: HoldLease) -> None:
        self._guard.send_lease(
            lease.until,
            lease.session,
            lease.exclusive,
            lease.asked,
            lease.stops,
            freeze_until=lease.freeze_until,
            waiver=lease.waiver,
        )

    def _on_removed(self, reporter: NodeName) -> None:
        if self._removal_reporter is None and not self.is_leaving:
            removed = removed_text(self.identity.name)
            text = f"{reporter} reports that {removed}; {REMOVED_HINT}"
            self._log(Note(name="removed", level=Level.ERROR, text=text))
        self._removal_reporter = reporter
        self._feed(RemovalReported(reporter))

    def _on_runner(self, event: ExecutorInput) -> None:
        if isinstance(event, AgentExited) and self._agent_calls.handle_exit(event):
            return
        if isinstance(event, RunnerAttached):
            self._agent_calls.on_attached(event)
        if isinstance(event, AgentExited | Noticed | RunnerAttached | RunnerLost):
            self.runtime.feed(event)

    def _on_guard(self, *, has_filter: bool, forfeited: int, watchdog: float) -> None:
        caveat = None
        if watchdog and is_virtual_machine():
            caveat = WatchdogCaveat.VIRTUAL
        elif self._wants_watchdog and not watchdog:
            caveat = WatchdogCaveat.UNUSABLE
        guard = GuardAttached(
            has_filter=has_filter,
            forfeited=forfeited,
            watchdog=watchdog,
            watchdog_caveat=caveat,
            can_freeze=self._guard.can_freeze,
            reset_ability=self._reset_ability(),
        )
        self.runtime.feed(guard)
        self._guard_answered.set()

    def _reset_ability(self) -> ResetAbility:
        if not self._paths.self_reset:
            return ResetAbility.NO_OPTION
        if (can_reset := self._guard.can_reset) is None:
            return ResetAbility.OLD_GUARD
        return ResetAbility.READY if can_reset else ResetAbility.NO_CAPABILITY

    def _on_released(self, at: float, session: int, asked: float) -> None:
        self.runtime.feed(GuardReleased(at=at, session=session, asked=asked))


AnyEngine: TypeAlias = BaseEngine[Machine]


def guard_arguments(paths: Paths, timing: Timing) -> tuple[str, ...]:
    """Return the options with which a new guard is started."""
    watchdog = ("--watchdog", f"{paths.watchdog}", "--timeout", f"{timing.watchdog}")
    return (
        *(watchdog if paths.watchdog else ()),
        *(("--cgroup", f"{paths.cgroup}") if paths.cgroup else ()),
    )
