"""Node-local status that is not in the replicated state: leader, lease, peers."""

from dataclasses import dataclass

from clusterd.model.names import NodeName


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """A read-only snapshot of the node-local status.

    `heard_ages`: seconds since the last heartbeat of each other member. `leader_age`:
    seconds since this node last knew a leader; 0 while it knows one.
    """

    is_leader: bool
    is_raft_member: bool
    """This node is a Raft voter or learner."""
    leader: NodeName | None
    leader_age: float
    is_coordinator: bool
    settled: bool
    lease_valid: bool
    is_releasing: bool
    has_filter: bool
    heard_ages: dict[NodeName, float]
    term: int
