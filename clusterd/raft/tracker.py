"""Track the Raft configuration, each peer's progress and the election votes."""

from collections.abc import Mapping
from dataclasses import dataclass

from clusterd.raft import quorum
from clusterd.raft.conf_change import ConfChange
from clusterd.raft.entry import ConfState
from clusterd.raft.progress import Inflights, Progress
from clusterd.raft.quorum import VoteResult
from clusterd.raft.reconfiguration import (
    ProgressFactory,
    TrackerConfig,
    change,
    restore,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class InflightLimits:
    """Per-peer limits on unacknowledged appends; `size_bytes` 0 is unlimited."""

    count: int
    size_bytes: int = 0


class ProgressTracker:
    """The current configuration, its progress records and the votes received."""

    def __init__(
        self, window: InflightLimits, conf_state: ConfState, last_index: int
    ) -> None:
        self._window = window
        self._votes: dict[int, bool] = {}
        self._config = restore(conf_state, self._progress_factory(last_index))

    @property
    def conf_state(self) -> ConfState:
        """The current voters and learners."""
        return self._config.conf_state

    @property
    def is_joint(self) -> bool:
        """Whether this is a joint configuration."""
        return bool(self.conf_state.voters_outgoing)

    def voters(self) -> list[int]:
        """Return the incoming and outgoing voters, sorted."""
        state = self.conf_state
        return sorted({*state.voters, *state.voters_outgoing})

    def members(self) -> list[int]:
        """Return all voters and learners, sorted; messages are sent in this order."""
        return sorted(self._config.progress)

    def get(self, node: int) -> Progress | None:
        """Return a member's progress, or None for a non-member."""
        return self._config.progress.get(node)

    def restore(self, conf_state: ConfState, last_index: int) -> None:
        """Replace the configuration with that of a snapshot."""
        self._config = restore(conf_state, self._progress_factory(last_index))

    def change(self, wanted: ConfChange, last_index: int) -> None:
        """Apply a configuration change.

        Raises InvalidConfChangeError without changing anything.
        """
        self._config = change(self._config, wanted, self._progress_factory(last_index))

    def reset(self, own_id: int, last_index: int) -> None:
        """Reset all progress and votes after a change of term or role."""
        self._votes.clear()
        self._config = TrackerConfig(
            conf_state=self.conf_state,
            progress={
                node: Progress(
                    match=last_index if node == own_id else 0,
                    next=last_index + 1,
                    inflights=self._inflights(),
                    is_learner=progress.is_learner,
                )
                for node, progress in self._config.progress.items()
            },
        )

    def reset_votes(self) -> None:
        """Discard the recorded votes."""
        self._votes.clear()

    def count_vote(self, node: int, *, granted: bool) -> VoteResult:
        """Record a node's first vote and return the election result so far."""
        self._votes.setdefault(node, granted)
        return self.vote_result(self._votes)

    def vote_result(self, votes: Mapping[int, bool]) -> VoteResult:
        """Return the result of these votes among the current voters."""
        state = self.conf_state
        return quorum.joint_vote(state.voters, state.voters_outgoing, votes)

    def committed(self) -> int:
        """Return the highest index replicated on a quorum."""
        state = self.conf_state
        acked = {node: peer.match for node, peer in self._config.progress.items()}
        return quorum.joint_committed(state.voters, state.voters_outgoing, acked)

    def is_quorum_active(self) -> bool:
        """Return whether a quorum was active since the last `reset_activity`."""
        heard = {
            node: peer.recent_active for node, peer in self._config.progress.items()
        }
        return self.vote_result(heard) is VoteResult.WON

    def reset_activity(self, own_id: int) -> None:
        """Mark all other members as inactive until they respond again."""
        for node, progress in self._config.progress.items():
            if node != own_id:
                progress.was_active = progress.recent_active
                progress.recent_active = False

    def _inflights(self) -> Inflights:
        return Inflights(self._window.count, self._window.size_bytes)

    def _progress_factory(self, last_index: int) -> ProgressFactory:
        def make(is_learner: bool) -> Progress:  # noqa: FBT001  # A callback.
            return Progress(
                # The first probe goes to the end of our log.
                next=max(last_index, 1),
                inflights=self._inflights(),
                is_learner=is_learner,
                # Otherwise CheckQuorum could depose the leader before the new member
                # has had a chance to respond.
                recent_active=True,
            )

        return make
