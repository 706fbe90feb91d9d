"""The rules that the incidents of alerts and those of `history` have in common.

Alerts apply them to the problems of `status`, and `history` to past events. Clients
import this module, so it must not import the configuration model.
"""

from collections.abc import Sequence

HOLD = 2.0
"""Seconds for which a problem must have begun, changed or ended to count."""
GATHER = 10.0
"""Seconds between a fault and its message, in which a failover usually completes."""
QUIET = 20.0
"""Seconds without a problem after which an incident is over."""
RELATED = 60.0
"""Seconds after a change of an incident or node in which new problems belong to it."""
START_GRACE = 60.0
"""Seconds for which a new daemon waits for its first quorum without an incident."""
QUORUM, REMOTES = "quorum", "remote members"
"""The subjects that are neither a service nor one node."""
_REPEAT_MIN, _REPEAT_MAX = 60.0, 600.0


def node_subject(name: str) -> str:
    """Return the subject of the incidents of a full member."""
    return f"node {name}"


def failures_end(walls: Sequence[float]) -> float:
    """Return when a series of failures at these times ends, unless another follows.

    That is after a minute, and after twice the last interval of up to ten minutes.
    """
    interval = walls[-1] - walls[-2:][0]
    return walls[-1] + max(_REPEAT_MIN, 2 * interval if interval <= _REPEAT_MAX else 0)
