"""Leave out the history entries that a failing resource repeats without end."""

from clusterd.model.backoff import MAX_PAUSE, STABLE_AFTER
from clusterd.state.documents import HistoryDocument
from clusterd.views.alerts.failovers import WAS_LOST
from clusterd.views.alerts.messages import FAILOVER
from clusterd.views.legacy_text import entry_operation

_SENT_MAX = 3
_SERIES_GAP = 300.0
"""Seconds without such an entry after which the next one is reported again."""
_LOOP_GAP = STABLE_AFTER + MAX_PAUSE
"""The same for a resource that ran in between; slower failures are no restart loop."""
_REPEATED = ("failed", "notification-failed", "fencing-failed", FAILOVER)


class RepeatFilter:
    """Reads the history in order, and passes the first entries of each series.

    That is as many as make a restart loop; from then on, its problem stands for them.
    """

    def __init__(self) -> None:
        self._series: dict[tuple[str, ...], tuple[int, float]] = {}

    def is_repeat(self, entry: HistoryDocument) -> bool:
        """Count an entry, and tell whether to leave it out."""
        if entry["kind"] not in _REPEATED or entry["cause"].endswith(WAS_LOST):
            return False
        subject = entry["resource"].partition(":")[0] or entry["node"]
        operation, wall = entry_operation(entry), entry["at_wall"]
        is_failover = entry["kind"] == FAILOVER
        nodes = entry["subjects"][1:] if is_failover else ()
        key = (entry["kind"], subject, operation, *nodes)
        gap = _LOOP_GAP if is_failover or operation == "monitor" else _SERIES_GAP
        count, last_wall = self._series.get(key, (0, wall))
        count = count + 1 if abs(wall - last_wall) < gap else 1
        self._series[key] = count, wall
        return count > _SENT_MAX
