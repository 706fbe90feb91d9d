"""Queue the alerts for one receiver: retry them, and merge them if there are many."""

import json
from dataclasses import dataclass
from typing import Generic, TypeVar

from clusterd.views.alerts.messages import FAILOVER, PROBLEM, RESOLVED, AlertDocument

T = TypeVar("T")

RETRY_DELAYS = (1.0, 2.0, 4.0, 8.0)
"""Seconds to wait after each failed attempt; the last one is repeated."""
SINGLE_MAX = 5
"""The longest queue whose alerts are sent one by one."""
WAIT_MAX = 10.0
"""Seconds in the queue after which alerts are merged, so that they catch up."""
BURST, REFILL_INTERVAL = 20, 3.0
"""The rate limit: this many messages at once, then one in this many seconds."""
_MORE_SIZE_MAX = 80_000
"""Characters of JSON. A message has to fit in an environment variable."""


@dataclass(frozen=True, slots=True)
class _Item(Generic[T]):
    alert: AlertDocument
    receipt: T
    queued_at: float


class Outbox(Generic[T]):
    """The undelivered alerts in order, each with a receipt for its sender's record.

    With `merges`, an alert is retried until it is delivered. Without, each alert is a
    message of its own, has no rate limit, and is dropped after the last retry.
    """

    def __init__(self, *, merges: bool = True) -> None:
        self._merges = merges
        self._items: list[_Item[T]] = []
        self._taken = 0
        self._failures = 0
        self._retry_at = 0.0
        self._refilled_at = 0.0
        """When the rate limit allows a whole burst again."""

    def __len__(self) -> int:
        return len(self._items)

    @property
    def is_sending(self) -> bool:
        """Whether a message was taken and is not finished."""
        return bool(self._taken)

    def add(self, alert: AlertDocument, receipt: T, now: float) -> None:
        """Queue an alert."""
        self._items.append(_Item(alert, receipt, now))

    def clear(self) -> None:
        """Drop the alerts, except those that are being sent."""
        del self._items[self._taken :]
        self._failures = 0

    def take(self, now: float) -> AlertDocument | None:
        """Return the message to send now, if any; `finish` must follow."""
        allowed = BURST - max(0.0, self._refilled_at - now) / REFILL_INTERVAL
        if self._taken or not self._items or now < self._retry_at:
            return None
        if self._merges and allowed < 1:
            return None
        first = self._items[0]
        is_late = now - first.queued_at > WAIT_MAX
        is_long = len(self._items) > min(SINGLE_MAX, allowed)
        if not (self._merges and (is_late or is_long)):
            self._taken = 1
            return first.alert
        self._taken = len(self._items)
        alerts = [each.alert for each in self._items]
        # A receiver that rejects one kind of alert must not block the later ones.
        is_rejected = self._failures >= len(RETRY_DELAYS)
        return _merged(alerts[-1] if is_rejected else _most_urgent(alerts), alerts)

    def finish(self, now: float, *, is_delivered: bool) -> list[T]:
        """End an attempt; return the receipts of the alerts that left the queue."""
        taken, self._taken = self._taken, 0
        if is_delivered:
            self._refilled_at = max(self._refilled_at, now) + REFILL_INTERVAL
        else:
            self._failures += 1
            self._retry_at = now + RETRY_DELAYS[: self._failures][-1]
            if self._merges or self._failures < len(RETRY_DELAYS):
                return []
        self._failures = 0
        done, self._items = self._items[:taken], self._items[taken:]
        return [each.receipt for each in done]


def _most_urgent(alerts: list[AlertDocument]) -> AlertDocument:
    """Of the alerts about one problem, only the latest counts: it may be its end."""
    latest: dict[object, AlertDocument] = {}
    for number, each in enumerate(alerts):
        problem = each.get("problem")
        key = (problem["kind"], problem["what"]) if problem else number
        latest[each["incident"]["id"] if "incident" in each else key] = each
    return max(latest.values(), key=_rank)


def _rank(alert: AlertDocument) -> tuple[bool, ...]:
    is_problem = alert["kind"] == PROBLEM
    is_error = is_problem and alert["problem"]["severity"] == "error"
    return is_error, is_problem, alert["kind"] == FAILOVER, alert["kind"] == RESOLVED


def _merged(head: AlertDocument, alerts: list[AlertDocument]) -> AlertDocument:
    if len(alerts) == 1:
        return head
    more, size = [], 0
    for each in alerts:
        size += len(json.dumps(each))
        if each is not head and size < _MORE_SIZE_MAX:
            more.append(each)
    text = f"{head['text']} (and {len(alerts) - 1} more)"
    return {**head, "text": text, "count": len(alerts), "more": more}
