"""An operator who takes the vote of a node for a while, in some of the seeds."""

from collections.abc import Callable

from clusterd.model.names import NodeName
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.node_replacement import NodeReplacement
from clusterd.sim.rng import SeededRandom
from clusterd.sim.scenario import Scenario
from clusterd.sim.workload import Workload
from clusterd.state.command import SetVote

SHARE = 0.25
"""Of all seeds."""
PAUSE = (5.0, 30.0)
"""Seconds with and without all votes, in the profile `fast`."""


class VoteChanges:
    """One vote at a time, and no machine is lost with its disk meanwhile.

    With a disk more a majority would be gone for good, as every operator knows.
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
        """Start, if this seed is one of them."""
        if self._rng.chance(SHARE):
            self._later(self._revoke)

    def end(self) -> None:
        """Give back what is taken, and take no more."""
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
