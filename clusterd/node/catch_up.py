"""Tell whether this node's state is current after a time without a Raft leader.

A node hears the leader before it has the entries that it missed. Until it has applied
them, it would report an old state as the present one: after a reboot, one in which it
never failed. Raft's heartbeats do not say how far the leader's log goes; its lease
renewals do.
"""

from clusterd.membership.heartbeat import Saved


class CatchUp:
    """Compares the applied index with the end of the leader's log, once per term."""

    def __init__(self) -> None:
        self._term: int | None = None
        self._target = 0
        """The last index that the leader of that term first reported."""

    def restart(self) -> None:
        """Record that this node had no leader, and may have missed entries."""
        self._term = None

    def has_target(self, term: int) -> bool:
        """Tell whether the log position of this term's leader is known."""
        return term == self._term

    def set_target(self, term: int, leader: Saved | None) -> None:
        """Record the leader's log position; None if it does not report one."""
        self._term, self._target = term, leader.last_index if leader else 0

    def is_behind(self, applied: int) -> bool:
        """Tell whether this node has not been current since it started or returned."""
        return self._term is None or applied < self._target

    def is_done(self, term: int, applied: int) -> bool:
        """Tell whether a node that has applied this index is current."""
        return self.has_target(term) and applied >= self._target
