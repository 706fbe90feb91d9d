"""The JSON documents of alerts, and the names that the senders agree on."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Literal, NamedTuple, NotRequired, TypeAlias, TypedDict

from clusterd.state.documents import HistoryDocument, ProblemDocument

PROBLEM, RESOLVED, FAILOVER = "problem", "resolved", "failover"
INCIDENTS = "incidents"
"""The word in `events` that selects one `problem` and `resolved` for each incident."""
STEP = "!"
"""Begins a word of a problem's extent that stands for what an operator has to do."""
DELIVERY_TIMEOUT = 30.0
"""Seconds for one delivery; the same as for Pacemaker's alert agents."""
POSITION_PREFIX = "alerts-"

Phase: TypeAlias = Literal["opened", "updated", "resolved"]


class IncidentDetails(TypedDict):
    """The incident of an alert. All its alerts have the same `id`."""

    id: str
    phase: Phase
    began_wall: float
    problems: list[ProblemDocument]
    failovers: list[str]


class AlertDocument(HistoryDocument):
    """A history entry, or a failover or problem in the same form.

    A message that stands for several alerts has their number in `count`, and as many of
    the others as fit in `more`.
    """

    cluster: str
    problem: NotRequired[ProblemDocument]
    incident: NotRequired[IncidentDetails]
    count: NotRequired[int]
    more: NotRequired[list["AlertDocument"]]


class Problem(TypedDict):
    """The entries of one kind and subject, as `node` has seen them.

    `extent` has a word for each node, resource, entry and step, and for the severity
    `error`. A new word is reported again. In a ledger of incidents, `document` is the
    last headline, and `title` names the node's problem if that caused the incident.
    """

    document: ProblemDocument
    node: str
    extent: list[str]
    subject: NotRequired[str]
    title: NotRequired[str]
    began_wall: NotRequired[float]


Problems: TypeAlias = dict[str, Problem]


class Change(NamedTuple):
    """A difference from a ledger. `kind` is that of its alert, or empty for none."""

    kind: str
    key: str
    problem: Problem
    text: str = ""
    incident: IncidentDetails | None = None


def targets_of(params: Mapping[str, str]) -> list[str]:
    """Return the receivers of an `Alert`, each of which is served independently.

    They are named after the parameters. Several mail addresses are `mail_to.1` and so
    on, because a server may accept one and refuse another.
    """
    found = [name for name in ("url", "command") if params.get(name)]
    count = len(mail_addresses(params))
    numbered = [f"mail_to.{number}" for number in range(1, count + 1)]
    return found + (["mail_to"] if count == 1 else numbered)


def mail_addresses(params: Mapping[str, str]) -> list[str]:
    """Return the addresses in the parameter `mail_to`."""
    return params.get("mail_to", "").replace(",", " ").split()


def parameter_of(target: str) -> str:
    """Return the parameter that names a receiver from `targets_of`."""
    return target.partition(".")[0]


def headline(problem: ProblemDocument) -> str:
    """Return the severity, text and cause of a problem."""
    return ": ".join(distinct((problem["severity"], problem["text"], problem["cause"])))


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
