"""The tie-breaker of two nodes: its rounds, and what each node reports about them.

A round can be claimed by one node, once. See docs/decisions/node-tiebreaker.md.
"""

from dataclasses import dataclass

DEFAULT_AGENT = "clusterd:Tiebreaker"


@dataclass(frozen=True, slots=True, kw_only=True)
class TiebreakerRound:
    """A round that the coordinator has created in the storage (log format 4)."""

    token: str
    agent: str
    location: str
    voters: tuple[int, ...]
    """The Raft IDs of the members that had a vote then, sorted."""
    is_armed: bool = False
    """Both nodes have tested it. The one that claims it may take over by time."""
    cluster_id: str = ""
    """Empty if the round is stored under the cluster's name (before format 5)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TiebreakerReport:
    """What a node has found out about a round; sent with its heartbeats."""

    token: str = ""
    """Empty while the coordinator tries to create one."""
    has_won_test: bool | None = None
    """The result of its claim of the test ballot; None until there is one."""
    is_used_up: bool = False
    """The round has been claimed, or the node that created it no longer finds it."""
    fault: str = ""
    """Why the latest call of the agent has failed."""
