"""Decide whether a monitor fails for a server that still runs, and so has it ended.

Ending a server costs its clients their connections and unfinished work, and may cost
the only copy of some data. A monitor therefore fails only if all of this is true:

1. Several checks in a row had direct evidence that the server does no work.
2. Another server can do better, and does not report a fault itself.
3. No other server of the resource is being ended.

Otherwise it reports that the server is not serving. The agents supply the facts.
"""

import time

from clusterd.ocf.board import Board
from clusterd.ocf.call import Call
from clusterd.ocf.faults import NOT_SERVING, Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.strikes import Strikes

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

RESTART_SECONDS = 60.0
"""How long a server that was ended, and is not back, keeps others from being ended."""
_UNFIT, _ENDED = "unfit", "ended"


class Outage:
    """Why a running server's clients cannot work.

    `is_certain`: the agent has direct evidence that the server does no work, and the
    cause is on this node. A counter that stands still, a slow answer, little free space
    and a wait for a lock or for another server are no such evidence.
    """

    def __init__(self, why: str, *, is_certain: bool = False) -> None:
        self.why = why
        self.is_certain = is_certain


class Recovery:
    """Turns the result of each check into a warning or a failure of the monitor.

    `failures` is the number of checks in a row that must find an outage. The instances
    of a clone share their faults through a node attribute; a resource that has only one
    server passes `has_peers=False`.
    """

    def __init__(self, call: Call, *, failures: int, has_peers: bool = True) -> None:
        self._failures = failures
        self._node = call.meta("on_node")
        self._outages = Strikes(call)
        self._certain = Strikes(call, "certain-strikes")
        self._board = Board(call, "fault", suffix="fault") if has_peers else None

    @property
    def has_failed(self) -> bool:
        """Whether the evidence sufficed to end the server, so a stop need not wait."""
        return self._certain.count >= self._failures

    def passed(self, *, is_fit: bool = True) -> None:
        """Record a check without an outage.

        `is_fit` is false if this server could not take over from another, as with a
        full disk. It is then no reason to end that one.
        """
        self._outages.clear()
        self._certain.clear()
        self._publish("" if is_fit else _UNFIT)

    def judge(
        self,
        outage: Outage,
        *,
        successors: "Callable[[], Collection[str]]" = tuple,
        helps_to_restart: bool = False,
    ) -> str:
        """Return the reason for `Degraded`, or raise Failed to have the server ended.

        `successors` returns the other nodes whose servers could do the work. It is
        called only when that matters, and may raise Failed. `helps_to_restart`: this
        server cannot recover by itself, and a new start here would work and lose
        nothing. It then needs no successor.
        """
        fault = self._outages.bad(outage.why, allowed=self._failures)
        if outage.is_certain:
            self._certain.bad(outage.why, allowed=self._failures)
        else:
            self._certain.clear()
        if not (outage.is_certain and self.has_failed):
            self._publish(_UNFIT)
            return NOT_SERVING + outage.why if isinstance(fault, Failed) else str(fault)
        try:
            if helps_to_restart or self._has_successor(successors()):
                obstacle = self._take_turn()
            else:
                obstacle = "no other server could do better"
        except Failed as error:  # For example, the node has no quorum.
            obstacle = str(error)
        if not obstacle:
            raise Failed(str(fault))
        self._publish(_UNFIT)
        return f"{NOT_SERVING}{outage.why}; it keeps running, because {obstacle}"

    def stopped(self) -> None:
        """Forget the checks of a server that has stopped or was just started.

        A server that was ended stays marked until it has passed a check.
        """
        self._outages.clear()
        self._certain.clear()
        if self._board is not None and self._board.told == _UNFIT:
            self._publish("")

    def unfit_peers(self) -> list[str]:
        """Return the other nodes whose servers report a fault. Raises Failed."""
        faults = self._board.read() if self._board is not None else {}
        return [each for each in faults if each != self._node]

    def _has_successor(self, nodes: "Collection[str]") -> bool:
        faults = self._board.read() if nodes and self._board is not None else {}
        return any(each != self._node and each not in faults for each in nodes)

    def _take_turn(self) -> str:
        """Announce the end of this server; return why it must wait. Raises Failed.

        Each node writes before it reads, so of two nodes at least one sees the other.
        """
        if self._board is None:
            return ""
        now = time.time()  # noqa: TID251  # It is compared on other nodes.
        if not (others := self._being_ended(self._board.read(), now)):
            self._board.tell(f"{_ENDED}-{now:.0f}")
            others = self._being_ended(self._board.read(), now)
        return f"the server on {min(others)} is restarted first" if others else ""

    def _being_ended(self, faults: "Mapping[str, str]", now: float) -> list[str]:
        times = {node: each.removeprefix(f"{_ENDED}-") for node, each in faults.items()}
        return [
            node
            for node, since in times.items()
            if node != self._node and since.isdecimal()
            if abs(now - int(since)) < RESTART_SECONDS
        ]

    def _publish(self, word: str) -> None:
        if self._board is None:
            return
        try:
            if word:
                self._board.tell(word)
            elif self._board.told:
                self._board.delete()
        except Failed as error:  # The next check tries again.
            log_warning(str(error))
