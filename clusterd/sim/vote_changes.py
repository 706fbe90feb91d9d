"""A simulated operator who temporarily revokes a node's Raft vote."""

from collections.abc import Callable

from clusterd.model.names import NodeName
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.node_replacement import NodeReplacement
from clusterd.sim.rng import SeededRandom
from clusterd.sim.scenario import Scenario
from clusterd.sim.workload import Workload
from clusterd.state.command import SetVote

SHARE = 0.25
"""The fraction of seeds with vote changes."""
PAUSE = (5.0, 30.0)
"""Range of seconds between two vote changes in the `fast` timing profile."""


class VoteChanges:
    """Revokes one vote at a time and suspends node replacement meanwhile.

    Losing a disk while a vote is revoked could destroy the quorum permanently.
    """

    def __init__(
        self,
        scenario: Scenario,
        loop: EventLoop,
        workload: Workload,
        replacement: NodeReplacement,
    ) -> None:
        self._scenario = scenario
        self._loop = loop
        self._workload = workload
        self._replacement = replacement
        self._rng = SeededRandom(scenario.seed, "ballots")
        self._revoked: NodeName | None = None
        self._is_over = False

    def begin(self) -> None:
        """Schedule the first change, if this seed has any."""
        if self._rng.chance(SHARE):
            self._later(self._revoke)

    def end(self) -> None:
        """Restore the revoked vote and stop."""
        self._is_over = True
        self._restore()

    def _later(self, act: Callable[[], None]) -> None:
        self._loop.after(self._rng.between(*PAUSE) * self._scenario.pace, act)

    def _revoke(self) -> None:
        if self._is_over:
            return
        node = self._rng.pick(self._scenario.nodes)
        if self._replacement.can_spare and self._workload.reaches(node):
            self._revoked = node
            self._replacement.are_all_needed = True
            taken = SetVote(node=node, has_vote=False, author="ballots")
            self._workload.submit(node, taken)
        self._later(self._restore)

    def _restore(self) -> None:
        def done(*_: object) -> None:
            self._replacement.are_all_needed = False

        if self._revoked is not None:
            back = SetVote(node=self._revoked, has_vote=True, author="ballots")
            self._workload.submit_until_done(back, done)
            self._revoked = None
        if not self._is_over:
            self._later(self._revoke)
