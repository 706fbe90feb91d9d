"""The cyclic garbage collector, kept out of the way of one decision."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager

RECURSION_LIMIT = 20_000
"""Frames. Chains of thousands of resources need more than Python's 1,000."""


@contextmanager
def gc_paused(*, collect_first: bool) -> Iterator[None]:
    """Let no collection run meanwhile.

    A decision makes very many objects and drops almost none before its end: each
    collection would walk through all of them and free nothing. That was a third of
    the time of a large plan. `collect_first`: free what earlier decisions left, so
    that two of them are never in memory.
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
    """Allow deep recursion meanwhile, and leave the process as it was."""
    before = sys.getrecursionlimit()
    sys.setrecursionlimit(max(before, RECURSION_LIMIT))
    try:
        yield
    finally:
        sys.setrecursionlimit(before)
