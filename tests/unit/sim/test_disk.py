"""The simulated disk: group commit, crashes and defects."""

from clusterd.node.effects import Persist
from clusterd.raft.entry import ConfState, Entry, HardState, Snapshot
from clusterd.sim.disk import Disk, DiskBehavior
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.rng import SeededRandom


class Bench:
    """A disk, and the tickets it has answered."""

    def __init__(self, seed: int = 1) -> None:
        self.loop = EventLoop()
        self.saved: list[int] = []
        self.disk = Disk(self.loop, SeededRandom(seed, "disk"), self.saved.append)

    def save(self, correlation_id: int, *indexes: int, term: int = 1) -> None:
        """Save entries."""
        entries = tuple(Entry(term=term, index=index) for index in indexes)
        state = HardState(term=term)
        self.disk.save(
            Persist(correlation_id=correlation_id, entries=entries, hard_state=state)
        )

    def names(self) -> list[tuple[int, int]]:
        """Return (term, index) of what a restart would find."""
        return [(each.term, each.index) for each in self.disk.restored().entries]


def test_write_is_durable_when_acknowledged() -> None:
    bench = Bench()
    bench.save(1, 1, 2)
    before = bench.names()

    bench.loop.run(1.0)

    assert before == []
    assert bench.saved == [1]
    assert bench.names() == [(1, 1), (1, 2)]


def test_queued_writes_complete_in_order() -> None:
    bench = Bench()
    for correlation_id in (1, 2, 3):
        bench.save(correlation_id, correlation_id)

    bench.loop.run(1.0)

    assert bench.saved == [1, 2, 3]


def test_crash_loses_queued_writes() -> None:
    ends = set()
    for seed in range(20):
        bench = Bench(seed)
        bench.save(1, 1)
        bench.save(2, 2)

        bench.disk.crash()
        bench.loop.run(1.0)

        assert bench.saved == []
        ends.add(tuple(bench.names()))

    assert ends == {(), ((1, 1),)}


def test_entries_overwrite_the_tail() -> None:
    bench = Bench()
    bench.save(1, 1, 2, 3)
    bench.save(2, 2, term=5)

    bench.loop.run(1.0)

    assert bench.names() == [(1, 1), (5, 2)]
    assert bench.disk.restored().hard_state.term == 5


def test_leaders_snapshot_replaces_the_log() -> None:
    bench = Bench()
    bench.save(1, 1, 2, 3)
    snapshot = Snapshot(index=2, term=4, conf_state=ConfState(voters=(1,)))
    bench.disk.save(Persist(correlation_id=2, snapshot=snapshot))

    bench.loop.run(1.0)

    assert bench.names() == []
    assert bench.disk.restored().snapshot == snapshot


def test_own_snapshot_keeps_the_tail() -> None:
    bench = Bench()
    bench.save(1, 1, 2, 3, 4)
    snapshot = Snapshot(index=3, term=1, conf_state=ConfState(voters=(1,)))
    bench.disk.save(Persist(correlation_id=0, snapshot=snapshot, compact_to=2))

    bench.loop.run(1.0)

    assert bench.names() == [(1, 4)]
    assert bench.disk.entry(3) is not None
    assert bench.disk.entry(2) is None


def test_lying_disk_acknowledges_early() -> None:
    bench = Bench()
    bench.disk.behavior = DiskBehavior(fastest=0.5, slowest=0.5, lies=True)
    bench.save(1, 1)

    bench.loop.run(0.1)

    assert bench.saved == [1]
    assert bench.names() == []


def test_full_disk_fails_and_keeps_its_data() -> None:
    bench = Bench()
    reasons: list[str] = []
    bench.disk.on_failed = reasons.append
    bench.save(1, 1)
    bench.loop.run(1.0)
    bench.disk.is_full = True
    bench.save(2, 2)

    bench.loop.run(2.0)

    assert bench.saved == [1]
    assert reasons == ["no space left on device"]
    assert bench.names() == [(1, 1)]


def test_tearing_disk_leaves_a_partial_write() -> None:
    left = set()
    for seed in range(40):
        bench = Bench(seed)
        bench.disk.behavior = DiskBehavior(tears=True)
        bench.save(1, 1, 2, 3)
        bench.disk.crash()
        left.add(len(bench.names()))

    assert left == {0, 1, 2, 3}
