"""What only this node knows: beside the log, the present moment."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.model.attribute import AttributeChange
from clusterd.model.names import NodeName

REACHABLE_WITHIN = 1.0
"""Seconds since a member's last renewal within which its vote counts as reachable."""

REMOVED_HINT = (
    "to delete its local data (the cluster is not affected): clusterctl cluster leave"
)


def removed_text(node: NodeName) -> str:
    """Return the sentence with which a removed node reports its removal."""
    return f"this node ({node}) was removed from the cluster"


@dataclass(frozen=True, slots=True, kw_only=True)
class Link:
    """One way from this node to a peer. `state`: `up`, `down` or `flapping`.

    `rtt` in seconds, None before the first answer; `loss`: the part of the last
    heartbeats that was not answered in time.
    """

    peer: NodeName
    address: str
    state: str
    rtt: float | None = None
    loss: float = 0.0
    trouble: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalView:
    """One node's view of now. Ages in seconds, measured on its boot-time clock.

    `freshness`: since it last heard a leader that a majority acknowledges (0 on
    that leader itself); None: never. `heard`: since the last renewal of each
    other member; absent: never. `enforcement` names who takes resources away
    when the lease ends (`nft`, `kernel`, `guard`). `transition`: the plan being
    carried out, as far as this node knows; empty: none. `timing`: the cluster's
    profile, by its name in `safety.timing`.
    """

    node: NodeName
    has_quorum: bool
    freshness: float | None = None
    heartbeat_ages: Mapping[NodeName, float] = field(default_factory=dict)
    voters: frozenset[NodeName] = frozenset()
    lease_valid: bool = False
    is_releasing: bool = False
    """The lease has ended, and the exclusive resources are still being stopped."""
    unreleased: tuple[str, ...] = ()
    """Resources that the guard failed to end after the lease."""
    enforcement: str = ""
    transition: str = ""
    version: str = ""
    timing: str = ""
    reachable_within: float = REACHABLE_WITHIN
    links: tuple[Link, ...] = ()
    dampened: tuple[AttributeChange, ...] = ()
    """Attributes that this node was told and holds back until they rest."""
    removal: str = ""
    """How this node knows that it was removed from the cluster; empty for a member."""

    def reaches(self, node: NodeName) -> bool:
        """Tell whether `node` is this one or was heard lately."""
        return (
            node == self.node
            or self.heartbeat_ages.get(node, self.reachable_within)
            < self.reachable_within
        )

    def reachable_voters(self) -> tuple[NodeName, ...]:
        """Return the voters this node can count on now, sorted."""
        return tuple(sorted(each for each in self.voters if self.reaches(each)))

    @property
    def has_majority(self) -> bool:
        """Tell whether a majority is there, if only to elect a coordinator first."""
        if self.removal:
            return False
        return self.has_quorum or 2 * len(self.reachable_voters()) > len(self.voters)
