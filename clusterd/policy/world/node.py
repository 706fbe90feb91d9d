"""The scheduler's view of a cluster, remote or guest node.

Scheduler rules: OVR-20.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.policy.world.enums import NodeKind, ProbeMode

if TYPE_CHECKING:
    from clusterd.policy.world.resource import Resource


@dataclass(slots=True, eq=False, repr=False)
class Node:
    """A node. Compared and hashed by identity, because it keys the score tables."""

    id: str
    name: str
    kind: NodeKind
    score: int
    """The node's own score, which applies to all resources (PLC-5, INP-37)."""
    probe_mode: ProbeMode = ProbeMode.ALWAYS
    """The default probe mode; NEVER for bundle nodes (PLC-6)."""
    online: bool = False
    unclean: bool = False
    pending: bool = False
    standby: bool = False
    standby_onfail: bool = False
    """In standby because of on-fail=standby (HIS-68); `standby` is set, too."""
    shutdown: bool = False
    """Shutting down."""
    maintenance: bool = False
    seen: bool = False
    expected_up: bool = False
    needs_reset: bool = False
    remote_fenced: bool = False
    """The `node_fenced` attribute of a remote node's state."""
    remote_maintenance: bool = False
    """The recorded `node_in_maintenance` attribute (HIS-114)."""
    probes_allowed: bool = True
    """False if `resource-discovery-enabled` is false (HIS-113)."""
    unpacked: bool = False
    """Whether its history has been read (HIS-2)."""
    is_dc: bool = False
    lost_membership: bool = False
    """It left unexpectedly, so `priority-fencing-delay` applies (ACT-88)."""
    attributes: dict[str, str] = field(default_factory=dict)
    """Permanent, transient and built-in node attributes (INP-23)."""
    utilization: dict[str, int] = field(default_factory=dict)
    free: dict[str, int] = field(default_factory=dict)
    """Capacity left (PLC-141)."""
    assigned_count: int = 0
    """Primitives assigned in this run (PLC-35)."""
    priority: int = 0
    """The sum of the priorities of its active resources (HIS-75)."""
    connection: "Resource | None" = None
    """The connection resource of a remote, guest or bundle node."""
    running: "list[Resource]" = field(default_factory=list)
    """Primitives active here (HIS-75)."""
    digests: dict[tuple[str, str, int], object] = field(default_factory=dict)
    """Cache of digest comparisons (HIS-105)."""
    fenced_reason: str = ""
    """Why it became unclean."""

    @property
    def is_remote(self) -> bool:
        """Whether it is a remote, guest or bundle node."""
        return self.kind is NodeKind.REMOTE

    @property
    def is_guest(self) -> bool:
        """Whether it is a guest or bundle node: its connection has a launcher."""
        return self.connection is not None and self.connection.launcher is not None

    @property
    def is_bundle_node(self) -> bool:
        """Whether it is the node of a bundle replica."""
        return (
            self.is_guest
            and self.connection is not None
            and self.connection.bundle is not None
        )

    @property
    def is_plain_remote(self) -> bool:
        """Whether it is a remote node but not a guest or bundle node."""
        return (
            self.is_remote
            and self.connection is not None
            and self.connection.launcher is None
        )

    @property
    def avail(self) -> bool:
        """Whether the node is available to run resources (PLC-10)."""
        return self.online and not (
            self.shutdown or self.unclean or self.standby or self.maintenance
        )

    def __repr__(self) -> str:
        return f"<Node {self.name}>"
