"""The shapes of what a node tells its users: the read models, as JSON sees them.

The contract is `api/README.md`. Light on purpose (types only), because
`clusterctl status` imports it. Times named `wall` are seconds since 1970,
ages and durations are seconds.
"""

from typing import Literal, NotRequired, TypedDict

Health = Literal["OK", "DEGRADED", "FAILED", "UNKNOWN"]
NodeStateName = Literal[
    "online", "lost", "offline", "pending", "standby", "maintenance", "witness"
]
ResourceStateName = Literal[
    "started",
    "stopped",
    "starting",
    "stopping",
    "failed",
    "blocked",
    "partial",
    "unmanaged",
]
ResourceKindName = Literal["primitive", "group", "clone", "bundle"]
RoleName = Literal["", "promoted", "unpromoted"]
"""Empty for what cannot be promoted, and for what does not run."""
ReleaseName = Literal["kernel", "process", "stop", "node", "fence", "none"]
ProtectionBasis = Literal[
    "explicit", "declared", "evidence", "pending", "assumed", "maintenance", "unleased"
]
Severity = Literal["error", "warning"]


class FreshnessDocument(TypedDict):
    """How old the answer may be.

    `age` is None when this node never heard a leader.
    """

    age: float | None
    source: Literal["replica"]


class QuorumDocument(TypedDict):
    """Votes this node can count now."""

    has: bool
    votes: int
    expected: int
    reachable: list[str]


class ConfigDocument(TypedDict):
    """The configuration in force; version 0 before the first one."""

    version: int
    author: str
    message: str
    wall: float | None


class LeaseDocument(TypedDict):
    """This node's right to run, and who takes resources away when it ends."""

    valid: bool
    enforcement: str


class NodeDocument(TypedDict):
    """One member. `lease` is known for the answering node only."""

    name: str
    state: NodeStateName
    member_state: str
    address: str
    reason: str
    since_wall: float
    resources: int
    heard_age: float | None
    coordinator: bool
    voter: bool
    version: str
    lease: LeaseDocument | None


class HoldDocument(TypedDict):
    """Something an operator asked for that lasts; `undo` ends it."""

    kind: str
    node: str | None
    resource: str | None
    author: str
    message: str
    since_wall: float
    until_wall: float | None
    until_reboot: bool
    undo: str


class ResourceDocument(TypedDict):
    """One resource: a primitive, a group with its members, a clone with its copies.

    `usage` only from `resource show`. `shared_name`: what agents call a copy that has a
    name of its own, as they call its siblings.
    """

    name: str
    kind: ResourceKindName
    agent: str
    state: ResourceStateName
    role: RoleName
    nodes: list[str]
    expected: int
    running: int
    address: str | None
    since_wall: float | None
    note: str
    release: ReleaseName
    members: list["ResourceDocument"]
    shared_name: NotRequired[str]
    usage: NotRequired[list["UsageDocument"]]


class ProtectionDocument(TypedDict):
    """How an exclusive resource is kept from running twice.

    `node` is None if it runs nowhere. `basis` is where the class `release` comes from.
    `wait`: seconds from the node's last acknowledged heartbeat until the resource may
    start elsewhere without fencing; None: it may not. `waits_for`: the resource that
    causes this wait, by an order or a longer stop timeout; empty: the resource itself.
    """

    resource: str
    node: str | None
    release: str
    basis: ProtectionBasis
    mechanism: str
    evidence: str
    wait: float | None
    waits_for: str
    has_fencing: bool
    advice: str


class UsageDocument(TypedDict):
    """What the processes of a resource use on a node; see `state.usage.Usage`."""

    node: str
    instance: str
    pids: list[int]
    cpu: float
    memory: int


class ServerDocument(TypedDict):
    """A line of HAProxy's statistics; see `state.balancers.Server`."""

    proxy: str
    name: str
    status: str
    sessions: int
    since: float
    reason: str


class BalancerDocument(TypedDict):
    """A load balancer on a node; `trouble`: why it did not answer."""

    node: str
    resource: str
    servers: list[ServerDocument]
    trouble: str


class ProblemDocument(TypedDict):
    """Something that is not as it should be; `next` is what to type."""

    severity: Severity
    what: str
    text: str
    cause: str
    since_wall: float | None
    next: str


class OperationDocument(TypedDict):
    """An operation that a node was told to do and has not answered.

    `timeout` in seconds; `since_wall` is None when nothing tells when it was
    decided, as for a probe.
    """

    id: str
    resource: str
    node: str
    operation: str
    timeout: float
    transition: str
    since_wall: float | None


class FailureDocument(TypedDict):
    """A failed operation that is still remembered."""

    resource: str
    node: str
    operation: str
    code: int
    reason: str
    at_wall: float
    count: int


class StatusDocument(TypedDict):
    """The answer to "is everything fine?". `timing`: the profile of the cluster."""

    cluster: str
    node: str
    now_wall: float
    freshness: FreshnessDocument
    health: Health
    quorum: QuorumDocument
    coordinator: str | None
    timing: str
    term: int
    index: int
    activity: Literal["stable", "recovering"]
    stable_since_wall: float | None
    config: ConfigDocument
    nodes: list[NodeDocument]
    holds: list[HoldDocument]
    resources: list[ResourceDocument]
    problems: list[ProblemDocument]
    failures: list[FailureDocument]
    operations: list[OperationDocument]
    protection: NotRequired[list[ProtectionDocument]]


Verdict = Literal["ok", "warning", "error"]


class HealthCheckDocument(TypedDict):
    """One finding of a health check; `next` is what to do about it."""

    check: str
    verdict: Verdict
    text: str
    next: str


class HealthDocument(TypedDict):
    """Whether the nodes are fit to keep anything available."""

    cluster: str
    node: str
    examined: list[str]
    checks: list[HealthCheckDocument]


class HistoryDocument(TypedDict):
    """One thing that happened; see `model.history.HistoryEntry`."""

    index: int
    at_wall: float
    kind: str
    text: str
    node: str
    resource: str
    author: str
    cause: str
    transition: str
    duration: float


class IncidentDocument(TypedDict):
    """Things that happened because of each other, from their cause to their end.

    `id` is the index of the first entry: the same on every node. `seconds` from
    the cause to the last entry. `what` and `why` are those of the cause.
    """

    id: int
    at_wall: float
    seconds: float
    what: str
    why: str
    author: str
    failures: int
    transitions: list[str]
    entries: list[HistoryDocument]


class AttributeDocument(TypedDict):
    """One attribute of a node; of the cluster if `node` is empty.

    `value` None: it was deleted. `pending`: held back until it has rested.
    """

    node: str
    name: str
    kind: str
    value: str | None
    author: str
    since_wall: float | None
    pending: bool
