"""A tie-breaker's storage, with the contract of the agent `clusterd:Tiebreaker`."""

from collections.abc import Callable
from enum import Enum
from functools import partial

from clusterd.model.result import ExitCode
from clusterd.node.effects import CallTiebreaker
from clusterd.node.inputs import TiebreakerAnswered
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.rng import SeededRandom


class Access(Enum):
    """How a node's calls reach the storage."""

    NORMAL = "normal"
    SLOW = "slow"
    HANGING = "hanging"
    """The call times out, and may take effect long afterwards."""
    FAILING = "failing"
    """The call reports an error, with or without taking effect."""


class StorageKind(Enum):
    """What the operator has configured as the tie-breaker."""

    SHARED = "shared"
    SEPARATE = "separate"
    """Each node has a directory of its own."""
    LYING = "lying"
    """The agent always exits with 0."""


class TiebreakerStorage:
    """Holds the latest round of each location, and the winners of its ballots."""

    def __init__(self, kind: StorageKind = StorageKind.SHARED) -> None:
        self._kind = kind
        self._rounds: dict[str, tuple[str, dict[str, str]]] = {}

    def call(self, effect: CallTiebreaker) -> TiebreakerAnswered:
        """Perform the action at once."""
        params, action = effect.call.params, effect.call.operation
        if self._kind is StorageKind.LYING:
            return TiebreakerAnswered(correlation_id=effect.correlation_id, status=0)
        is_separate = self._kind is StorageKind.SEPARATE
        place = params["location"] + effect.call.node * is_separate
        place += params.get("cluster_id", params["cluster"])
        if action == "prepare":
            self._rounds[place] = (params["round"], {})
        token, winners = self._rounds.get(place, ("", {}))
        code, reason = ExitCode.SUCCESS, ""
        if token != params["round"]:
            code, reason = ExitCode.NOT_RUNNING, "the round does not exist here"
        elif action == "claim":
            winner = winners.setdefault(params["ballot"], params["node_id"])
            code = code if winner == params["node_id"] else ExitCode.PROMOTED
        elif action == "monitor" and "takeover" in winners:
            code = ExitCode.PROMOTED
        return TiebreakerAnswered(
            correlation_id=effect.correlation_id, status=code.value, reason=reason
        )

    def call_later(
        self,
        effect: CallTiebreaker,
        access: Access,
        loop: EventLoop,
        rng: SeededRandom,
        feed: Callable[[TiebreakerAnswered], None],
    ) -> None:
        """Perform the action after a delay, as far as `access` lets it."""
        timeout = effect.call.timeout
        failed = TiebreakerAnswered(
            correlation_id=effect.correlation_id, status=None, reason=access.value
        )
        delay = rng.between(0.001, 0.015)
        if access is Access.SLOW:
            delay *= timeout / 0.03
        if access in (Access.NORMAL, Access.SLOW):
            loop.after(
                delay, lambda: loop.after(delay, partial(feed, self.call(effect)))
            )
            return
        is_hanging = access is Access.HANGING
        loop.after(timeout if is_hanging else delay, partial(feed, failed))
        if rng.chance(0.5):
            late = rng.between(0.0, 3 * timeout) if is_hanging else delay
            loop.after(late, partial(self._apply, effect))

    def _apply(self, effect: CallTiebreaker) -> None:
        self.call(effect)
