"""Give API handlers access to the running daemon: cluster state, Raft and peers.

`DaemonBackend` implements the protocol `api.backend.Backend`.
"""

import asyncio
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from clusterd import __version__
from clusterd.api.backend import (
    BootstrapOptions,
    ClusterMembership,
    InstalledAgents,
    IssuedToken,
    JoinOptions,
    Rotation,
    TokenOptions,
    UserCredentials,
    WorkerProcess,
)
from clusterd.api.config_loading import load_without_agents
from clusterd.api.errors import (
    RequestRefusedError,
    needs_full_member,
    no_cluster,
    not_safe,
    request_error,
)
from clusterd.api.status_reader import read_status
from clusterd.config.loader import Loaded
from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.engine.planner_client import PlannerError
from clusterd.daemon.membership.backup import DaemonBackupSupport
from clusterd.daemon.membership.lifecycle import Lifecycle
from clusterd.daemon.monitoring.metrics import Metrics
from clusterd.daemon.monitoring.proxy_metrics import proxy_metrics
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers import peer_commands
from clusterd.daemon.peers.builds import collect_builds, request_reload
from clusterd.daemon.peers.file_calls import collect_reports
from clusterd.daemon.peers.haproxy_servers import Wanted, query_balancers
from clusterd.daemon.peers.machine_facts import collect_facts
from clusterd.daemon.peers.usage import collect_usage
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.host.clock import boot_time, wall_time
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.cluster import ClusterState
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.proxy import ProxySpec
from clusterd.model.transition import Transition
from clusterd.net.statistics import LinkStatistics
from clusterd.node.facts import Facts, local_view
from clusterd.state.builds import BuildsDocument
from clusterd.state.command import Command
from clusterd.state.documents import StatusDocument
from clusterd.state.file_reports import FileQuery, NodeFiles
from clusterd.state.haproxy_reports import Balancer, ProxyCheck, ProxyStatistics
from clusterd.state.local_view import Link, LocalView
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply
from clusterd.state.usage import Usage
from clusterd.state.vitals import VitalsResponse

SCRAPE_PROXY_TIMEOUT = 2.0
"""Seconds that a Prometheus scrape waits for HAProxy."""


def _enforcement(facts: Facts, own: Member | None) -> str:
    how = "nft" if own is not None and facts.has_filter else "kernel"
    return f"{how}, watchdog" if own is not None and own.watchdog else how


def _link(found: LinkStatistics) -> Link:
    state = "up" if found.is_connected else "down"
    return Link(
        peer=found.peer,
        address=found.address,
        state="flapping" if found.is_flapping else state,
        rtt=found.rtt,
        loss=found.loss,
        trouble=found.last_error,
    )


def _as_remote(view: LocalView, profile: str, links: tuple[Link, ...]) -> LocalView:
    """Heartbeats are rare, so a closed stream tells sooner that a voter is gone."""
    up = {each.peer for each in links if each.state == "up"}
    return replace(
        view,
        is_remote=True,
        timing=profile,
        voters=frozenset(each.peer for each in links),
        heartbeat_ages={k: v for k, v in view.heartbeat_ages.items() if k in up},
    )


class DaemonBackend:
    """Implements `api.backend.Backend` on top of the lifecycle and its engine."""

    def __init__(self, lifecycle: Lifecycle, paths: Paths) -> None:
        self._paths = paths
        self._lifecycle = lifecycle
        self._backup_support = DaemonBackupSupport(lifecycle)
        self._metrics = Metrics(
            lambda: lifecycle.any_engine, lifecycle.certificate_ends
        )

    @property
    def _engine(self) -> Engine | None:
        return self._lifecycle.engine

    @property
    def _any_engine(self) -> AnyEngine | None:
        return self._lifecycle.any_engine

    def state(self) -> Replicated:
        """Return the latest applied state; empty outside a cluster."""
        engine = self._any_engine
        return Replicated() if engine is None else engine.state()

    def live(self) -> LocalView:
        """Return this node's non-replicated state: quorum, lease and links."""
        engine = self._any_engine
        ends = self._lifecycle.certificate_ends()
        if engine is None:
            startup = self._lifecycle.startup
            return LocalView(
                node=NodeName("") if startup is None else startup.identity.name,
                has_quorum=False,
                version=__version__,
                certificates=ends,
                waiting=None if startup is None else startup.obstacle,
            )
        facts = engine.machine.facts(boot_time())
        view = local_view(facts, engine.state(), engine.machine.settings)
        links = tuple(map(_link, engine.links()))
        if engine.identity.is_remote:
            view = _as_remote(view, engine.identity.timing, links)
        removal = engine.removal()
        return replace(
            view,
            removal=removal,
            has_quorum=view.has_quorum and not removal,
            unreleased=() if facts.lease_valid else engine.unreleased(),
            enforcement=_enforcement(facts, engine.local_member()),
            version=__version__,
            links=links,
            certificates=ends,
            dampened=engine.machine.dampened,
        )

    def remote_name(self) -> NodeName | None:
        """Return this node's name if it is a remote member."""
        engine = self._any_engine
        return engine.identity.name if engine and engine.identity.is_remote else None

    def now_wall(self) -> float:
        """Return the wall clock in seconds since 1970."""
        return wall_time()

    async def changed(self, since: int) -> None:
        """Return as soon as `state().index` is greater than `since`."""
        engine = self._any_engine
        if engine is None:
            await asyncio.Event().wait()  # Until the request times out.
            return
        await engine.runtime.changed(since)

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Commit a command and return the result of applying it."""
        engine = self._any_engine
        if engine is None:
            return Refused(
                why=Refusal.NO_QUORUM, text="this node is not a member of any cluster"
            )
        return await engine.propose(command, request)

    def has_workers(self) -> bool:
        """Return whether this node has a planner, which forks the request workers."""
        return self._engine is not None and not self._engine.identity.is_witness

    async def start_worker(self, niceness: int) -> WorkerProcess:
        """Start a request worker with this much more niceness than the planner."""
        try:
            if self._engine is None:
                raise no_cluster()
            return await self._engine.planner.fork(niceness)
        except PlannerError as error:
            text = f"cannot start a worker process for the request: {error}"
            raise request_error("E-WORKER", text, "clusterctl status") from None

    async def plan(self, state: ClusterState) -> Transition:
        """Refuse: this is called only on a node that has no request workers."""
        raise self._no_workers("run the scheduler")

    async def load_configuration(
        self, text: str, file: str, stored: str = ""
    ) -> Loaded:
        """Parse a configuration, unless there are heartbeats that it would delay."""
        if self._any_engine is not None:
            raise self._no_workers("load a configuration")
        return load_without_agents(text, file, stored)

    def _no_workers(self, action: str) -> RequestRefusedError:
        if self._any_engine is None:
            return no_cluster()
        node = self._any_engine.identity.name
        if self.remote_name() is not None:
            return needs_full_member(node, action)
        text = f"{node} is a witness and may not {action}"
        return not_safe(text, "run the command on another node")

    async def describe_agents(self, names: Collection[AgentName]) -> InstalledAgents:
        """Return what the validation of a configuration needs to know of its agents."""
        if self._engine is None:
            raise no_cluster()
        agents = self._engine.agents
        found = await agents.read(names)
        return InstalledAgents(
            metadata=found.agents,
            unusable=found.unusable,
            names=tuple(map(str, agents.installed())),
        )

    async def agents(
        self, names: Collection[AgentName] | None = None
    ) -> tuple[AgentMetadata, ...]:
        """Return the metadata of the agents installed on this node, or of `names`."""
        engine = self._engine
        if engine is None:
            return ()
        wanted = engine.agents.installed() if names is None else names
        found = (await engine.agents.read(wanted)).agents
        return tuple(found[name] for name in sorted(found))

    async def metrics(self, proxy_timeout: float = SCRAPE_PROXY_TIMEOUT) -> bytes:
        """Return the metrics in the Prometheus text format."""
        if (engine := self._any_engine) is None:
            return self._metrics.text(await self.status())
        node, read = engine.identity.name, self.proxy_statistics
        usage, proxies = await asyncio.gather(
            engine.usage(), proxy_metrics(engine.state(), node, read, proxy_timeout)
        )
        return self._metrics.text(await self.status(), usage) + proxies

    async def status(self) -> StatusDocument | None:
        """Return the status document, or None outside a cluster."""
        state = self.state()
        if not state.cluster:
            return None
        return await read_status(self, state)

    async def collect_vitals(self) -> tuple[VitalsResponse, ...]:
        """Collect health data from every member; this node comes first."""
        return await self._lifecycle.collect_vitals()

    async def builds(self, nodes: Collection[str]) -> list[BuildsDocument]:
        """Return the builds on `nodes`, or on all members if it is empty."""
        return await collect_builds(self._any_engine, self._paths, nodes)

    async def reload_processes(self, node: str, processes: Sequence[str]) -> str:
        """Have a node begin to replace processes; return why it does not, or ""."""
        return await request_reload(self._any_engine, self._paths, node, processes)

    async def inspect_files(
        self, queries: Mapping[NodeName, FileQuery]
    ) -> tuple[NodeFiles, ...]:
        """Ask each of these nodes about its files."""
        engine = self._any_engine
        return () if engine is None else await collect_reports(engine, queries)

    async def usage(self, remotes: Collection[str] | None = None) -> tuple[Usage, ...]:
        """Return the resource usage on the full members and on `remotes`."""
        if self._engine is not None:
            return await collect_usage(self._engine, remotes)
        return () if self._any_engine is None else await self._any_engine.usage()

    async def facts(self) -> dict[str, dict[str, str]]:
        """Return system information as text, by node and file name."""
        engine = self._any_engine
        return {} if engine is None else await collect_facts(engine)

    async def balancers(
        self, resources: tuple[ResourceName, ...], server: str = "", state: str = ""
    ) -> tuple[Balancer, ...]:
        """Query the load balancers, or set the state of one of their servers."""
        if self._engine is None:
            return ()
        query = Wanted(resources=resources, server=server, state=state)
        return await query_balancers(self._engine, query)

    async def check_proxy(self, spec: ProxySpec, seconds: float) -> ProxyCheck | None:
        """Run `haproxy -c` for a spec on its node; None if that is unreachable."""
        calls = self._lifecycle.proxy_calls
        return None if calls is None else await calls.check(spec, seconds)

    async def proxy_statistics(
        self, node: NodeName, balancer: ResourceName
    ) -> ProxyStatistics:
        """Return the statistics of a declared load balancer's proxy on `node`."""
        calls = self._lifecycle.proxy_calls
        if calls is None:
            return ProxyStatistics(trouble="this node has left the cluster")
        return await calls.statistics(node, balancer)

    def resolved_hosts(self) -> Mapping[str, frozenset[str]]:
        """Return the IP addresses of the host names in members' addresses."""
        return self._engine.member_addresses.resolved if self._engine else {}

    def fence_traits(self) -> Mapping[AgentName, AgentTraits]:
        """Return the known capabilities of the configured fence agents."""
        return self._engine.fencing.traits if self._engine is not None else {}

    async def call_fence_agent(self, call: CallAgent) -> Answer:
        """Call a fence agent on the node that `call` names."""
        return await self._lifecycle.member_engine.fencing.call(call)

    async def cluster_init(self, options: BootstrapOptions) -> ClusterMembership:
        """Bootstrap a cluster with this node as its first member."""
        return await self._lifecycle.bootstrap(options)

    async def cluster_join(self, options: JoinOptions) -> ClusterMembership:
        """Join the cluster that issued the token."""
        return await self._lifecycle.join(options)

    async def cluster_recover(self, author: str) -> Reply:
        """Remove all other members after a permanent loss of quorum."""
        return await self._lifecycle.member_engine.force_single_member(author)

    async def cluster_destroy(self, author: str) -> tuple[NodeName, ...]:
        """Destroy the cluster; return the members that did not confirm."""
        return await self._lifecycle.destroy(author)

    async def cluster_leave(self, author: str, *, is_alone: bool) -> Reply:
        """Release all resources, leave the cluster and delete its local data."""
        return await self._lifecycle.leave(author, is_alone=is_alone)

    async def transfer_leadership(self, node: NodeName) -> None:
        """Ask a member to take over as leader."""
        engine = self._lifecycle.member_engine
        await peer_commands.send(engine, node, peer_commands.CAMPAIGN)

    async def kill_agent(self, node: NodeName, operation: str) -> None:
        """Kill the agent of an operation on `node`."""
        request = peer_commands.CANCEL + operation.encode()
        await peer_commands.send(self._lifecycle.member_engine, node, request)

    async def set_secret(self, name: str, value: str | None) -> tuple[NodeName, ...]:
        """Store a secret on every member; return those that missed it."""
        return await self._lifecycle.set_secret(name, value)

    async def override_addresses(
        self, wanted: Mapping[NodeName, str], author: str
    ) -> None:
        """Use these addresses of members until the log has them."""
        await self._lifecycle.override_addresses(wanted, author)

    async def rotate_ca(self, *, leaves_out_online: bool) -> Rotation:
        """Rotate the cluster CA."""
        return await self._lifecycle.rotate_ca(leaves_out_online=leaves_out_online)

    async def convert(self, node: NodeName, author: str) -> None:
        """Convert a non-voter to a remote member, and wait until it runs as one."""
        await self._lifecycle.convert(node, author)

    def backup_support(self) -> DaemonBackupSupport:
        """Return the daemon's part of backup and restore."""
        return self._backup_support

    def secret_names(self) -> tuple[str, ...]:
        """Return the names of the secrets that this node stores."""
        return self._lifecycle.secret_names()

    async def issue_token(self, options: TokenOptions) -> IssuedToken:
        """Create a join token."""
        return await self._lifecycle.issue_token(options)

    def issue_credentials(self, user: str, valid_for: float) -> UserCredentials:
        """Issue a user certificate; it is valid once `SetUser` is committed."""
        return self._lifecycle.issue_credentials(user, valid_for)
