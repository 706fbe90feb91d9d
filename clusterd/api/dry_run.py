"""Dry runs for changes that have no preview: run the real code up to its first change.

Code calls `stop_if_dry_run` between its checks and its first side effect. Handlers do
so through `RequestContext`. `clusterctl` uses the same scope for its local files.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

DRY_RUN_PREFIX = "dry-run/"
"""Part of the method name, because an older daemon would ignore a new argument."""
PROBE_METHOD = "version"
"""Every caller may dry-run it, to learn whether the daemon knows the prefix."""

_is_dry_run = ContextVar("is_dry_run", default=False)


class _DryRunStopError(Exception):
    """A dry run has passed its checks and reached a side effect."""


@dataclass(slots=True)
class DryRun:
    """The outcome of a dry run."""

    would_change: bool = False


@contextmanager
def dry_run_scope() -> Iterator[DryRun]:
    """Run the block, and the tasks that it starts, until `stop_if_dry_run`."""
    outcome, token = DryRun(), _is_dry_run.set(True)
    try:
        yield outcome
    except _DryRunStopError:
        outcome.would_change = True
    finally:
        _is_dry_run.reset(token)


def in_dry_run_scope() -> bool:
    """Return whether the caller runs in a `dry_run_scope`."""
    return _is_dry_run.get()


def stop_if_dry_run() -> None:
    """Leave the enclosing `dry_run_scope`, if there is one."""
    if in_dry_run_scope():
        raise _DryRunStopError
