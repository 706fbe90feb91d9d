"""The interface through which API handlers use the daemon."""

import os
import socket
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from clusterd.api.backup_support import BackupSupport
from clusterd.config.loader import Loaded
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.cluster import ClusterState
from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.proxy import ProxySpec
from clusterd.model.transition import Transition
from clusterd.state.builds import BuildsDocument
from clusterd.state.command import Command
from clusterd.state.file_reports import FileQuery, NodeFiles
from clusterd.state.haproxy_reports import Balancer, ProxyCheck, ProxyStatistics
from clusterd.state.local_view import LocalView
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply
from clusterd.state.usage import Usage
from clusterd.state.vitals import VitalsResponse


@dataclass(frozen=True, slots=True, kw_only=True)
class BootstrapOptions:
    """The options of `cluster init`. An empty `address` is detected automatically."""

    node: NodeName | None
    cluster: str
    address: str
    timing: str
    author: str


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinOptions:
    """The options of `cluster join`. If `node` is None, the host name is used."""

    token: str
    node: NodeName | None
    address: str
    author: str
    is_witness: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterMembership:
    """The result of a bootstrap or join; `fingerprint` identifies the CA."""

    cluster: str
    node: NodeName
    fingerprint: str
    members: tuple[NodeName, ...]
    is_remote: bool = False
    """This node is a remote member, and `members` are the voters."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenOptions:
    """The options of `cluster token`, as in `IssueToken`; `valid_for` is in seconds."""

    valid_for: float
    author: str
    kind: MemberKind = MemberKind.FULL
    uses: int = 1
    labels: tuple[tuple[str, str], ...] = ()
    converts: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class IssuedToken:
    """A new join token, which is shown only once, and its expiry time."""

    text: str
    expires_wall: float
    digest: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Rotation:
    """The new CA's fingerprint, and the remote members that did not switch to it."""

    fingerprint: str
    left_out: tuple[NodeName, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class UserCredentials:
    """The credentials of a TLS API user.

    `pem` holds the certificate, its key and the CA certificate. `fingerprint` is the
    certificate's SHA-256. `endpoints` are the members' (node, `host:port`) pairs.
    """

    pem: str
    fingerprint: str
    endpoints: tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class InstalledAgents:
    """The metadata of some agents, why others have none, and the names of all."""

    metadata: Mapping[str, AgentMetadata]
    unusable: Mapping[str, str]
    names: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerProcess:
    """A new request worker. Closing the descriptor `lifeline` kills it."""

    channel: socket.socket
    lifeline: int

    def close(self) -> None:
        """Kill the worker."""
        self.channel.close()
        os.close(self.lifeline)


class Backend(Protocol):
    """The daemon operations that API handlers need.

    Coroutines may block indefinitely; the server applies the timeout. They refuse by
    raising `RequestRefusedError`. Cancelling `propose` does not withdraw the proposal.
    """

    def state(self) -> Replicated:
        """Return the latest state that this node has applied."""

    def live(self) -> LocalView:
        """Return this node's non-replicated state: quorum, lease and links."""

    def remote_name(self) -> NodeName | None:
        """Return this node's name if it is a remote member."""

    def now_wall(self) -> float:
        """Return the wall clock in seconds since 1970."""

    async def changed(self, since: int) -> None:
        """Return as soon as `state().index` is greater than `since`."""

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Commit a command and return the result of applying it.

        If the request ID `request` was applied before, return the earlier result.
        """

    def has_workers(self) -> bool:
        """Return whether `start_worker` is available: on full members that plan."""

    async def start_worker(self, niceness: int) -> WorkerProcess:
        """Start a request worker with this much more niceness than the planner."""

    async def plan(self, state: ClusterState) -> Transition:
        """Compute the transition for a state; only in `RequestContext.isolated`."""

    async def load_configuration(
        self, text: str, file: str, stored: str = ""
    ) -> Loaded:
        """Parse and validate a configuration; only in `RequestContext.isolated`."""

    async def describe_agents(self, names: Collection[AgentName]) -> InstalledAgents:
        """Return what the validation of a configuration needs to know of its agents."""

    async def agents(
        self, names: Collection[AgentName] | None = None
    ) -> tuple[AgentMetadata, ...]:
        """Return the metadata of the agents installed on this node, or of `names`."""

    async def metrics(self, proxy_timeout: float) -> bytes:
        """Return the metrics in the Prometheus text format.

        Proxies that do not respond within `proxy_timeout` seconds are left out.
        """

    async def collect_vitals(self) -> tuple[VitalsResponse, ...]:
        """Collect health data from every member; this node comes first."""

    async def builds(self, nodes: Collection[str]) -> list[BuildsDocument]:
        """Return the builds on `nodes`, or on all members if it is empty."""

    async def reload_processes(self, node: str, processes: Sequence[str]) -> str:
        """Have a node begin to replace processes; return why it does not, or ""."""

    async def inspect_files(
        self, queries: Mapping[NodeName, FileQuery]
    ) -> tuple[NodeFiles, ...]:
        """Ask each of these nodes about its files."""

    async def usage(self, remotes: Collection[str] | None = None) -> tuple[Usage, ...]:
        """Return the resource usage on every reachable node.

        Of the remote members, only `remotes` are asked; None means all.
        """

    async def facts(self) -> dict[str, dict[str, str]]:
        """Return system information as text, by node and file name."""

    async def balancers(
        self, resources: tuple[ResourceName, ...], server: str = "", state: str = ""
    ) -> tuple[Balancer, ...]:
        """Query the load balancers among `resources` on every node.

        With `server` (`backend/name`), set that server to `state` instead: `ready`,
        `drain` or `maint`.
        """

    async def check_proxy(self, spec: ProxySpec, seconds: float) -> ProxyCheck | None:
        """Run `haproxy -c` for a spec on its node; None if that is unreachable."""

    async def proxy_statistics(
        self, node: NodeName, balancer: ResourceName
    ) -> ProxyStatistics:
        """Return the statistics of a declared load balancer's proxy on `node`."""

    def resolved_hosts(self) -> Mapping[str, frozenset[str]]:
        """Return the IP addresses of the host names in members' addresses."""

    def fence_traits(self) -> Mapping[AgentName, AgentTraits]:
        """Return the known capabilities of the configured fence agents."""

    async def call_fence_agent(self, call: CallAgent) -> Answer:
        """Call a fence agent on the node that `call` names."""

    async def cluster_init(self, options: BootstrapOptions) -> ClusterMembership:
        """Bootstrap a cluster with this node as its first member."""

    async def cluster_join(self, options: JoinOptions) -> ClusterMembership:
        """Join the cluster that issued the token."""

    async def cluster_recover(self, author: str) -> Reply:
        """Remove all other members; refused while the cluster has quorum."""

    async def cluster_destroy(self, author: str) -> tuple[NodeName, ...]:
        """Destroy the cluster; return the members that did not confirm."""

    async def cluster_leave(self, author: str, *, is_alone: bool) -> Reply:
        """Release all resources, leave the cluster and delete its local data.

        With `is_alone` there is no quorum, so the removal is not committed.
        """

    async def transfer_leadership(self, node: NodeName) -> None:
        """Ask a member to take over as leader. Best effort; watch the state."""

    async def kill_agent(self, node: NodeName, operation: str) -> None:
        """Kill the agent of an operation on `node`. Best effort; watch the state."""

    async def set_secret(self, name: str, value: str | None) -> tuple[NodeName, ...]:
        """Store a secret (None deletes it); return the members that missed it."""

    async def override_addresses(
        self, wanted: Mapping[NodeName, str], author: str
    ) -> None:
        """Use these addresses of members until the log has them; needs no quorum.

        Raises RequestRefusedError.
        """

    async def rotate_ca(self, *, leaves_out_online: bool) -> Rotation:
        """Rotate the CA; every member must respond, except offline remote members.

        With `leaves_out_online`, no remote member has to.
        """

    async def convert(self, node: NodeName, author: str) -> None:
        """Convert a non-voter to a remote member, and wait until it runs as one."""

    def backup_support(self) -> BackupSupport:
        """Return the daemon's part of backup and restore."""

    def secret_names(self) -> tuple[str, ...]:
        """Return the names of the secrets that this node stores."""

    async def issue_token(self, options: TokenOptions) -> IssuedToken:
        """Create a join token."""

    def issue_credentials(self, user: str, valid_for: float) -> UserCredentials:
        """Issue a user certificate; it is valid once `SetUser` is committed."""
