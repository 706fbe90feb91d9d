"""Coordinate the Galera bootstrap through node attributes and promotion scores.

Each member publishes its state in a transient node attribute. The last one to report
runs the election and gives the winner a promotion score.
"""

import time

from clusterd.builtin_agents.galera.election import (
    BOOTSTRAPPING,
    SERVING,
    ElectionResult,
    choose_bootstrap_node,
)
from clusterd.ocf.board import Board
from clusterd.ocf.call import Call
from clusterd.ocf.connection import is_answered
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.members import Member, this_member
from clusterd.ocf.promotion import clear_promotion_score, set_promotion_score

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping

PORT = 4567
"""The default Galera replication port."""
SCORE = 100
"""The promotion score of a member that may start its server now."""
_CONNECT_TIMEOUT = 2.0
"""Timeout in seconds for connecting to another member."""


class Candidate:
    """The local node's part in the bootstrap election."""

    def __init__(self, call: Call, members: list[Member]) -> None:
        self._call = call
        self._members = members
        self._board = Board(call, "galera")

    @property
    def local_member(self) -> Member:
        """The local node's entry. Raises BadArguments if it is not a member."""
        return this_member(self._members, self._call)

    @property
    def published_state(self) -> str:
        """The state that this node published last; empty if it is stopped."""
        return self._board.told

    def publish(self, word: str) -> None:
        """Publish this node's state or position. Raises Failed."""
        if word == SERVING and (word != self.published_state or self._call.is_probe):
            set_promotion_score(SCORE)
        self._board.tell(word)

    def withdraw(self) -> None:
        """Delete this node's state and promotion score."""
        try:
            clear_promotion_score()
        except Failed as error:  # The cluster clears a lost node's attributes.
            log_warning(str(error))
        self._board.withdraw()

    def has_cluster(self) -> bool:
        """Return whether a primary component exists that this node can join."""
        return self._is_served(self._board.read())

    def update_scores(self) -> str:
        """Score the node that may be promoted; return why this one must wait."""
        reports = self._board.read()
        if self._is_served(reports):
            set_promotion_score(SCORE)
            return ""
        result = choose_bootstrap_node([each.name for each in self._members], reports)
        if result.node:
            set_promotion_score(SCORE, node=result.node)
        if result.node == self.local_member.name:
            return ""
        clear_promotion_score()
        return _describe_election(result)

    def claim_bootstrap(self) -> None:
        """Make sure that only this node bootstraps the cluster. Raises Failed."""
        local, previous = self.local_member.name, self.published_state
        names = [each.name for each in self._members]
        result = choose_bootstrap_node(names, self._board.read())
        if result.node != local:
            raise Failed(
                "this node was not elected to bootstrap Galera;"
                f" {_describe_election(result)}"
            )
        self.publish(BOOTSTRAPPING)
        # Attribute updates are totally ordered, so the second of two claimants sees the
        # first.
        while (seen := self._board.read()).get(local) != BOOTSTRAPPING:
            if not self._call.remaining(reserve=2.0):
                raise Failed(
                    "timed out announcing that this node will bootstrap Galera"
                )
            time.sleep(0.05)
        claimants = [name for name, word in seen.items() if word == BOOTSTRAPPING]
        if claimants != [local] or self._is_served(seen):
            self.publish(previous)
            raise Failed("another node is bootstrapping Galera at the same time")
        log_info(f"this node is bootstrapping the Galera cluster: {result.why}")

    def score_waiting_members(self) -> None:
        """Score the waiting members, so they join before their next monitor."""
        waiting = self._board.read()
        for each in self._members:
            if each.name in waiting:
                set_promotion_score(SCORE, node=each.name)

    def _is_served(self, reports: "Mapping[str, str]") -> bool:
        """Return whether another member serves; its attribute alone may be stale."""
        return any(
            reports.get(each.name) == SERVING
            and is_answered(each.address, each.port or PORT, _CONNECT_TIMEOUT)
            for each in self._members
            if each.name != self.local_member.name
        )


def _describe_election(result: ElectionResult) -> str:
    if not result.node:
        return result.why
    return f"{result.node} will bootstrap: {result.why}"
