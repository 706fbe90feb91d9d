"""JSON output types for load balancers, used by the API and `clusterctl lb`."""

from typing import Literal, NotRequired, TypeAlias, TypedDict

BalancerStateName: TypeAlias = Literal[
    "serving", "degraded", "down", "stopped", "unknown"
]
MemberHealth: TypeAlias = Literal["up", "down", "unchecked", "unknown"]


class TrafficDocument(TypedDict):
    """Open `sessions`, and counters since the proxy's last reload.

    `bytes_in` came from clients. `errors` are invalid requests for a listener, and
    failed connections and responses for a member.
    """

    sessions: int
    total_sessions: int
    requests: int
    bytes_in: int
    bytes_out: int
    errors: int
    responses_5xx: int


class PoolServerDocument(TypedDict):
    """A member with a fixed address, or one `node` of a member's `resource`.

    `mode` is set by the cluster: `ready`, `drain`, `standby` (not the writer) or `off`.
    `held` is true after `lb drain`. `health` has lasted `since` seconds. `disagree` has
    the nodes that see another health. `weight` is as configured.
    """

    name: str
    address: str
    resource: str | None
    node: str | None
    weight: int
    backup: bool
    mode: str
    held: bool
    health: MemberHealth
    reason: str
    since: int
    usable: bool
    traffic: TrafficDocument | None
    disagree: dict[str, MemberHealth]


class PoolDocument(TypedDict):
    """A pool; `used` is false if no listener or route refers to it.

    With `selects_role`, only the members in one role pass the health check.
    """

    name: str
    algorithm: str
    persistence: str
    used: bool
    members: list[PoolServerDocument]
    selects_role: NotRequired[bool]


def is_failing(pool: PoolDocument, member: PoolServerDocument) -> bool:
    """Tell whether a member fails a check that it should pass."""
    return member["health"] == "down" and not pool.get("selects_role")


class CertificateDocument(TypedDict):
    """A listener's certificate; `expires_wall` is null if no proxy has reported it."""

    secret: str
    expires_wall: float | None


class ListenerDocument(TypedDict):
    """A listener; `pools` are its default pool and those of its routes."""

    name: str
    port: int
    protocol: str
    pools: list[str]
    routes: int
    certificates: list[CertificateDocument]
    traffic: TrafficDocument | None


class ProxyDocument(TypedDict):
    """A running proxy; `version` is the configuration that it serves, 0 if unknown.

    `error` is why it is not up to date. `trouble` is why it sent no statistics.
    `old_workers` are those of earlier reloads that still have connections.
    """

    node: str
    version: int
    error: str
    trouble: str
    old_workers: int


class BalancerAddressDocument(TypedDict):
    """An address of a load balancer, and the node that holds it."""

    ip: str
    resource: str
    node: str | None


class BalancerProblemDocument(TypedDict):
    """A problem of a load balancer; the keys are those of a problem in `status`."""

    kind: str
    severity: Literal["error", "warning"]
    text: str
    cause: str
    next: str


class LoadBalancerSummary(TypedDict):
    """A declared load balancer, with health and traffic as node `seen_by` sees them.

    `version` is the configuration version that last changed it. `usable` counts the
    `members` that take new clients. With `last_known`, the answering node has no
    quorum, so modes and placement may be out of date. `api_name` is present if the
    Octavia API owns it, and is its name there. `problems` are those of `status` that
    its proxies do not see, such as an expired certificate or a closed port.
    """

    name: str
    state: BalancerStateName
    addresses: list[BalancerAddressDocument]
    holder: str | None
    seen_by: str | None
    version: int
    last_known: bool
    ports: list[int]
    members: int
    usable: int
    sessions: int
    proxies: list[ProxyDocument]
    api_name: NotRequired[str]
    problems: NotRequired[list[BalancerProblemDocument]]


class LoadBalancerDocument(LoadBalancerSummary):
    """A declared load balancer with its listeners, pools and members.

    `api_names` has the Octavia API's names of listeners, pools and `POOL/MEMBER`.
    """

    listeners: list[ListenerDocument]
    pools: list[PoolDocument]
    api_names: NotRequired[dict[str, str]]


def has_error(document: LoadBalancerSummary) -> bool:
    """Tell whether one of the `problems` of a load balancer is an error."""
    return any(each["severity"] == "error" for each in document.get("problems", ()))


class ProxyConfigurationAnswer(TypedDict):
    """The HAProxy configuration of a load balancer on a node, without local paths."""

    name: str
    node: str
    version: int
    text: str


class ExportAnswer(TypedDict):
    """A load balancer as YAML; its `owner` is `file` or `api`."""

    name: str
    owner: str
    text: str
