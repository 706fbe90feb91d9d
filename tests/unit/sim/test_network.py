"""The simulated network."""

from clusterd.model.names import NodeName
from clusterd.node.inputs import Input, Persisted
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.network import Conditions, Network, between
from clusterd.sim.rng import SeededRandom

A, B, C = NodeName("a"), NodeName("b"), NodeName("c")


class Bench:
    """A network, and what arrived."""

    def __init__(self) -> None:
        self.loop = EventLoop()
        self.arrived: list[tuple[NodeName, int]] = []
        self.network = Network(self.loop, SeededRandom(1, "net"), self._hear)

    def _hear(self, to: NodeName, what: Input) -> None:
        assert isinstance(what, Persisted)
        self.arrived.append((to, what.correlation_id))

    def send(self, sender: NodeName, to: NodeName, number: int = 1) -> None:
        """Send a message and let everything arrive."""
        self.network.send(sender, to, Persisted(correlation_id=number))
        self.loop.run(self.loop.now + 10.0)


def test_cut_is_directional() -> None:
    bench = Bench()
    bench.network.cut([(A, B)])

    bench.send(A, B)
    bench.send(B, A, 2)

    assert bench.arrived == [(A, 2)]


def test_overlapping_cuts_need_as_many_reconnects() -> None:
    bench = Bench()
    for _ in range(2):
        bench.network.cut(between([A], [B]))
    bench.network.reconnect(between([A], [B]))
    bench.send(A, B)
    bench.network.reconnect(between([A], [B]))
    bench.send(A, B, 2)

    assert bench.arrived == [(B, 2)]


def test_cut_drops_messages_in_flight() -> None:
    bench = Bench()
    bench.network.send(A, B, Persisted(correlation_id=1))
    bench.network.cut([(A, B)])

    bench.loop.run(1.0)

    assert bench.arrived == []


def test_bad_conditions_lose_duplicate_and_reorder() -> None:
    bench = Bench()
    bench.network.conditions = Conditions(
        loss=0.2, duplication=0.2, spike=0.3, spike_max=1.0
    )
    for number in range(100):
        bench.network.send(A, C, Persisted(correlation_id=number))
    bench.loop.run(10.0)

    numbers = [number for _, number in bench.arrived]
    assert len(set(numbers)) < 100
    assert len(numbers) > len(set(numbers))
    assert numbers != sorted(numbers)


def test_blocked_link_still_delivers_messages_in_flight() -> None:
    bench = Bench()
    bench.network.send(A, B, Persisted(correlation_id=1))
    bench.network.block_sending([(A, B)])
    bench.send(A, B, 2)
    bench.network.unblock_sending([(A, B)])
    bench.send(A, B, 3)

    assert bench.arrived == [(B, 1), (B, 3)]
