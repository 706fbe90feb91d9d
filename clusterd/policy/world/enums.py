"""Roles and small closed sets of the specification."""

from enum import Enum, IntEnum


class Role(IntEnum):
    """Roles in the specification's order (HIS): comparisons mean "at least"."""

    UNKNOWN = 0
    STOPPED = 1
    STARTED = 2
    UNPROMOTED = 3
    PROMOTED = 4


class Kind(IntEnum):
    """What a resource is (OVR-10); the order is that of PLC-44a."""

    PRIMITIVE = 1
    GROUP = 2
    CLONE = 3
    BUNDLE = 4


class NodeKind(Enum):
    """What a node is: `#kind` is its value."""

    CLUSTER = "cluster"
    REMOTE = "remote"
    """A node whose pacemaker_remote connection is a resource: remote, guest or bundle
    node."""


class ProbeMode(IntEnum):
    """`resource-discovery` (PLC-17)."""

    ALWAYS = 0
    NEVER = 1
    EXCLUSIVE = 2


class Requires(IntEnum):
    """What a start needs (INP-50). UNFENCING includes FENCING (`needs_fencing`)."""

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
