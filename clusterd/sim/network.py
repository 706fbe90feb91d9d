"""The wires between nodes: delay, loss, duplication, reordering, cuts."""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.membership.heartbeat import RenewAck
from clusterd.model.names import NodeName
from clusterd.node.inputs import Input, LinkReceived, RaftReceived
from clusterd.raft.message import MessageKind
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.rng import SeededRandom

Link: TypeAlias = tuple[NodeName, NodeName]
"""From a sender to a receiver."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Conditions:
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
        loop: EventLoop,
        rng: SeededRandom,
        deliver: Callable[[NodeName, Input], None],
        pace: float = 1.0,
    ) -> None:
        """Begin in fair weather; `pace`: how many times longer a way takes."""
        self._loop = loop
        self._rng = rng
        self._deliver = deliver
        self._cuts: Counter[Link] = Counter()
        self._blocked: Counter[Link] = Counter()
        self._lags: dict[Link, float] = {}
        self._instances: dict[Link, str] = {}
        """The newest daemon that was heard on each way."""
        self._last_messages: dict[tuple[Link, MessageKind], RaftReceived] = {}
        self.normal = Conditions(delay_min=0.0002 * pace, delay_max=0.002 * pace)
        self.conditions = self.normal

    def send(self, sender: NodeName, to: NodeName, event: Input) -> None:
        """Carry `what`, unless it gets lost."""
        if isinstance(event, RaftReceived):
            self._last_messages[(sender, to), event.message.kind] = event
        if self._cuts.get((sender, to)) or self._blocked.get((sender, to)):
            return
        conditions = self.conditions
        if conditions.loss and self._rng.chance(conditions.loss):
            return
        self._transmit(sender, to, event)
        if conditions.duplication and self._rng.chance(conditions.duplication):
            self._transmit(sender, to, event)

    def has_reverse_connection(self, sender: NodeName, to: NodeName) -> bool:
        """Tell whether `to` has dialled `sender`, so that an answer finds it."""
        return any(link == (to, sender) for link, _ in self._last_messages)

    def replay_last_messages(self, to: NodeName) -> None:
        """Let `to` hear once more what the others told its log last, of each kind.

        As from a queue that a sender kept for a machine of that name.
        """
        for (link, _), event in self._last_messages.items():
            if link[1] == to:
                self._transmit(*link, event)

    def cut(self, links: Iterable[Link]) -> None:
        """Let nothing pass on these ways until they are mended."""
        self._cuts.update(links)

    def reconnect(self, links: Iterable[Link]) -> None:
        """Undo one cut of each of these ways."""
        self._cuts.subtract(links)

    def block_sending(self, links: Iterable[Link]) -> None:
        """Let nothing more in; what is under way still arrives, as from a buffer."""
        self._blocked.update(links)

    def unblock_sending(self, links: Iterable[Link]) -> None:
        """Undo one `dry_up` of each of these ways."""
        self._blocked.subtract(links)

    def lag(self, links: Iterable[Link], seconds: float) -> None:
        """Let everything on these ways take so much longer; 0 ends that."""
        for link in links:
            if seconds:
                self._lags[link] = seconds
            else:
                self._lags.pop(link, None)

    def _transmit(self, sender: NodeName, to: NodeName, event: Input) -> None:
        conditions = self.conditions
        delay = self._rng.between(conditions.delay_min, conditions.delay_max)
        delay += self._lags.get((sender, to), 0.0)
        if conditions.spike and self._rng.chance(conditions.spike):
            delay += self._rng.between(0.0, conditions.spike_max)

        def arrive() -> None:
            # What was under way when the cable was cut is lost as well.
            is_cut = self._cuts.get((sender, to))
            if not is_cut and not self._is_from_old_daemon(sender, to, event):
                self._deliver(to, event)

        self._loop.after(delay, arrive)

    def _is_from_old_daemon(self, sender: NodeName, to: NodeName, event: Input) -> bool:
        """Tell whether `to` has heard a later daemon already; as in `net.guests`."""
        if not isinstance(event, LinkReceived) or isinstance(event.message, RenewAck):
            return False
        life = event.message.instance
        if self._instances.get((sender, to)) == life:
            return False
        lives = [*map(int, life.split("."))]
        if lives < [*map(int, self._instances.get((sender, to), "0").split("."))]:
            return True
        self._instances[sender, to] = life
        return False


def between(some: Iterable[NodeName], others: Iterable[NodeName]) -> list[Link]:
    """Return all ways between two groups, in both directions."""
    pairs = [(a, b) for a in some for b in others]
    return [*pairs, *((b, a) for a, b in pairs)]
