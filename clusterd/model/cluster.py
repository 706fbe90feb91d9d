"""`ClusterState`: the scheduler's input, a snapshot of config, status and members."""

from dataclasses import dataclass

from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member
from clusterd.model.status import Status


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
