"""Decide whether a group of history entries is a fault, how severe, and about what.

The results correspond to the severity and the subject of an alert's incident.
"""

from collections.abc import Iterator, Sequence

from clusterd.model.names import InstanceName, history_name
from clusterd.model.reason import LEASE_ENDED
from clusterd.state.documents import HistoryDocument
from clusterd.views.incident_rules import GATHER, QUORUM, node_subject
from clusterd.views.legacy_text import entry_operation

NO_QUORUM, QUORUM_REGAINED = "no-quorum", "quorum-regained"
"""The kinds of the entries for a loss of quorum that lasts, and one that has ended."""
_SEVERITIES = {
    **dict.fromkeys(("node-lost", "fencing-failed", "power-on-failed"), "error"),
    **dict.fromkeys(("self-reset", "rejoin-failed", "failed"), "error"),
    **dict.fromkeys((NO_QUORUM, QUORUM_REGAINED), "error"),
    **dict.fromkeys(("fencing", "fenced", "thawed", "isolated"), "warning"),
    **dict.fromkeys(("rollout-halted", "notification-failed"), "warning"),
    "proxy-outdated": "warning",
}
_RECOVERIES = ("started", "promoted", "migrated", "reloaded")


def entry_severity(entry: HistoryDocument) -> str:
    """Return `error` or `warning` if an entry by itself reports a fault, else ""."""
    if "planned_until_wall" in entry:
        return ""
    return entry.get("severity") or _SEVERITIES.get(entry["kind"], "")


def primitive_of(entry: HistoryDocument) -> str:
    """Return the entry's resource without an instance number."""
    return history_name(InstanceName(entry["resource"]))


def service_of_entry(entry: HistoryDocument) -> str:
    """Return the service of an entry; older daemons only name the resource."""
    return entry.get("service") or primitive_of(entry)


def is_overdue(
    entry: HistoryDocument, entries: Sequence[HistoryDocument], now_wall: float
) -> bool:
    """Tell whether the node of a planned shutdown has not returned in time."""
    if "planned_until_wall" not in entry:
        return False
    returns = (
        each["at_wall"]
        for each in entries
        if each["kind"] in ("node-online", "left") and each["node"] == entry["node"]
        if each["index"] > entry["index"]
    )
    return min(returns, default=now_wall) > entry["planned_until_wall"]


def verdict(
    entries: Sequence[HistoryDocument], now_wall: float
) -> tuple[str, list[str]]:
    """Return the severity and the subjects of an incident; both empty if planned."""
    faults = [*_faults(entries, now_wall)]
    severities = {severity for severity, _ in faults}
    subjects = [*dict.fromkeys(subject for _, subject in faults)]
    if QUORUM in subjects and not is_cut_off(entries):
        return "error", [QUORUM]
    nodes = [each for each in subjects if each.startswith(node_subject(""))]
    return min(severities, default=""), nodes or subjects


def is_cut_off(entries: Sequence[HistoryDocument]) -> bool:
    """Tell whether other nodes had quorum during each loss of it in `entries`."""
    losses = (e for e in entries if e["kind"] in (NO_QUORUM, QUORUM_REGAINED))
    return all(any(evicts_during(e, loss) for e in entries) for loss in losses)


def evicts_during(entry: HistoryDocument, loss: HistoryDocument) -> bool:
    """Tell whether `entry` evicts the node of `loss` well before it regained quorum."""
    is_eviction = entry["kind"] == "node-lost" and entry["node"] == loss["node"]
    return is_eviction and entry["at_wall"] < loss["at_wall"] - loss["duration"] / 4


def _faults(
    entries: Sequence[HistoryDocument], now_wall: float
) -> Iterator[tuple[str, str]]:
    """Yield the severity and the subject of each fault."""
    losses = [each for each in entries if each["kind"] == "node-lost"]
    for each in entries:
        kind, severity = each["kind"], entry_severity(each)
        if is_overdue(each, entries, now_wall) or (
            kind == "failed" and _is_brief(each, entries)
        ):
            severity = "warning"
        # A lease that ends during the loss of another node is a consequence of that.
        is_consequence = each["cause"] == LEASE_ENDED and each not in losses[:1]
        if not severity or is_consequence:
            continue
        if kind in (NO_QUORUM, QUORUM_REGAINED):
            yield severity, QUORUM
        else:
            yield severity, service_of_entry(each) or node_subject(each["node"])


def _is_brief(failure: HistoryDocument, entries: Sequence[HistoryDocument]) -> bool:
    """Tell whether a failure was a probe's, or was over before an alert was due."""
    if entry_operation(failure) == "monitor" and failure["transition"]:
        return True
    return any(
        each["kind"] in _RECOVERIES
        and 0 <= each["at_wall"] - failure["at_wall"] <= GATHER
        and primitive_of(each) == primitive_of(failure)
        for each in entries
    )
