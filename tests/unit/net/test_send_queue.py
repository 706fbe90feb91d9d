"""The bounded send queue and its overflow policies."""

import asyncio

from clusterd.net.send_queue import Overflow, SendQueue


def filled(overflow: Overflow, *, items: int = 3, weight: int = 100) -> SendQueue[int]:
    """Return a queue that holds the numbers 1 to `items`."""
    queue: SendQueue[int] = SendQueue(items=items, weight=weight, overflow=overflow)
    for each in range(1, items + 1):
        queue.put(each, 10)
    return queue


def everything(queue: SendQueue[int]) -> list[int]:
    """Take all queued items."""
    return asyncio.run(queue.take(1000))


def test_full_heartbeat_queue_drops_the_oldest_item() -> None:
    queue = filled(Overflow.OLDEST)

    lost = queue.put(4, 10)

    assert lost == 1
    assert everything(queue) == [2, 3, 4]


def test_full_raft_queue_drops_the_new_item() -> None:
    queue = filled(Overflow.NEWEST)

    lost = queue.put(4, 10)

    assert lost == 1
    assert everything(queue) == [1, 2, 3]


def test_queue_is_also_bounded_by_weight() -> None:
    queue = filled(Overflow.NEWEST, weight=30)
    queue.clear()

    assert [queue.put(each, 20) for each in (1, 2)] == [0, 1]


def test_empty_queue_accepts_an_oversized_item() -> None:
    queue = filled(Overflow.NEWEST, weight=30)
    queue.clear()

    assert queue.put(1, 500) == 0
    assert everything(queue) == [1]


def test_take_stops_at_the_weight_limit() -> None:
    queue = filled(Overflow.NEWEST)

    first = asyncio.run(queue.take(20))

    assert first == [1, 2]
    assert everything(queue) == [3]


def test_clear_returns_the_number_of_dropped_items() -> None:
    queue = filled(Overflow.OLDEST)

    assert queue.clear() == 3
    assert len(queue) == 0


def test_take_waits_for_the_first_item() -> None:

    async def scenario() -> list[int]:
        queue: SendQueue[int] = SendQueue(items=3, weight=100, overflow=Overflow.OLDEST)
        reader = asyncio.create_task(queue.take(100))
        await asyncio.sleep(0)
        assert not reader.done()
        queue.put(7)
        return await reader

    assert asyncio.run(scenario()) == [7]
