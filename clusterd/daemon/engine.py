"""Assemble a cluster member's components: Raft log, network and helper processes.

`Engine` connects them to the node's I/O-free logic, `NodeMachine`.
"""

import asyncio
import itertools
import math
import os
import secrets
from collections.abc import Awaitable, Callable
from pathlib import Path

from clusterd import __version__
from clusterd.agents.invocation import agent_input
from clusterd.daemon.agent_calls import AgentCalls
from clusterd.daemon.agent_metadata import MetadataCache
from clusterd.daemon.codec import WireCodec
from clusterd.daemon.effect_dispatch import Adapters, EffectDispatcher
from clusterd.daemon.fence_calls import FenceCalls
from clusterd.daemon.identity import NodeIdentity
from clusterd.daemon.member_addresses import MemberAddresses
from clusterd.daemon.paths import Paths
from clusterd.daemon.planner_client import PlannerClient
from clusterd.daemon.proxies import ProxyAdapter
from clusterd.daemon.raft_storage import RaftStorage, open_log
from clusterd.daemon.runtime import Runtime
from clusterd.executor.effects import KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited, Noticed, RunnerAttached, RunnerLost
from clusterd.executor.inputs import Input as ExecutorInput
from clusterd.host.clock import boot_time, wall_time
from clusterd.host.guard_client import GuardClient
from clusterd.host.process import machine_boot_id
from clusterd.host.random_source import system_rng
from clusterd.host.reserved_addresses import ReservedAddresses
from clusterd.host.runner_client import RunnerClient, RunnerSettings
from clusterd.host.tool_directory import write_tool_directory
from clusterd.membership.heartbeat import LinkMessage
from clusterd.membership.standing import Standing, standing_of
from clusterd.model.membership import Member
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.note import Level, Note
from clusterd.model.status import Operation
from clusterd.net.certificate_files import load_credentials
from clusterd.net.peer_network import PeerNetwork
from clusterd.node.effects import Respond, Stop
from clusterd.node.inputs import (
    Batch,
    ClientRequest,
    GuardAttached,
    GuardReleased,
    GuardStalled,
    Input,
    LeadershipRequested,
    LinkReceived,
    Persisted,
    PersistFailed,
    RaftReceived,
    RecoveryRequested,
    ReleaseRequested,
)
from clusterd.node.machine import NodeMachine
from clusterd.node.settings import NodeSettings
from clusterd.raft.message import Message
from clusterd.safety.timing import Timing, parse_timing
from clusterd.state.command import Command
from clusterd.state.local_view import REMOVED_HINT, removed_text
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply
from clusterd.state.usage import Usage


class Engine:
    """All components that run while this node is a cluster member.

    `on_stop` is called once if the node cannot continue. `serve_peer` handles peer
    requests other than Raft and heartbeat messages.
    """

    def __init__(
        self,
        paths: Paths,
        identity: NodeIdentity,
        log: Callable[[Note], None],
        on_stop: Callable[[Stop], None],
        serve_peer: Callable[[NodeName, bytes], Awaitable[bytes]],
    ) -> None:
        """Open the log and connect the components.

        Raises StorageError or CertificateError.
        """
        self.identity = identity
        self._log = log
        self._removal_reporter: NodeName | None = None
        self.is_leaving = False
        """This node asked for its own removal, so that is not an error."""
        self._correlation_ids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[Reply]] = {}
        instance = secrets.token_hex(4)
        store = open_log(paths.log)
        timing = parse_timing(identity.timing)
        settings = NodeSettings(
            name=identity.name,
            raft_id=identity.raft_id,
            instance=instance,
            timing=timing,
            version=__version__,
            seeds={number: (name, at) for number, name, at in identity.seeds},
            is_witness=identity.is_witness,
            cores=os.cpu_count() or 1,
        )
        machine = NodeMachine(
            settings, WireCodec(), store.restored, system_rng, boot_time()
        )
        own = machine.state.member(identity.name)
        self.network = PeerNetwork(
            identity.name,
            load_credentials(paths.keys),
            identity.address if own is None else own.address,
            raft_id=identity.raft_id,
            standing=self._standing,
            on_removed=self._on_removed,
            on_raft=self._on_raft,
            on_link=self._on_link,
            on_request=serve_peer,
            log=log,
            wall=wall_time,
            heartbeat=timing.heartbeat,
            instance=instance,
        )
        self._disk = RaftStorage(store, self._on_saved, self._on_disk_error)
        self.planner = PlannerClient(paths.transitions)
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
        self._guard = GuardClient(
            paths.guard,
            on_attached=self._on_guard,
            on_released=self._on_released,
            on_stalled=lambda: self._feed(GuardStalled()),
            on_note=log,
            stall_timeout=timing.lease,
            arguments=(
                *_watchdog_arguments(paths.watchdog, timing),
                *(("--cgroup", f"{paths.cgroup}") if paths.cgroup else ()),
            ),
        )
        self._agent_calls = AgentCalls(instance, self._runner.perform)
        self.agents = MetadataCache(paths.agents, self._agent_calls)
        self.fencing = FenceCalls(
            identity.name,
            self.network,
            self._agent_calls,
            self.agents.read_usable,
            self._feed,
        )
        self.member_addresses = MemberAddresses(ReservedAddresses(paths.guard), log)
        self.proxies = ProxyAdapter(paths, self.call_agent, self._feed, log)
        adapters = Adapters(
            network=self.network,
            disk=self._disk,
            runner=self._runner,
            guard=self._guard,
            member_addresses=self.member_addresses,
            planner=self.planner,
            fencing=self.fencing,
            proxies=self.proxies,
            log=log,
            respond=self._resolve_reply,
            stop=on_stop,
        )
        self._dispatcher = dispatcher = EffectDispatcher(adapters, self._feed)
        self.runtime = Runtime(
            machine, dispatcher.perform, log, lambda text: on_stop(Stop(reason=text))
        )

    @property
    def machine(self) -> NodeMachine:
        """The node machine, for read-only access."""
        return self.runtime.machine

    async def start(self) -> None:
        """Start the helper processes, the network and the node machine.

        A witness runs no resources, so it starts no runner, guard or planner.
        """
        if not self.identity.is_witness:
            self._runner.start()
            self._guard.start()
            await self.planner.start()
        await self.network.start()
        self.runtime.start()
        self.proxies.start()
        if self.identity.is_witness:
            boot = f"{machine_boot_id()}.{self.machine.settings.instance}"
            self.runtime.feed(RunnerAttached(boot=boot))

    async def stop(self) -> None:
        """Stop the engine; resources, the runner and the guard keep running."""
        self.runtime.stop()
        self._dispatcher.close()
        self.fencing.close()
        self.proxies.close()
        self.member_addresses.close()
        for waiting in self._waiting.values():
            waiting.cancel()
        await self.network.stop()
        await self.planner.stop()
        await self._runner.close()
        await self._guard.close()
        await self._disk.close()

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Commit a command and return the result of applying it."""
        return await self._submit(
            lambda correlation_id: ClientRequest(
                correlation_id=correlation_id, command=command, request=request
            )
        )

    async def force_single_member(self, author: str) -> Reply:
        """Remove all other members, which `author` has declared permanently lost."""
        reply = await self._submit(
            lambda t: RecoveryRequested(correlation_id=t, author=author)
        )
        if isinstance(reply, Accepted):
            # The change is durable once a later entry is committed.
            await self.runtime.changed(reply.index)
        return reply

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
        return self.machine.state.member(self.identity.name)

    def peers(self) -> list[Member]:
        """Return all members except this node."""
        return [m for m in self.state().members if m.name != self.identity.name]

    def unreleased(self) -> tuple[str, ...]:
        """Return the resources the guard failed to stop when the lease expired."""
        return self._guard.unreleased

    def outdated_helpers(self) -> tuple[str, ...]:
        """Return which of `guard` and `runner` an earlier version started."""
        clients = {"guard": self._guard.is_outdated, "runner": self._runner.is_outdated}
        return tuple(name for name, is_outdated in clients.items() if is_outdated)

    def removal(self) -> str:
        """Return how this node knows that it was removed; empty for a member."""
        own = self._standing(self.identity.name, self.identity.raft_id)
        if own in (Standing.LEAVING, Standing.REMOVED):
            return "this node's own Raft log records its removal"
        # A leader outranks the report: the peer may have split off by `recover`.
        reporter = self._removal_reporter
        if reporter is not None and self.machine.facts(boot_time()).leader is None:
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

    async def call_agent(self, operation: Operation) -> AgentExited:
        """Run an agent action locally, without recording it in the log."""
        invocation = agent_input(operation, self.identity.name)
        request = RunAgent(
            run="",
            agent=operation.agent,
            action=operation.operation,
            instance=operation.instance,
            environment=invocation.environment,
            stdin=invocation.stdin,
            timeout=operation.timeout,
        )
        return await self._agent_calls.run(request)

    def request_leadership(self) -> None:
        """Ask the current leader to transfer leadership to this node."""
        self.runtime.feed(LeadershipRequested())

    def kill_agent(self, operation: str) -> None:
        """Kill the agent of an operation, which then counts as failed."""
        self._runner.perform(KillAgent(run=operation))

    def release_exclusive(self) -> None:
        """Release all exclusive resources before this node leaves."""
        self.runtime.feed(ReleaseRequested())

    def stop_helpers(self) -> None:
        """Stop the runner and the guard, when this node's membership ends."""
        self._runner.shut_down_runner()
        self._guard.shut_down_guard()

    def _feed(self, event: Input) -> None:
        self.runtime.feed(event)

    def _resolve_reply(self, effect: Respond) -> None:
        waiting = self._waiting.get(effect.correlation_id)
        if waiting is not None and not waiting.done():
            waiting.set_result(effect.reply)

    def _on_raft(self, sender: NodeName, messages: tuple[Message, ...]) -> None:
        inputs = tuple(RaftReceived(sender=sender, message=each) for each in messages)
        self.runtime.feed(inputs[0] if len(inputs) == 1 else Batch(inputs))

    def _on_link(self, sender: NodeName, message: LinkMessage) -> None:
        self.runtime.feed(LinkReceived(sender=sender, message=message))

    def _standing(self, name: NodeName, raft_id: int) -> Standing:
        state, raft_ids = self.state(), self.machine.raft_member_ids
        return standing_of(name, raft_id, state.members, state.next_raft_id, raft_ids)

    def _on_removed(self, reporter: NodeName) -> None:
        if self._removal_reporter is None and not self.is_leaving:
            removed = removed_text(self.identity.name)
            text = f"{reporter} reports that {removed}; {REMOVED_HINT}"
            self._log(Note(name="removed", level=Level.ERROR, text=text))
        self._removal_reporter = reporter

    def _on_runner(self, event: ExecutorInput) -> None:
        if isinstance(event, AgentExited) and self._agent_calls.handle_exit(event):
            return
        if isinstance(event, AgentExited | Noticed | RunnerAttached | RunnerLost):
            self.runtime.feed(event)

    def _on_guard(self, *, has_filter: bool, forfeited: int, watchdog: float) -> None:
        guard = GuardAttached(
            has_filter=has_filter, forfeited=forfeited, watchdog=watchdog
        )
        self.runtime.feed(guard)

    def _on_released(self, at: float, session: int, asked: float) -> None:
        self.runtime.feed(GuardReleased(at=at, session=session, asked=asked))

    def _on_saved(self, correlation_id: int) -> None:
        if correlation_id:
            self.runtime.feed(Persisted(correlation_id=correlation_id))

    def _on_disk_error(self, reason: str) -> None:
        self.runtime.feed(PersistFailed(reason=reason))


def _watchdog_arguments(device: Path | None, timing: Timing) -> tuple[str, ...]:
    """Return the guard's watchdog options; the timeout is at least two leases."""
    if device is None:
        return ()
    return ("--watchdog", f"{device}", "--timeout", f"{math.ceil(2 * timing.lease)}")
