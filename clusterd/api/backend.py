"""What the service needs of the daemon: one small protocol and its values."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from clusterd.config.loader import Loaded
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.traits import AgentTraits
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.cluster import ClusterState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.transition import Transition
from clusterd.state.balancers import Balancer
from clusterd.state.command import Command
from clusterd.state.local_view import LocalView
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply
from clusterd.state.usage import Usage
from clusterd.state.vitals import VitalsResponse


@dataclass(frozen=True, slots=True, kw_only=True)
class BootstrapOptions:
    """What `cluster init` asks for. `address` is `host:port`, empty: choose."""

    node: NodeName | None
    cluster: str
    address: str
    timing: str
    author: str


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinOptions:
    """What `cluster join` asks for. `node` None: the host's name."""

    token: str
    node: NodeName | None
    address: str
    author: str
    is_witness: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterMembership:
    """This node now belongs to a cluster; `fingerprint` is that of its CA."""

    cluster: str
    node: NodeName
    fingerprint: str
    members: tuple[NodeName, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class IssuedToken:
    """A token as text, shown once, and when (wall) it expires."""

    text: str
    expires_wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class UserCredentials:
    """What a user needs to come in from elsewhere.

    `pem` is a certificate, its key and the authority; `fingerprint` the SHA-256 of
    the certificate; `doors` where the members listen, as (node, `host:port`).
    """

    pem: str
    fingerprint: str
    endpoints: tuple[tuple[str, str], ...]


class Backend(Protocol):
    """The daemon as the service sees it.

    Coroutines may take long: the service bounds them. To refuse, raise
    `api.faults.RequestRefused`. Cancelling `propose` does not take back what
    was proposed.
    """

    def state(self) -> Replicated:
        """Return the newest state this node has applied."""
        ...

    def live(self) -> LocalView:
        """Return what this node knows beside the log, as of now."""
        ...

    def now_wall(self) -> float:
        """Return the wall clock in seconds since 1970."""
        ...

    async def changed(self, since: int) -> None:
        """Return as soon as `state().index` is greater than `since`."""
        ...

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Commit the command and return what applying it here answered.

        With the id of a request that was applied before: what that was answered.
        """
        ...

    async def plan(self, state: ClusterState) -> Transition:
        """Plan this state, real or imagined, without carrying anything out."""
        ...

    async def load_configuration(self, text: str, file: str) -> Loaded:
        """Read a configuration with the metadata of the agents of this node."""
        ...

    async def agents(self) -> tuple[AgentMetadata, ...]:
        """Return the metadata of the agents installed on this node."""
        ...

    async def metrics(self) -> bytes:
        """Return the metrics in the text format of Prometheus."""
        ...

    async def collect_vitals(self) -> tuple[VitalsResponse, ...]:
        """Ask every member how it is doing; this node comes first."""
        ...

    async def usage(self) -> tuple[Usage, ...]:
        """Return what resources use on every node that answers."""
        ...

    async def facts(self) -> dict[str, dict[str, str]]:
        """Return what each machine says of itself: texts by node and name of a file."""
        ...

    async def balancers(
        self, resources: tuple[ResourceName, ...], server: str = "", state: str = ""
    ) -> tuple[Balancer, ...]:
        """Return what the load balancers among these resources say, on every node.

        With `server` (`backend/name`) they are told to give it a `state` instead:
        `ready`, `drain` or `maint`.
        """
        ...

    def resolved_hosts(self) -> Mapping[str, frozenset[str]]:
        """Return the IP addresses of the host names in members' addresses."""
        ...

    def fence_traits(self) -> Mapping[AgentName, AgentTraits]:
        """Return what the configured fence agents can do, as far as they told."""
        ...

    async def call_fence_agent(self, call: CallAgent) -> Answer:
        """Call a fence agent on the node that `call` names."""
        ...

    async def cluster_init(self, founding: BootstrapOptions) -> ClusterMembership:
        """Found a cluster with this node as its first member."""
        ...

    async def cluster_join(self, joining: JoinOptions) -> ClusterMembership:
        """Join the cluster that issued the token."""
        ...

    async def cluster_recover(self, author: str) -> Reply:
        """Go on without all other members, which are gone for good.

        Refused while a majority is there.
        """
        ...

    async def cluster_destroy(self, author: str) -> tuple[NodeName, ...]:
        """Destroy the cluster; return the members that did not confirm.

        Raises RequestRefused.
        """
        ...

    async def cluster_leave(self, author: str, *, is_alone: bool) -> Reply:
        """Release everything, leave the voters, and forget the cluster.

        `is_alone`: no majority is left that could be asked.
        """
        ...

    async def transfer_leadership(self, node: NodeName) -> None:
        """Ask a member to coordinate. It may come to nothing: the log tells."""
        ...

    async def kill_agent(self, node: NodeName, operation: str) -> None:
        """Kill the agent that carries out an operation there. The log tells more."""
        ...

    async def set_secret(self, name: str, value: str | None) -> tuple[NodeName, ...]:
        """Have every member keep a secret, None: forget it; return whom it missed."""
        ...

    async def rotate_ca(self) -> str:
        """Give the cluster a new authority; return its fingerprint.

        All members must answer.
        """
        ...

    async def issue_token(self, valid_for: float, author: str) -> IssuedToken:
        """Make a token that admits one machine within `valid_for` seconds."""
        ...

    def issue_credentials(self, user: str, valid_for: float) -> UserCredentials:
        """Make a certificate for a user; only the log makes it worth anything."""
        ...
