"""The cluster configuration: properties, nodes, resources and constraints."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property

from clusterd.model.api_balancer import BalancerApiSettings
from clusterd.model.constraint import Constraint
from clusterd.model.fencing import FenceAction
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Meta,
    Primitive,
    Resource,
    Role,
    Ruled,
    names_within,
    primitives_of,
)


class NoQuorumPolicy(Enum):
    """What a partition without quorum does with its resources."""

    STOP = "stop"
    FREEZE = "freeze"
    IGNORE = "ignore"
    DEMOTE = "demote"
    FENCE = "fence"


class PlacementStrategy(Enum):
    """How utilization affects placement (Pacemaker's `placement-strategy`)."""

    DEFAULT = "default"
    UTILIZATION = "utilization"
    MINIMAL = "minimal"
    BALANCED = "balanced"


class HealthStrategy(Enum):
    """How the `#health-*` node attributes affect placement."""

    NONE = "none"
    MIGRATE_ON_RED = "migrate-on-red"
    ONLY_GREEN = "only-green"
    PROGRESSIVE = "progressive"
    CUSTOM = "custom"


class NodeKind(Enum):
    """Whether a node is a full cluster member or a remote node."""

    MEMBER = "member"
    REMOTE = "remote"


@dataclass(frozen=True, slots=True, kw_only=True)
class Properties:
    """Cluster options. Times are in seconds; the defaults are Pacemaker's."""

    no_quorum_policy: NoQuorumPolicy = NoQuorumPolicy.STOP
    symmetric: bool = True
    maintenance: bool = False
    start_failure_is_fatal: bool = True
    stop_all: bool = False
    batch_limit: int = 0
    """Actions in flight in the whole cluster; 0 is no limit."""
    node_action_limit: int = 0
    """Actions in flight per node; 0 means the default of 200."""
    recheck_interval: float = 900.0
    fencing: bool | None = None
    """Whether a lost node must be fenced; None (unset) means yes."""
    fencing_action: str | None = None
    fencing_timeout: float | None = None
    watchdog: bool | None = None
    concurrent_fencing: bool | None = None
    startup_fencing: bool | None = None
    fence_remote_without_quorum: bool | None = None
    priority_fencing_delay: float | None = None
    node_pending_timeout: float | None = None
    placement_strategy: PlacementStrategy | None = None
    health_strategy: HealthStrategy | None = None
    health_red: int | None = None
    health_yellow: int | None = None
    health_green: int | None = None
    health_base: int | None = None
    shutdown_lock: bool | None = None
    shutdown_lock_limit: float | None = None
    stop_removed: bool | None = None
    """Stop resources that are no longer configured; None means yes."""
    cancel_removed: bool | None = None
    startup_probes: bool | None = None
    advice: bool = True
    """Fill in unset operation timeouts and intervals from the agent's metadata."""
    tolerant: bool = False
    """Accept constraint loops, contradictions and dangling references."""
    extra: Mapping[str, str] = field(default_factory=dict)
    """Options without a field of their own, by Pacemaker name."""
    rules: tuple[Ruled, ...] = ()
    failure_retry: bool | None = None
    """See `backoff.retries_enabled` (log format 2)."""
    trust_vm_watchdog: bool | None = None
    """See `held_resources.trusted_watchdog` (log format 3)."""
    tiebreaker: str | None = None
    tiebreaker_agent: str | None = None
    """With `tiebreaker`, see `model.tiebreaker` (log format 4)."""
    self_reset: bool | None = None
    """See `held_resources.is_self_reset_on` (log format 5)."""

    @property
    def default_fence_action(self) -> FenceAction:
        """The configured fencing action: off, or by default reboot."""
        is_off = self.fencing_action == FenceAction.OFF.value
        return FenceAction.OFF if is_off else FenceAction.REBOOT


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSettings:
    """The configuration of one node. Membership is stored separately."""

    name: NodeName
    attributes: Mapping[str, str] = field(default_factory=dict)
    standby: bool = False
    maintenance: bool = False
    kind: NodeKind = NodeKind.MEMBER
    number: str = ""
    """The node's CIB id, if it differs from the name."""
    score: int | None = None
    """Added to every resource's score for this node."""
    utilization: Mapping[str, str] = field(default_factory=dict)
    """The node's capacity."""
    rules: tuple[Ruled, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationDefaults:
    """Default options for all operations, by Pacemaker name (`op_defaults`)."""

    meta: Mapping[str, str] = field(default_factory=dict)
    rules: tuple[Ruled, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class FencingLevel:
    """A fencing topology level: devices that must all succeed.

    If a level fails, the next one is tried. It applies to `node`, to nodes matching
    `pattern`, or to nodes whose `attribute` equals `value`.
    """

    level: int
    devices: tuple[ResourceName, ...]
    node: NodeName | None = None
    pattern: str | None = None
    attribute: str | None = None
    value: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Tag:
    """One name for several resources or nodes."""

    name: str
    members: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class Configuration:
    """The complete configuration. Resource names are unique across all kinds."""

    cluster_name: str = "cluster"
    properties: Properties = Properties()
    nodes: tuple[NodeSettings, ...] = ()
    resource_defaults: Meta = Meta()
    resource_default_rules: tuple[Ruled, ...] = ()
    operation_defaults: OperationDefaults = OperationDefaults()
    resources: tuple[Resource, ...] = ()
    constraints: tuple[Constraint, ...] = ()
    tags: tuple[Tag, ...] = ()
    fencing_levels: tuple[FencingLevel, ...] = ()
    load_balancers: tuple[LoadBalancer, ...] = ()
    """Their addresses, proxies and constraints are among the above (log format 2)."""
    balancer_api: BalancerApiSettings | None = None
    """None if empty, because the planner of 0.1.0 lacks the class (log format 2)."""

    @property
    def api_settings(self) -> BalancerApiSettings:
        """The addresses and secrets that the Octavia API may use."""
        return self.balancer_api or BalancerApiSettings()

    @property
    def has_fencing(self) -> bool:
        """Tell whether fencing is enabled and a usable device is configured."""
        return self.properties.fencing is not False and any(self.fence_devices())

    def fence_devices(self) -> Iterator[Primitive]:
        """Yield the enabled devices whose success proves that a node is fenced."""
        return iter(self._usable_devices)

    @cached_property
    def _usable_devices(self) -> tuple[Primitive, ...]:
        from clusterd.model import fence_checks  # noqa: PLC0415  # It imports this.

        return tuple(
            each
            for each in self.enabled_devices()
            if not fence_checks.is_auxiliary(each)
            and fence_checks.own_fault(self, each) is None
        )

    def enabled_devices(self) -> Iterator[Primitive]:
        """Yield the fence devices whose target role is not Stopped."""
        return (e for e in self.devices if e.meta.target_role is not Role.STOPPED)

    @cached_property
    def devices(self) -> tuple[Primitive, ...]:
        """All fence devices, including disabled ones."""
        return tuple(each for each in self.primitives() if each.agent.is_fence)

    def resource(self, name: ResourceName) -> Resource | None:
        """Return the top-level resource of that name, or None."""
        return next((each for each in self.resources if each.name == name), None)

    def primitives(self) -> Iterator[Primitive]:
        """Yield every primitive, also those inside groups and clones."""
        for each in self.resources:
            yield from primitives_of(each)

    def primitive(self, name: ResourceName) -> Primitive | None:
        """Return the primitive of that name, also inside a group or clone, or None."""
        top = self.top_of(name)
        parts = () if top is None else primitives_of(top)
        return next((each for each in parts if each.name == name), None)

    def members_of(self, name: str) -> tuple[ResourceName, ...]:
        """Return the members of a tag; any other name stands for itself."""
        tagged = (each.members for each in self.tags if each.name == name)
        return tuple(map(ResourceName, next(tagged, (name,))))

    def top_of(self, name: ResourceName) -> Resource | None:
        """Return the top-level resource that is or contains `name`, or None."""
        return self._tops.get(name)

    @cached_property
    def _tops(self) -> Mapping[ResourceName, Resource]:
        """Index for `top_of`, which is called for every resource on every change."""
        return {name: each for each in self.resources for name in names_within(each)}
