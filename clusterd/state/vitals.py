"""How each node is doing beside the log: what `clusterctl cluster health` looks at."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class Vitals:
    """What one node says of itself. Sizes in bytes, `*_wall` in seconds since 1970.

    `links`: why each other member cannot be reached from there; empty: it can.
    `lost_sizes`: members that full packets do not reach, and the size of these.
    `missing_agents`, `missing_secrets`: configured, but not there.
    """

    node: NodeName
    version: str
    wall: float
    is_synchronised: bool | None = None
    """Something keeps the clock right; None: the kernel does not say."""
    disk_free: int = 0
    disk_size: int = 0
    certificate_ends_wall: float | None = None
    is_punctual: bool = True
    """The daemon has real-time priority."""
    has_filter: bool = True
    """Addresses can be taken away to the millisecond (nftables)."""
    links: Mapping[NodeName, str] = field(default_factory=dict)
    lost_sizes: Mapping[NodeName, int] = field(default_factory=dict)
    missing_agents: tuple[str, ...] = ()
    missing_secrets: tuple[str, ...] = ()
    enabled_units: Mapping[ResourceName, tuple[str, ...]] = field(default_factory=dict)
    """By exclusive resource, the enabled systemd units that would start it."""
    outdated: tuple[str, ...] = ()
    """Which of `guard` and `runner` are still processes of an earlier version."""


@dataclass(frozen=True, slots=True, kw_only=True)
class VitalsResponse:
    """A member's vitals as they came, or why none came.

    `ahead`: seconds its clock is before that of the asking node, give or take
    `doubt` (half of the time the answer took).
    """

    node: NodeName
    vitals: Vitals | None = None
    error: str = ""
    clock_offset: float = 0.0
    clock_uncertainty: float = 0.0
