"""Leave out the history entries that a failing resource repeats without end."""

from clusterd.state.documents import HistoryDocument
from clusterd.views.alerts.failovers import WAS_LOST
from clusterd.views.alerts.messages import FAILOVER
from clusterd.views.legacy_text import entry_operation

_SENT_MAX = 3
SERIES_GAP = 300.0
"""Seconds without such an entry after which the next one is reported again."""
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
        key, wall = (entry["kind"], subject, entry_operation(entry)), entry["at_wall"]
        count, last_wall = self._series.get(key, (0, wall))
        count = count + 1 if abs(wall - last_wall) < SERIES_GAP else 1
        self._series[key] = count, wall
        return count > _SENT_MAX
