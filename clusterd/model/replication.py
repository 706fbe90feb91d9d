"""What the agent of a primary has recorded about its synchronous replicas."""

from dataclasses import dataclass

from clusterd.model.agent import REDIS
from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicationRecord:
    """Which servers of a clone have every acknowledged commit (log format 5).

    Each commit is on `primary`, and on at least `copies` of `synchronous` unless that
    is empty. The agent keeps this true; see docs/explanation/promotable-clones.md.
    """

    clone: ResourceName
    agent: str
    """The record ends when the clone gets another agent."""
    revision: int
    primary: NodeName
    synchronous: tuple[NodeName, ...] = ()
    copies: int = 1
    connected: tuple[NodeName, ...] = ()
    """The replicas that can acknowledge a commit now."""
    required: int = 1
    """Commits wait while fewer replicas than this are connected."""
    data: str = ""
    """Whatever else the agent must not forget."""
    outdated: tuple[NodeName, ...] = ()
    """The servers of which the above is no longer true, because their data has gone
    back or is to be replaced by a restore (log format 6)."""

    @property
    def replica_kind(self) -> str:
        """What messages call a member of `synchronous`.

        The agent `Redis` lists its asynchronous replicas there while they keep up.
        """
        return "current replica" if self.agent == str(REDIS) else "synchronous replica"
