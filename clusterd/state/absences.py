"""Decide until when the absence of a member is planned work.

`status`, the alerts and the history all use this. The history stores the result, so a
change of a limit needs a new log format.
"""

from collections.abc import Iterator

from clusterd.model.membership import (
    DAEMON_STOPPED,
    LEFT_UNFINISHED,
    Member,
    MemberState,
)
from clusterd.model.status import HoldKind
from clusterd.state.held_resources import held_resources
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby

RETURN_LIMIT = 600.0
"""Seconds for which a node that was put in standby, or added, may be absent."""
RESTART_LIMIT = 60.0
"""Seconds for which a node may be absent whose daemon was stopped without a standby."""


def drain_periods(state: Replicated, member: Member) -> Iterator[tuple[float, float]]:
    """Yield the beginning and the allowed length of a member's drain for a reboot."""
    for each in state.status.holds:
        is_own = (each.kind, each.node) == (HoldKind.STANDBY, member.name)
        if is_own and each.until_reboot:
            yield each.since_wall, RETURN_LIMIT


def absence_periods(state: Replicated, member: Member) -> list[tuple[float, float]]:
    """Return the periods in which a lost or offline member is expected to be away.

    Each is a Unix time and a number of seconds. There is none if the member has failed,
    or may still hold a resource.
    """
    is_lost = member.state is MemberState.LOST
    if member.reason == LEFT_UNFINISHED or (
        is_lost and held_resources(state, member.name)
    ):
        return []
    periods = [*drain_periods(state, member)]
    if member.reason == DAEMON_STOPPED:
        limit = RETURN_LIMIT if in_standby(member.name, state) else RESTART_LIMIT
        periods.append((member.since_wall, limit))
    return periods
