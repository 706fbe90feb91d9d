"""Group history entries into incidents: an event and its consequences.

The log does not record causality, so it is inferred from the transition id, from the
lost node, and otherwise from closeness in time. The cluster's retries of one operation
form one incident, however long the pauses between them are. So do the failures of a
restart loop, and the loss and return of a node.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from clusterd.model.names import InstanceName, history_name
from clusterd.model.reason import is_check_failure
from clusterd.state.documents import HistoryDocument, IncidentDocument
from clusterd.views.alerts.messages import is_position_entry
from clusterd.views.legacy_text import entry_operation, entry_subjects

INCIDENT_GAP = 2.0
"""Seconds without an event after which the next one starts a new incident."""
_LOOP_GAP = 120.0
"""Seconds within which another failed monitor continues the incident of a resource.
That is twice the longest pause between restarts."""

_CONSEQUENCES = frozenset(
    {
        *("decided", "started", "stopped", "promoted", "demoted", "migrated"),
        *("reloaded", "rollout-halted", "rejected", "notification-failed"),
        *("node-released", "node-cleared", "node-online", "runner-anew", "move-ended"),
        *("coordinator", "writer", "proxy-outdated", "proxy-updated"),
    }
)
_WITHOUT_CONSEQUENCES = frozenset({"observed", "repaired"})
_SUCCESS_KINDS = frozenset({"started", "stopped", "promoted", "demoted", "reloaded"})
_AFTER_LOSS = frozenset({"node-released", "node-cleared", "node-online"})


@dataclass
class _Incident:
    """An incident that is being collected."""

    entries: list[HistoryDocument] = field(default_factory=list)
    ends: float = 0.0
    transitions: set[str] = field(default_factory=set)
    lost: set[str] = field(default_factory=set)
    nodes: set[str] = field(default_factory=set)
    """The nodes that its causes are about."""
    failed: dict[tuple[str, str], float] = field(default_factory=dict)
    """By operation and primitive, the time of the last failure that is a cause."""

    def add(self, entry: HistoryDocument) -> None:
        """Append the next entry."""
        self.entries.append(entry)
        self.ends = max(self.ends, entry["at_wall"])
        if entry["transition"]:
            self.transitions.add(entry["transition"])
        if entry["kind"] == "node-lost":
            self.lost.add(entry["node"])
        elif entry["kind"] == "node-online":
            self.lost.discard(entry["node"])
        elif entry["kind"] == "failed" and _is_cause(entry):
            self.failed[_task(entry)] = entry["at_wall"]
        if entry["node"] and _is_cause(entry):
            self.nodes.add(entry["node"])


def incidents(entries: Iterable[HistoryDocument]) -> list[IncidentDocument]:
    """Group `entries`, which are in log order, into incidents, oldest first."""
    found: list[_Incident] = []
    latest: _Incident | None = None
    for entry in entries:
        if is_position_entry(entry):
            continue
        incident = _find_incident(entry, found, latest)
        if incident is None:
            incident = _Incident()
            found.append(incident)
        incident.add(entry)
        if entry["kind"] not in _WITHOUT_CONSEQUENCES:
            latest = incident
    return [_document(each) for each in _merge_retries(found)]


def _merge_retries(found: list[_Incident]) -> list[_Incident]:
    """Add each retry to the first one, until the operation has succeeded."""
    merged: list[_Incident] = []
    failing: dict[tuple[str, str], _Incident] = {}
    for incident in found:
        entries, target = incident.entries, incident
        failed = [_task(each) for each in entries if each["kind"] == "failed"]
        done = [_task(each) for each in entries if each["kind"] in _SUCCESS_KINDS]
        if _is_unprompted(entries):
            earlier = (failing[each] for each in failed or done if each in failing)
            target = next(earlier, incident)
            if failed:
                failing.setdefault(failed[0], target)
        for each in done:
            failing.pop(each, None)
        if target is incident:
            merged.append(incident)
        else:
            for entry in entries:
                target.add(entry)
    return merged


def _is_unprompted(entries: list[HistoryDocument]) -> bool:
    """Tell whether an incident begins with a transition that no event explains."""
    return bool(entries[0]["transition"]) and not any(map(_is_cause, entries))


def _task(entry: HistoryDocument) -> tuple[str, str]:
    return entry_operation(entry), history_name(InstanceName(entry["resource"]))


def _find_incident(
    entry: HistoryDocument, found: list[_Incident], latest: _Incident | None
) -> _Incident | None:
    """Return the incident that `entry` belongs to; None if it starts a new one."""
    task = _task(entry) if entry["kind"] == "failed" and _is_cause(entry) else None
    for each in reversed(found):
        if entry["transition"] in each.transitions:
            return each
        if entry["kind"] in _AFTER_LOSS and entry["node"] in each.lost:
            return each
        if task in each.failed and entry["at_wall"] - each.failed[task] <= _LOOP_GAP:
            return each
    if (
        latest is None
        or entry["at_wall"] - entry["duration"] - latest.ends > INCIDENT_GAP
    ):
        return None
    if entry["kind"] in ("joined", "self-reset", *_WITHOUT_CONSEQUENCES):
        return None
    if entry["kind"] == "decided" and is_check_failure(
        entry["text"].partition(": ")[2]
    ):
        return None
    if entry["kind"] == "node-online":
        return _arrival_incident(entry, found, latest)
    if not _is_cause(entry):
        return latest
    # Keep a multi-part request, or one fault with several victims, together.
    causes = [each for each in latest.entries if _is_cause(each)]
    if causes and _cause_key(causes[-1]) != _cause_key(entry):
        return None
    return latest


def _arrival_incident(
    entry: HistoryDocument, found: list[_Incident], latest: _Incident
) -> _Incident | None:
    """Return the incident of a node that comes online; never that of another node."""
    for each in reversed(found):
        is_recent = entry["at_wall"] - each.ends <= INCIDENT_GAP
        if is_recent and entry["node"] in each.nodes:
            return each
    return None if latest.nodes else latest


def _is_agent_attribute(entry: HistoryDocument) -> bool:
    """Tell whether an agent has set an attribute, such as a promotion score."""
    return entry["kind"] == "attribute" and bool(entry["resource"])


def _is_cause(entry: HistoryDocument) -> bool:
    """Tell whether an entry is an initial event rather than a consequence.

    A failure within a transition is a consequence; a failed recurring monitor is not.
    """
    if _is_agent_attribute(entry):
        return False
    return entry["kind"] not in _CONSEQUENCES and not entry["transition"]


def _cause_key(entry: HistoryDocument) -> tuple[str, str, int]:
    """Return the key that the parts of one cause share; versions never share one."""
    version = entry["index"] if entry["kind"] == "configured" else 0
    return entry["kind"], entry["author"], version


def _document(incident: _Incident) -> IncidentDocument:
    entries = incident.entries
    cause = next(filter(_is_cause, entries), None) or _retry_summary(entries)
    if cause["kind"] == "failed" and _is_cause(cause):
        task = operation, name = _task(cause)
        alike = [e for e in entries if e["kind"] == "failed" and _task(e) == task]
        if alike[-1]["at_wall"] - cause["at_wall"] > INCIDENT_GAP:
            text = f"{operation} of {name} failed {len(alike)} times"
            cause = {**alike[-1], "text": text}
    start = min(each["at_wall"] for each in entries)
    return {
        "id": entries[0]["index"],
        "at_wall": start,
        "seconds": round(incident.ends - start, 3),
        "what": cause["text"],
        "why": "" if cause["cause"] in cause["text"] else cause["cause"],
        "author": cause["author"],
        "failures": sum(each["kind"] == "failed" for each in entries),
        "transitions": sorted(incident.transitions),
        "entries": sorted(entries, key=lambda each: each["at_wall"]),
    }


def _retry_summary(entries: list[HistoryDocument]) -> HistoryDocument:
    """Return the headline of an incident without a cause: its failures, if any."""
    failures = [each for each in entries if each["kind"] == "failed"]
    if not failures or not _is_unprompted(entries):
        return next((e for e in entries if not _is_agent_attribute(e)), entries[0])
    task = operation, name = _task(failures[0])
    results = [e for e in entries if e["kind"] != "decided" and _task(e) == task]
    attempts = [each for each in results if each["kind"] == "failed"]
    text = attempts[0]["text"]
    if len(attempts) > 1:
        text = f"{operation} of {name} failed {len(attempts)} times"
    last = results[-1]
    is_other_instance = (
        last["resource"] != name and last["node"] != attempts[-1]["node"]
    )
    if last["kind"] in _SUCCESS_KINDS and not is_other_instance:
        return {**attempts[-1], "text": f"{text}, then succeeded", "cause": ""}
    return {**attempts[-1], "text": text}


def incident_concerns(incident: IncidentDocument, names: frozenset[str]) -> bool:
    """Tell whether an incident concerns one of these nodes or resources."""
    return any(entry_concerns(each, names) for each in incident["entries"])


def entry_concerns(entry: HistoryDocument, names: frozenset[str]) -> bool:
    """Tell whether an entry is about one of these nodes or resources."""
    named = (entry["node"], entry["resource"], *entry_subjects(entry))
    return any(each in names or each.partition(":")[0] in names for each in named)
