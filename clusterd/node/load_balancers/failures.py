"""Debounce HAProxy health check failures before they are written to the Raft log."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from clusterd.model.balancer_state import PoolFailure

CONFIRM_AFTER = 4.0
"""Seconds for which servers must fail to be reported, if their pool still serves."""
FLAP_CHANGES = 3
FLAP_WINDOW = 600.0
"""A pool flaps if its report has changed FLAP_CHANGES times within these seconds."""
FLAP_HOLD = 60.0
"""Seconds for which the recovery of a flapping pool must last to be reported."""


@dataclass(slots=True)
class _Pool:
    changes: list[float] = field(default_factory=list)
    """When its report last changed."""
    pending_since: float | None = None
    """Since when the checks have differed from the report, in one direction."""
    is_worse: bool = False


class FailureFilter:
    """Delays brief failures of some servers, and the recovery of flapping pools."""

    def __init__(self) -> None:
        self._pools: dict[str, _Pool] = {}
        self.changed_at: float | None = None
        """When `update` last changed the report."""

    def update(
        self,
        reported: Mapping[str, PoolFailure],
        seen: Mapping[str, PoolFailure],
        now: float,
        *,
        has_new_spec: bool,
        has_address: bool,
    ) -> dict[str, PoolFailure]:
        """Return what to report next. A new spec ends the delay of a recovery.

        The proxy that has the address reports the end of an outage at once, and then
        only that servers fail.
        """
        result: dict[str, PoolFailure] = {}
        for name in sorted({*reported, *seen, *self._pools}):
            old, new = reported.get(name), seen.get(name)
            pool = self._pools.setdefault(name, _Pool())
            pool.changes = [e for e in pool.changes if now - e < FLAP_WINDOW]
            if old != new and _is_due(pool, old, new, now, has_new_spec=has_new_spec):
                pool.changes = [*pool.changes, now][-FLAP_CHANGES:]
                old, self.changed_at = new, now
            elif has_address and old and old.is_total and not (new and new.is_total):
                old, self.changed_at = new or replace(old, is_total=False), now
            if old == new:
                pool.pending_since = None
                if not pool.changes:
                    del self._pools[name]
            if old is not None:
                result[name] = old
        return result


def _is_due(
    pool: _Pool,
    old: PoolFailure | None,
    new: PoolFailure | None,
    now: float,
    *,
    has_new_spec: bool,
) -> bool:
    is_worse = _severity(new) > _severity(old)
    if pool.pending_since is None or pool.is_worse != is_worse:
        pool.pending_since, pool.is_worse = now, is_worse
    lasted = now - pool.pending_since
    if is_worse:
        return (new is not None and new.is_total) or lasted >= CONFIRM_AFTER
    return has_new_spec or len(pool.changes) < FLAP_CHANGES or lasted >= FLAP_HOLD


def _severity(failure: PoolFailure | None) -> tuple[int, int]:
    return (0, 0) if failure is None else (int(failure.is_total), failure.count)
