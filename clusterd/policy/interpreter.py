"""Pause Python's garbage collector and raise its recursion limit while scheduling."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager

RECURSION_LIMIT = 20_000
"""Propagation recurses along chains of thousands of orderings (OVR-4)."""


@contextmanager
def gc_paused(*, collect_first: bool) -> Iterator[None]:
    """Disable the cyclic garbage collector inside the block.

    A scheduler run allocates many objects and drops almost none before it ends, so a
    collection would scan them all and free nothing; this took a third of the time of a
    large plan. `collect_first` frees the previous run's objects first, so that two runs
    are never in memory together.
    """
    if collect_first:
        gc.collect()
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@contextmanager
def deep_recursion() -> Iterator[None]:
    """Raise Python's recursion limit inside the block."""
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(max(before, RECURSION_LIMIT))
    try:
        yield
    finally:
        sys.setrecursionlimit(before)
