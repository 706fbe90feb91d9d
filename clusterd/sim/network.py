"""The wires between nodes: delay, loss, duplication, reordering, cuts."""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.membership.heartbeat import RenewAck
from clusterd.model.names import NodeName
from clusterd.node.inputs import Input, LinkReceived, RaftReceived
from clusterd.raft.message import MessageKind
from clusterd.sim.dice import SeededDice
from clusterd.sim.world import World

Way: TypeAlias = tuple[NodeName, NodeName]
"""From a sender to a receiver."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Weather:
    """How good the network is: delays in seconds, the rest as probabilities."""

    delay_min: float = 0.0002
    delay_max: float = 0.002
    loss: float = 0.0
    duplication: float = 0.0
    spike: float = 0.0
    """How likely a message is held up for `spike_max` seconds and overtaken."""
    spike_max: float = 0.0


class Network:
    """Carries inputs from node to node. A cut has a direction."""

    def __init__(
        self,
        world: World,
        dice: SeededDice,
        deliver: Callable[[NodeName, Input], None],
        pace: float = 1.0,
    ) -> None:
        """Begin in fair weather; `pace`: how many times longer a way takes."""
        self._world = world
        self._dice = dice
        self._deliver = deliver
        self._cuts: Counter[Way] = Counter()
        self._dry: Counter[Way] = Counter()
        self._lags: dict[Way, float] = {}
        self._lives: dict[Way, str] = {}
        """The newest daemon that was heard on each way."""
        self._last_words: dict[tuple[Way, MessageKind], RaftReceived] = {}
        self.fair = Weather(delay_min=0.0002 * pace, delay_max=0.002 * pace)
        self.weather = self.fair

    def send(self, sender: NodeName, to: NodeName, what: Input) -> None:
        """Carry `what`, unless it gets lost."""
        if isinstance(what, RaftReceived):
            self._last_words[(sender, to), what.message.kind] = what
        if self._cuts.get((sender, to)) or self._dry.get((sender, to)):
            return
        weather = self.weather
        if weather.loss and self._dice.chance(weather.loss):
            return
        self._carry(sender, to, what)
        if weather.duplication and self._dice.chance(weather.duplication):
            self._carry(sender, to, what)

    def has_way_back(self, sender: NodeName, to: NodeName) -> bool:
        """Tell whether `to` has dialled `sender`, so that an answer finds it."""
        return any(way == (to, sender) for way, _ in self._last_words)

    def repeat_last_words(self, to: NodeName) -> None:
        """Let `to` hear once more what the others told its log last, of each kind.

        As from a queue that a sender kept for a machine of that name.
        """
        for (way, _), what in self._last_words.items():
            if way[1] == to:
                self._carry(*way, what)

    def cut(self, ways: Iterable[Way]) -> None:
        """Let nothing pass on these ways until they are mended."""
        self._cuts.update(ways)

    def mend(self, ways: Iterable[Way]) -> None:
        """Undo one cut of each of these ways."""
        self._cuts.subtract(ways)

    def dry_up(self, ways: Iterable[Way]) -> None:
        """Let nothing more in; what is under way still arrives, as from a buffer."""
        self._dry.update(ways)

    def refill(self, ways: Iterable[Way]) -> None:
        """Undo one `dry_up` of each of these ways."""
        self._dry.subtract(ways)

    def lag(self, ways: Iterable[Way], seconds: float) -> None:
        """Let everything on these ways take so much longer; 0 ends that."""
        for way in ways:
            if seconds:
                self._lags[way] = seconds
            else:
                self._lags.pop(way, None)

    def _carry(self, sender: NodeName, to: NodeName, what: Input) -> None:
        weather = self.weather
        delay = self._dice.between(weather.delay_min, weather.delay_max)
        delay += self._lags.get((sender, to), 0.0)
        if weather.spike and self._dice.chance(weather.spike):
            delay += self._dice.between(0.0, weather.spike_max)

        def arrive() -> None:
            # What was under way when the cable was cut is lost as well.
            is_cut = self._cuts.get((sender, to))
            if not is_cut and not self._is_outlived(sender, to, what):
                self._deliver(to, what)

        self._world.after(delay, arrive)

    def _is_outlived(self, sender: NodeName, to: NodeName, what: Input) -> bool:
        """Tell whether `to` has heard a later daemon already; as in `net.guests`."""
        if not isinstance(what, LinkReceived) or isinstance(what.message, RenewAck):
            return False
        life = what.message.instance
        if self._lives.get((sender, to)) == life:
            return False
        lives = [*map(int, life.split("."))]
        if lives < [*map(int, self._lives.get((sender, to), "0").split("."))]:
            return True
        self._lives[sender, to] = life
        return False


def between(some: Iterable[NodeName], others: Iterable[NodeName]) -> list[Way]:
    """Return all ways between two groups, in both directions."""
    pairs = [(a, b) for a in some for b in others]
    return [*pairs, *((b, a) for a, b in pairs)]
