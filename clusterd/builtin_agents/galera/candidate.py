"""What the members of a Galera cluster tell each other before there is one.

Each puts one word on a board that all can read, a node attribute; whoever reports
last gives the promotion score to the node whose turn it is.
"""

import time

from clusterd.builtin_agents.galera.election import (
    BOOTSTRAPPING,
    SERVING,
    choose_bootstrap_node,
)
from clusterd.ocf.board import Board
from clusterd.ocf.call import Call
from clusterd.ocf.connection import is_answered
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.members import Member, this_member
from clusterd.ocf.promotion import clear_promotion_score, set_promotion_score

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Mapping

PORT = 4567
"""Where members talk to each other, unless it is said."""
SCORE = 100
"""Promotion score of whoever may have its server now."""
_PATIENCE = 2.0
"""Seconds a member may take to accept a connection."""


class Candidate:
    """This node among the members."""

    def __init__(self, call: Call, members: list[Member]) -> None:
        self._call = call
        self._members = members
        self._board = Board(call, "galera")

    @property
    def local_member(self) -> Member:
        """This node as a member. Raises BadArguments if it is none."""
        return this_member(self._members, self._call)

    @property
    def published_state(self) -> str:
        """What this node told last; empty if it takes no part."""
        return self._board.told

    def publish(self, word: str) -> None:
        """Tell the others. Raises Failed."""
        if word == SERVING and (word != self.published_state or self._call.is_probe):
            set_promotion_score(SCORE)
        self._board.tell(word)

    def withdraw(self) -> None:
        """Take part no longer."""
        try:
            clear_promotion_score()
        except Failed as fault:  # The cluster forgets who is cut off.
            log_warning(str(fault))
        self._board.withdraw()

    def has_cluster(self) -> bool:
        """Tell whether there is a cluster to join."""
        return self._is_served(self._board.read())

    def update_scores(self) -> str:
        """Give whose turn it is its score; return why it is not this node's."""
        reports = self._board.read()
        if self._is_served(reports):
            set_promotion_score(SCORE)
            return ""
        verdict = choose_bootstrap_node([each.name for each in self._members], reports)
        if verdict.node:
            set_promotion_score(SCORE, node=verdict.node)
        if verdict.node == self.local_member.name:
            return ""
        clear_promotion_score()
        return f"{verdict.node} begins: {verdict.why}" if verdict.node else verdict.why

    def claim_bootstrap(self) -> None:
        """Make sure that this node and no other begins the cluster. Raises Failed."""
        here, told = self.local_member.name, self.published_state
        names = [each.name for each in self._members]
        verdict = choose_bootstrap_node(names, self._board.read())
        if verdict.node != here:
            raise Failed(f"not this node's turn: {verdict.node} {verdict.why}")
        self.publish(BOOTSTRAPPING)
        # Of two that do this at once, the one whose word comes second sees the first.
        while (seen := self._board.read()).get(here) != BOOTSTRAPPING:
            if not self._call.remaining(reserve=2.0):
                raise Failed("the cluster does not take this node's word")
            time.sleep(0.05)
        beginning = [name for name, word in seen.items() if word == BOOTSTRAPPING]
        if beginning != [here] or self._is_served(seen):
            self.publish(told)
            raise Failed("another member begins at the same time")
        log_info(f"begins the cluster: {verdict.why}")

    def score_waiting_members(self) -> None:
        """Let all who wait join now, not at their next monitor."""
        waiting = self._board.read()
        for each in self._members:
            if each.name in waiting:
                set_promotion_score(SCORE, node=each.name)

    def _is_served(self, reports: "Mapping[str, str]") -> bool:
        """Tell whether another member serves. Its word may outlive its server."""
        return any(
            reports.get(each.name) == SERVING
            and is_answered(each.address, each.port or PORT, _PATIENCE)
            for each in self._members
            if each.name != self.local_member.name
        )
