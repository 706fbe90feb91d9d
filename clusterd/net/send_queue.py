"""A bounded send queue that drops items instead of blocking the sender.

A full heartbeat queue drops its oldest item, which the newer ones supersede. A full
Raft queue drops the new item, because later messages depend on earlier ones; Raft
resends.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from enum import Enum
from typing import Generic, TypeVar

T = TypeVar("T")


class Overflow(Enum):
    """Which item a full queue drops."""

    OLDEST = "oldest"
    NEWEST = "newest"


class SendQueue(Generic[T]):
    """A single-reader queue, bounded by item count and total bytes (`weight`)."""

    def __init__(self, *, items: int, weight: int, overflow: Overflow) -> None:
        self._limit_items = items
        self._limit_weight = weight
        self._overflow = overflow
        self._waiting: deque[tuple[T, int]] = deque()
        self._weight = 0
        self._filled = asyncio.Event()

    def __len__(self) -> int:
        """Return the number of queued items."""
        return len(self._waiting)

    def put(self, item: T, weight: int = 0) -> int:
        """Add an item of `weight` bytes; return the number of items dropped."""
        lost = 0
        while self._is_full(weight) and self._waiting:
            if self._overflow is Overflow.NEWEST:
                return 1
            self._pop()
            lost += 1
        self._waiting.append((item, weight))
        self._weight += weight
        self._filled.set()
        return lost

    async def take(self, weight: int) -> list[T]:
        """Wait for an item; return it and its successors, up to `weight` bytes."""
        while not self._waiting:
            self._filled.clear()
            await self._filled.wait()
        taken = [self._waiting[0][0]]
        room = weight - self._pop()
        while self._waiting and self._waiting[0][1] <= room:
            taken.append(self._waiting[0][0])
            room -= self._pop()
        return taken

    def clear(self) -> int:
        """Drop all items; return how many there were."""
        lost = len(self._waiting)
        self._waiting.clear()
        self._weight = 0
        return lost

    def drop(self, is_obsolete: Callable[[T], bool]) -> int:
        """Drop the items that pass the test; return how many there were."""
        kept = deque(each for each in self._waiting if not is_obsolete(each[0]))
        lost = len(self._waiting) - len(kept)
        self._waiting, self._weight = kept, sum(weight for _, weight in kept)
        return lost

    def _is_full(self, weight: int) -> bool:
        return (
            len(self._waiting) >= self._limit_items
            or self._weight + weight > self._limit_weight
        )

    def _pop(self) -> int:
        _, weight = self._waiting.popleft()
        self._weight -= weight
        return weight
