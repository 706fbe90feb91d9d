"""`ClusterState`: the scheduler's input, a snapshot of config, status and members."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Status


@dataclass(frozen=True, slots=True, kw_only=True)
class Scope:
    """How a state that omits remote members relates to the whole cluster.

    See `policy.remotes`.
    """

    observed: frozenset[NodeName] = frozenset()
    """The nodes that are only context: another plan has their actions."""
    is_batch: bool = False
    """The plan is for some remote members; all other nodes are observed."""
    omitted: int = 0
    """The number of omitted members."""
    omitted_outdated: Mapping[ResourceName, int] = field(default_factory=dict)
    """The number of them that are known to wait for the rollout of each clone."""
    omitted_hosts: Mapping[ResourceName, int] = field(default_factory=dict)
    """The number of them that may run each clone."""
    represented: Mapping[NodeName, int] = field(default_factory=dict)
    """The number of them that are in the same condition as this member."""
    deferred: frozenset[tuple[NodeName, ResourceName]] = frozenset()
    """The timed-out instances whose restart waits; see `clone_timeouts`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterState:
    """Configuration, status and membership at one log index.

    `now_wall` is the coordinator's wall clock in seconds. It affects only date-based
    settings, such as the expiry of failures and holds, and never safety.
    """

    index: int
    configuration: Configuration
    version: int
    """The configuration version; 0 before the first configuration."""
    members: tuple[Member, ...]
    status: Status
    has_quorum: bool
    now_wall: float
    can_lose_one: bool = True
    """The cluster keeps quorum if one more online member is lost."""
    log_format: int = 0
    """The log format version; 0 if the daemon is too old to say."""
    scope: Scope | None = None
    """None if the state has all members."""
