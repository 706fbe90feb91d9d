"""The JSON documents of alerts, and the names that the senders agree on."""

from collections.abc import Iterable, Sequence
from typing import NotRequired

from clusterd.state.documents import HistoryDocument, ProblemDocument

PROBLEM, RESOLVED, FAILOVER = "problem", "resolved", "failover"
TARGETS = ("url", "command", "mail_to")
"""The agent's parameters that name a receiver. Each is served independently."""
DELIVERY_TIMEOUT = 30.0
"""Seconds for one delivery; the same as for Pacemaker's alert agents."""
POSITION_PREFIX = "alerts-"


class AlertDocument(HistoryDocument):
    """A history entry, or a failover or problem in the same form.

    A message that stands for several alerts has their number in `count`, and as many of
    the others as fit in `more`.
    """

    cluster: str
    problem: NotRequired[ProblemDocument]
    count: NotRequired[int]
    more: NotRequired[list["AlertDocument"]]


def position_names(alert: str, targets: Sequence[str]) -> dict[str, str]:
    """Return, by target, the cluster attribute with its position in the history.

    The first target has the name under which version 0.4.0 stores its only position.
    """
    base = POSITION_PREFIX + alert
    return {e: base if e == targets[0] else f"{base}/{e}" for e in targets}


def is_position_entry(entry: HistoryDocument) -> bool:
    """Tell whether a history entry only records the position of an `Alert`."""
    owner = entry["resource"].removeprefix(POSITION_PREFIX)  # As written by 0.4.0.
    names = (POSITION_PREFIX + each for each in (entry["resource"], owner))
    return (
        entry["kind"] == "attribute"
        and bool(entry["resource"])
        and any(entry["text"].startswith(f"cluster attribute {e}") for e in names)
    )


def distinct(texts: Iterable[str]) -> list[str]:
    """Return the texts that are not empty, each once, in order."""
    return [*dict.fromkeys(filter(None, texts))]
