"""The simulated network: delay, loss, duplication, reordering and partitions."""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.membership.heartbeat import Renew
from clusterd.model.names import NodeName
from clusterd.node.inputs import Input, LinkReceived, RaftReceived, RemoteReceived
from clusterd.raft.message import MessageKind
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.rng import SeededRandom

Link: TypeAlias = tuple[NodeName, NodeName]
"""A directed link from a sender to a receiver."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Conditions:
    """Network quality: delays in seconds, the other fields as probabilities."""

    delay_min: float = 0.0002
    delay_max: float = 0.002
    loss: float = 0.0
    duplication: float = 0.0
    spike: float = 0.0
    """The probability that a message is delayed by up to `spike_max` seconds."""
    spike_max: float = 0.0


class Network:
    """Delivers inputs between nodes. Each direction of a link is cut separately."""

    def __init__(
        self,
        loop: EventLoop,
        rng: SeededRandom,
        deliver: Callable[[NodeName, Input], None],
        pace: float = 1.0,
    ) -> None:
        """`pace` is a factor on the normal delays."""
        self._loop = loop
        self._rng = rng
        self._deliver = deliver
        self._cuts: Counter[Link] = Counter()
        self._blocked: Counter[Link] = Counter()
        self._lags: dict[Link, float] = {}
        self._instances: dict[Link, str] = {}
        """The newest daemon instance seen on each link."""
        self._last_messages: dict[tuple[Link, MessageKind], RaftReceived] = {}
        self.filters: list[Callable[[NodeName, NodeName, Input], bool]] = []
        """Each tells whether to drop a message from the first node to the second."""
        self.normal = Conditions(delay_min=0.0002 * pace, delay_max=0.002 * pace)
        self.conditions = self.normal

    def send(self, sender: NodeName, to: NodeName, event: Input) -> None:
        """Deliver a message later, unless it is lost."""
        if isinstance(event, RaftReceived):
            self._last_messages[(sender, to), event.message.kind] = event
        if self._cuts.get((sender, to)) or self._blocked.get((sender, to)):
            return
        if self.filters and any(drops(sender, to, event) for drops in self.filters):
            return
        conditions = self.conditions
        if conditions.loss and self._rng.chance(conditions.loss):
            return
        self._transmit(sender, to, event)
        if conditions.duplication and self._rng.chance(conditions.duplication):
            self._transmit(sender, to, event)

    def connects(self, one: NodeName, other: NodeName) -> bool:
        """Return whether messages pass in both directions."""
        links = between([one], [other])
        return not any(self._cuts.get(e) or self._blocked.get(e) for e in links)

    def has_reverse_connection(self, sender: NodeName, to: NodeName) -> bool:
        """Return whether `to` has connected to `sender`, which can then respond."""
        return any(link == (to, sender) for link, _ in self._last_messages)

    def replay_last_messages(self, to: NodeName) -> None:
        """Redeliver the last Raft message of each kind from each peer to `to`.

        This models a send queue that outlives a replaced machine of the same name.
        """
        for (link, _), event in self._last_messages.items():
            if link[1] == to:
                self._transmit(*link, event)

    def cut(self, links: Iterable[Link]) -> None:
        """Drop all messages on these links, including those in flight."""
        self._cuts.update(links)

    def reconnect(self, links: Iterable[Link]) -> None:
        """Undo one `cut` of each of these links."""
        self._cuts.subtract(links)

    def block_sending(self, links: Iterable[Link]) -> None:
        """Drop new messages on these links; those in flight still arrive."""
        self._blocked.update(links)

    def unblock_sending(self, links: Iterable[Link]) -> None:
        """Undo one `block_sending` of each of these links."""
        self._blocked.subtract(links)

    def lag(self, links: Iterable[Link], seconds: float) -> None:
        """Set an extra delay on these links; 0 removes it."""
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
            # A cut also drops messages in flight.
            is_cut = self._cuts.get((sender, to))
            if not is_cut and not self._is_from_old_daemon(sender, to, event):
                self._deliver(to, event)

        self._loop.after(delay, arrive)

    def _is_from_old_daemon(self, sender: NodeName, to: NodeName, event: Input) -> bool:
        """Return whether `to` has already heard a newer daemon of the sender."""
        if not isinstance(event, LinkReceived | RemoteReceived):
            return False
        if not isinstance(renew := event.message, Renew):
            return False
        instance = renew.instance
        if self._instances.get((sender, to)) == instance:
            return False
        instance_order = [*map(int, instance.split("."))]
        if instance_order < [
            *map(int, self._instances.get((sender, to), "0").split("."))
        ]:
            return True
        self._instances[sender, to] = instance
        return False


def between(some: Iterable[NodeName], others: Iterable[NodeName]) -> list[Link]:
    """Return all links between two groups, in both directions."""
    pairs = [(a, b) for a in some for b in others]
    return [*pairs, *((b, a) for a, b in pairs)]
