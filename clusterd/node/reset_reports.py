"""Tell the log about the guard: if it can reset, an overdue stop, its deferrals."""

from collections.abc import Iterator

from clusterd.model.format_changes import SELF_RESET_FORMAT
from clusterd.model.membership import Member, ResetAbility
from clusterd.model.names import NodeName
from clusterd.node.lease import LeaseHolder
from clusterd.state.command import Command, ReportResetAbility, ReportStops
from clusterd.state.replicated import Replicated

REPEAT_INTERVAL = 2.0
"""Seconds after which a report that the log does not show is proposed again."""


class ResetReports:
    """Compares what the guard has said with this node's member record."""

    def __init__(self, node: NodeName) -> None:
        self._node = node
        self.ability: ResetAbility | None = None
        """None until the guard has answered."""
        self.overdue_session = 0
        self._proposed: list[Command] = []
        self._repeat_at = 0.0

    def take(self, state: Replicated, lease: LeaseHolder, now: float) -> list[Command]:
        """Return the reports to propose now."""
        own = state.member(self._node)
        if own is None or state.format < SELF_RESET_FORMAT or state.destroyed_by:
            return []
        missing = list(self._missing(own, lease, now))
        if missing == self._proposed and now < self._repeat_at:
            return []
        self._proposed, self._repeat_at = missing, now + REPEAT_INTERVAL
        return missing

    def _missing(
        self, own: Member, lease: LeaseHolder, now: float
    ) -> Iterator[Command]:
        session = own.session
        if lease.is_valid(now):
            if self.ability is not None and self.ability is not own.reset_ability:
                yield ReportResetAbility(node=own.name, ability=self.ability)
            if 0 < own.overdue_session < session:
                yield ReportStops(node=own.name, session=session, is_overdue=False)
            if lease.confirmation is not None:
                yield lease.confirmation
        elif (
            lease.is_releasing and own.overdue_session < session == self.overdue_session
        ):
            yield ReportStops(node=own.name, session=session, is_overdue=True)
