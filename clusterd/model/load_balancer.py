"""Data types of the `load-balancers` configuration: listeners, routes, backend pools.

They are stored only from Raft log format 2 on.

Times are in seconds. A secret is named without its `secret:` prefix.
"""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import ResourceName
from clusterd.model.resource import Role


class ListenerProtocol(Enum):
    """Whether a listener balances HTTP requests or TCP connections."""

    HTTP = "http"
    TCP = "tcp"


class Algorithm(Enum):
    """How a pool chooses a member for a client without persistence."""

    ROUND_ROBIN = "round-robin"
    LEAST_CONNECTIONS = "least-connections"
    SOURCE = "source"
    SINGLE = "single"
    """All clients use one member, the writer, until it fails or stops."""


class Persistence(Enum):
    """How a returning client is sent to the same member."""

    NONE = "none"
    COOKIE = "cookie"
    APP_COOKIE = "app-cookie"
    SOURCE = "source"


class MatchField(Enum):
    """The part of an HTTP request that a route tests."""

    HOST = "host"
    PATH = "path"
    HEADER = "header"
    COOKIE = "cookie"


class MatchTest(Enum):
    """How a route compares a part of the request with its value."""

    EQUALS = "equals"
    STARTS_WITH = "starts-with"
    ENDS_WITH = "ends-with"
    CONTAINS = "contains"
    REGEX = "regex"


@dataclass(frozen=True, slots=True, kw_only=True)
class RawLines:
    """HAProxy configuration that is inserted unchanged.

    `bind` and `server` are options appended to each such line.
    """

    global_: tuple[str, ...] = ()
    frontend: tuple[str, ...] = ()
    backend: tuple[str, ...] = ()
    bind: tuple[str, ...] = ()
    server: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class HealthCheck:
    """A pool's health check: an HTTP request if `path` is set, else a TCP connect."""

    path: str = ""
    method: str = "GET"
    host: str = ""
    expect: str = "200-399"
    """Healthy status codes and ranges, separated by commas."""
    port: int = 0
    """0: the member's port."""
    interval: float = 2.0
    timeout: float = 2.0
    fall: int = 3
    rise: int = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolMember:
    """A fixed IP `address`, or the nodes on which `resource` runs."""

    port: int
    address: str = ""
    resource: ResourceName | None = None
    role: Role | None = None
    """Follow only the instances in this role."""
    node_attribute: str = ""
    """The node attribute that holds the IP address; empty: the node's first link."""
    weight: int = 1
    backup: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Pool:
    """The members that serve a listener or route; an HAProxy backend.

    A pool that is written inside a listener has the listener's name. `protocol` and
    `timeout` come from the listeners that use the pool.
    """

    name: str
    members: tuple[PoolMember, ...] = ()
    protocol: ListenerProtocol = ListenerProtocol.HTTP
    timeout: float = 60.0
    algorithm: Algorithm = Algorithm.ROUND_ROBIN
    persistence: Persistence = Persistence.NONE
    app_cookie: str = ""
    check: HealthCheck | None = HealthCheck()
    member_ca: str = ""
    """The secret with the CA that signs the members' certificates; empty: no TLS."""
    proxy_protocol: bool = False
    raw: RawLines = RawLines()


@dataclass(frozen=True, slots=True, kw_only=True)
class RouteMatch:
    """One condition of a route; `name` is that of the header or cookie."""

    field: MatchField
    test: MatchTest
    value: str
    name: str = ""
    invert: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Route:
    """If all conditions match: use `pool`, `redirect` to a URL, or `reject`."""

    matches: tuple[RouteMatch, ...]
    pool: str = ""
    redirect: str = ""
    reject: int = 0
    """The HTTP status of the rejection."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """One port on the load balancer's addresses; an HAProxy frontend."""

    name: str
    port: int
    protocol: ListenerProtocol = ListenerProtocol.HTTP
    pool: str = ""
    """The pool for requests that match no route; empty: they get status 503."""
    routes: tuple[Route, ...] = ()
    """The first one that matches applies."""
    tls: tuple[str, ...] = ()
    """Secrets with certificate chain and key. SNI selects; the first is the default."""
    allow: tuple[str, ...] = ()
    """The networks that may connect; empty: all."""
    max_connections: int = 0
    timeout: float = 60.0
    raw: RawLines = RawLines()


@dataclass(frozen=True, slots=True, kw_only=True)
class VirtualAddress:
    """An IP address, without prefix length, and the primitive that holds it."""

    ip: str
    resource: ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadBalancer:
    """One entry of `load-balancers`, with all references and defaults resolved."""

    name: ResourceName
    addresses: tuple[VirtualAddress, ...]
    listeners: tuple[Listener, ...] = ()
    pools: tuple[Pool, ...] = ()
    drain_timeout: float = 30.0
    """The longest that a planned stop of a member waits for its connections."""
    move_pause: float = 3.0
    """The longest that a planned stop of an address waits for running requests."""
    peers_port: int = 0
    """The port on which the proxies exchange stick tables; 0 if they have none."""
    raw: RawLines = RawLines()

    @property
    def secrets(self) -> set[str]:
        """The names of the secrets that its listeners and pools use."""
        names = {name for each in self.listeners for name in each.tls}
        return names | {each.member_ca for each in self.pools if each.member_ca}

    @property
    def has_raw_lines(self) -> bool:
        """Whether any scope has raw HAProxy configuration."""
        scopes = [self.raw, *(each.raw for each in self.listeners)]
        return any(e != RawLines() for e in (*scopes, *(e.raw for e in self.pools)))

    @property
    def proxy_clone(self) -> ResourceName:
        """The name of the clone that runs HAProxy."""
        return ResourceName(f"{self.name}-proxy")

    @property
    def proxy(self) -> ResourceName:
        """The name of the primitive inside `proxy_clone`."""
        return ResourceName(f"{self.name}-haproxy")


def listed_address_name(balancer: str, ip: str) -> ResourceName:
    """Return the name of an address in a list; it does not depend on the position."""
    return ResourceName(f"{balancer}-{ip.replace(':', '-')}")
