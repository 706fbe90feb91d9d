"""Enums of the scheduler: roles, resource and node kinds, and policy options."""

from enum import Enum, IntEnum


class Role(IntEnum):
    """A resource role. The order matters: `>=` means "at least"."""

    UNKNOWN = 0
    STOPPED = 1
    STARTED = 2
    UNPROMOTED = 3
    PROMOTED = 4


class Kind(IntEnum):
    """The kind of a resource (OVR-10), in the sort order of PLC-44a."""

    PRIMITIVE = 1
    GROUP = 2
    CLONE = 3
    BUNDLE = 4


class NodeKind(Enum):
    """The kind of a node; the value is its `#kind` attribute."""

    CLUSTER = "cluster"
    REMOTE = "remote"
    """A remote, guest or bundle node, reached through a connection resource."""


class ProbeMode(IntEnum):
    """`resource-discovery` (PLC-17)."""

    ALWAYS = 0
    NEVER = 1
    EXCLUSIVE = 2


class Requires(IntEnum):
    """The `requires` meta-attribute (INP-50). Each level includes the lower ones."""

    NOTHING = 0
    QUORUM = 1
    FENCING = 2
    UNFENCING = 3


class MultipleActive(Enum):
    """`multiple-active`."""

    STOP_START = "stop_start"
    STOP_ONLY = "stop_only"
    BLOCK = "block"
    STOP_UNEXPECTED = "stop_unexpected"


class QuorumPolicy(Enum):
    """`no-quorum-policy` (FENCE is also written `suicide`)."""

    STOP = "stop"
    FREEZE = "freeze"
    IGNORE = "ignore"
    DEMOTE = "demote"
    FENCE = "fence"
