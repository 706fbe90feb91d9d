"""History as people remember it: a cause, and everything that followed from it.

What belongs together is not written in the log, so it is inferred: by the
transition, by the node that was lost, and else by coming soon after the rest.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from clusterd.state.documents import HistoryDocument, IncidentDocument

INCIDENT_GAP = 2.0
"""Seconds without anything after which what comes next has a cause of its own."""

_CONSEQUENCES = frozenset(
    {
        *("decided", "started", "stopped", "promoted", "demoted", "migrated"),
        "reloaded",
        *("node-released", "node-cleared", "node-online", "runner-anew", "move-ended"),
        "coordinator",
    }
)
_RELEASE_KINDS = frozenset({"node-released", "node-cleared"})


@dataclass
class _Incident:
    """An incident while its entries are gathered."""

    entries: list[HistoryDocument] = field(default_factory=list)
    ends: float = 0.0
    transitions: set[str] = field(default_factory=set)
    lost: set[str] = field(default_factory=set)

    def add(self, entry: HistoryDocument) -> None:
        """Add what happened next."""
        self.entries.append(entry)
        self.ends = max(self.ends, entry["at_wall"])
        if entry["transition"]:
            self.transitions.add(entry["transition"])
        if entry["kind"] == "node-lost":
            self.lost.add(entry["node"])


def incidents(entries: Iterable[HistoryDocument]) -> list[IncidentDocument]:
    """Return what happened (`entries` in the order of the log), the oldest first."""
    found: list[_Incident] = []
    latest: _Incident | None = None
    for entry in entries:
        incident = _find_incident(entry, found, latest)
        if incident is None:
            incident = _Incident()
            found.append(incident)
        incident.add(entry)
        latest = incident
    return [_document(each) for each in found]


def _find_incident(
    entry: HistoryDocument, found: list[_Incident], latest: _Incident | None
) -> _Incident | None:
    """Return the incident that `entry` belongs to, or None: it begins one."""
    for each in reversed(found):
        if entry["transition"] in each.transitions:
            return each
        if entry["kind"] in _RELEASE_KINDS and entry["node"] in each.lost:
            return each
    if (
        latest is None
        or entry["at_wall"] - entry["duration"] - latest.ends > INCIDENT_GAP
    ):
        return None
    if not _is_cause(entry):
        return latest
    # One request in several parts, or one fault that several things suffer from.
    causes = [each for each in latest.entries if _is_cause(each)]
    if causes and _cause_key(causes[-1]) != _cause_key(entry):
        return None
    return latest


def _is_cause(entry: HistoryDocument) -> bool:
    """Tell whether nothing that is known has led to this.

    What failed within a transition follows from it; a monitor found out by itself.
    """
    return entry["kind"] not in _CONSEQUENCES and not entry["transition"]


def _cause_key(entry: HistoryDocument) -> tuple[str, str]:
    return entry["kind"], entry["author"]


def _document(incident: _Incident) -> IncidentDocument:
    entries = incident.entries
    cause = next(filter(_is_cause, entries), entries[0])
    begun = min(each["at_wall"] for each in entries)
    return {
        "id": entries[0]["index"],
        "at_wall": begun,
        "seconds": round(incident.ends - begun, 3),
        "what": cause["text"],
        "why": "" if cause["cause"] in cause["text"] else cause["cause"],
        "author": cause["author"],
        "failures": sum(each["kind"] == "failed" for each in entries),
        "transitions": sorted(incident.transitions),
        "entries": entries,
    }


def incident_concerns(incident: IncidentDocument, names: frozenset[str]) -> bool:
    """Tell whether an incident concerns one of these nodes or resources."""
    return any(entry_concerns(each, names) for each in incident["entries"])


def entry_concerns(entry: HistoryDocument, names: frozenset[str]) -> bool:
    """Tell whether an entry is about one of these nodes or resources.

    A decision has no fields, only words: the second is the resource.
    """
    named = {entry["node"], entry["resource"], entry["resource"].partition(":")[0]}
    if entry["kind"] == "decided":
        words = entry["text"].partition(": ")[0].split()
        named = {*words, *(each.partition(":")[0] for each in words)}
    return not names.isdisjoint(named)
