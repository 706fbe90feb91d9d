"""The replicated timing of a cluster, and the rules for changing it while it runs.

Nodes apply a change at different times, so it has two phases. In the first, a node that
has applied it holds leases of the new length, but otherwise uses the `envelope` of the
old and new profiles. The second begins when every online member has confirmed the
first: it sends heartbeats often enough for the new loss timeout, and its older leases
end before its present one.

A longer lease needs no confirmation. An eviction is either later in the log, so the
coordinator knows the new profile, or earlier, so the node knows that its session ended.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from clusterd.model.membership import Member, MemberState
from clusterd.safety.timing import Timing


def envelope(timing: Timing, others: Iterable[Timing]) -> Timing:
    """Return the timing that is safe beside nodes with any of these profiles."""
    for each in others:
        timing = replace(
            timing,
            heartbeat=min(timing.heartbeat, each.heartbeat),
            loss=max(timing.loss, each.loss),
            lease=max(timing.lease, each.lease),
            drift=max(timing.drift, each.drift),
        )
    return timing


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterTiming:
    """The profile of a cluster, and the progress of its latest change."""

    profile: Timing
    previous: tuple[Timing, ...] = ()
    """Profiles that online members may still use; empty once the change is complete."""
    changed_at: int = 0
    """The log index of the latest change."""
    confirmed: tuple[int, ...] = ()
    """The Raft IDs of the members that have confirmed it."""
    former: Timing | None = None
    """The envelope for members that were lost when a change completed."""
    completed_at: int = 0
    """The log index at which a change last completed."""

    @property
    def in_force(self) -> Timing:
        """The timing for heartbeats, loss detection and takeover waits."""
        return envelope(self.profile, self.previous)

    def former_of(self, member: Member) -> tuple[Timing, ...]:
        """Return the earlier timing under which a lost member may hold a lease."""
        is_lost = member.state is MemberState.LOST
        if self.former and is_lost and member.evicted_at <= self.completed_at:
            return (self.former,)
        return ()
