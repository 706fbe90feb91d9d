"""The queue of pending ReadIndex requests."""

from clusterd.raft.read_only import PendingRead, ReadQueue


def queue_of(*names: bytes) -> ReadQueue:
    """Return a queue of reads with these names."""
    queue = ReadQueue()
    for index, name in enumerate(names):
        queue.add(PendingRead(reader=1, context=name, index=index))
    return queue


def test_confirmed_read_releases_earlier_ones() -> None:
    queue = queue_of(b"a", b"b", b"c")

    released = queue.release(b"b")

    assert [read.context for read in released] == [b"a", b"b"]
    assert queue.last_context == b"c"


def test_unknown_context_releases_nothing() -> None:
    queue = queue_of(b"a")

    assert queue.release(b"z") == []
    assert queue.acknowledge(1, b"z") == {}


def test_duplicate_read_keeps_the_first_index() -> None:
    queue = queue_of(b"a")

    queue.add(PendingRead(reader=1, context=b"a", index=9))

    assert [read.index for read in queue.release(b"a")] == [0]


def test_empty_queue_has_no_context() -> None:
    assert ReadQueue().last_context == b""
