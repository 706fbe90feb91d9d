"""Messages between the daemon and the HAProxy resource agent: desired state, results.

The daemon derives a `ProxySpec` from the replicated state. The agent's `sync` action
makes HAProxy match it and prints a `SyncResult`. Neither is stored in the log.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum

from clusterd.model.balancer_state import PoolFailure
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.names import NodeName


class ServerMode(Enum):
    """Whether a server may receive traffic; health checks apply in addition."""

    READY = "ready"
    DRAIN = "drain"
    """No new requests, even from persistent clients. Running ones may finish."""
    STANDBY = "standby"
    """Health-checked, but no traffic: not the writer of a `single` pool. Its
    connections are closed before the writer gets any."""
    OFF = "off"
    """No traffic, and its connections are closed: stopped, demoted or lost."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxyServer:
    """One HAProxy server: a pool member with a fixed address, or one node of it.

    `name` is `IP:PORT` or `NODE:PORT`, and is unique in the pool. `member` is the index
    in `Pool.members`.
    """

    pool: str
    name: str
    member: int
    address: str
    mode: ServerMode = ServerMode.READY


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxySpec:
    """Everything that the proxy of `balancer` on `node` is rendered from."""

    balancer: LoadBalancer
    node: NodeName
    servers: tuple[ProxyServer, ...] = ()
    peers: Mapping[NodeName, str] = field(default_factory=dict)
    """The IP address of each node that may run the proxy, including `node`."""
    peer_certificate: str = ""
    """The file with the key and self-signed certificate that all peers share."""
    secrets: str = ""
    """The directory of this node's secret files."""
    cookie_key: str = ""
    """`BalancerState.cookie_key`; if empty, it is derived from the peer certificate."""
    connection_cap: int = 0
    """The operator's limit, if it is below `balancer.connection_budget`, or 0."""
    paused: tuple[str, ...] = ()
    """The pools in a switchover. Their new connections wait, and those of a draining
    server are closed once they are quiet. That server's health checks continue."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SyncResult:
    """The state of one proxy after `sync`. Servers are named `POOL/NAME`."""

    error: str = ""
    """Why the configuration was not loaded. The previous one then keeps serving, and
    server modes are applied to it."""
    busy: Mapping[str, int] = field(default_factory=dict)
    """The open connections of draining servers, including those of old workers."""
    down: tuple[str, ...] = ()
    """The servers of `single` pools that fail their health check."""
    failures: Mapping[str, PoolFailure] = field(default_factory=dict)
    """The failed checks of the other pools, by pool; limited in size."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxyProblem:
    """One error found by the agent's `check` action.

    `path` leads to its cause inside the load balancer, by the keys of the YAML:
    `("pools", "api", "haproxy", "backend", "0")`. It is empty for the whole of it.
    """

    text: str
    path: tuple[str, ...] = ()
    occupied: tuple[str, int] | None = None
    """The IP address and port, if the error is that another program listens there."""
