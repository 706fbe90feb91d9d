"""Find the failovers in the history.

A failover is a start or promotion that follows a failure, a failed check or a lost
node. The log does not record causality, so it is inferred from the order of entries.
"""

from dataclasses import dataclass, replace

from clusterd.model.reason import is_check_failure
from clusterd.state.documents import HistoryDocument
from clusterd.views.alerts.messages import FAILOVER
from clusterd.views.incidents import shown_text
from clusterd.views.legacy_text import entry_operation, entry_subjects

REACTION_TIME = 10.0
"""Seconds after a fault in which the cluster's decisions count as its consequences,
whatever an operator does meanwhile."""
WAS_LOST = " was lost"
"""Ends the cause of a failover from a lost node."""
_RELEASES = ("node-cleared", "node-released", "fencing", "fenced")
_PROMOTED = "/promoted"
"""Appended to a primitive's name, this stands for its promoted role."""


@dataclass(frozen=True, slots=True)
class _Fault:
    """Why something has stopped running on `node`."""

    node: str
    cause: str
    at_wall: float
    is_loss: bool = False
    is_superseded: bool = False
    """An operator has acted since, which explains the next decision."""


class FailoverFinder:
    """Reads the history in order. Its keys are instances and promoted roles."""

    def __init__(self) -> None:
        self._places: dict[str, str] = {}
        """Where each key runs; empty if it is stopped, missing if that is unknown."""
        self._faults: dict[str, _Fault] = {}
        self._loss: _Fault | None = None
        """The latest loss of a node, for the keys whose place is unknown."""
        self._transition = ""
        self._cause = ""
        """The fault to which that transition, the latest, responds."""

    def read(self, entry: HistoryDocument) -> HistoryDocument | None:
        """Return the failover that `entry` completes, if any."""
        kind, name = entry["kind"], entry["resource"]
        if kind in ("started", "migrated"):
            return self._on_arrival(name, entry)
        if kind == "promoted":
            return self._on_arrival(_role(name), entry)
        if kind in ("stopped", "demoted"):
            self._on_departure(name if kind == "stopped" else _role(name), entry)
        elif kind == "decided":
            self._on_decision(entry)
        elif kind == "failed":
            self._on_failure(entry)
        elif kind == "node-lost" or kind in _RELEASES:
            self._on_loss(entry)
        elif kind == "node-online":
            self._loss = None
            # A clone instance that starts there fills a vacancy, and has not moved.
            faults = self._faults.items()
            self._faults = {k: v for k, v in faults if not (v.is_loss and ":" in k)}
        elif entry["author"] and not entry["author"].startswith("agent "):
            self._on_operator(entry["at_wall"])
        return None

    def _on_failure(self, entry: HistoryDocument) -> None:
        name, node, action = entry["resource"], entry["node"], entry_operation(entry)
        if action == "reload" or (action == "monitor" and entry["transition"]):
            return  # If a recovery follows a reload or a probe, its decision says so.
        fault = _Fault(node, f"{shown_text(entry)}: {entry['cause']}", entry["at_wall"])
        self._faults[name] = fault
        # A failed promotion beside a promoted instance has not taken the role away.
        place = self._places.get(_role(name), node)
        if place == node or (action == "promote" and not place):
            self._faults[_role(name)] = fault

    def _on_loss(self, entry: HistoryDocument) -> None:
        node = entry["node"]
        self._loss = _Fault(node, node + WAS_LOST, entry["at_wall"], is_loss=True)
        for key, place in self._places.items():
            if place == node:
                self._faults[key] = self._loss
                if entry["kind"] == "node-released":
                    self._places[key] = ""

    def _on_operator(self, at_wall: float) -> None:
        for key, each in self._faults.items():
            if at_wall - each.at_wall > REACTION_TIME:
                self._faults[key] = replace(each, is_superseded=True)
        self._loss = None

    def _on_decision(self, entry: HistoryDocument) -> None:
        if entry["transition"] != self._transition:
            self._transition, self._cause = entry["transition"], ""
        verb, reason = entry_operation(entry), shown_text(entry).partition(": ")[2]
        name, *nodes = entry_subjects(entry) or [""]
        key = _role(name) if verb in ("promote", "demote") else name
        if verb == "fence":  # Its subject is a node.
            return
        if key in self._faults and self._faults[key].is_superseded:
            del self._faults[key]
        is_start, loss = verb in ("start", "promote"), self._loss
        if loss and key not in self._places and (is_start or loss.node in nodes[:1]):
            self._faults.setdefault(key, loss)
        if is_start:
            return
        if key in self._faults and self._faults[key].node in nodes[:1]:
            self._cause = self._cause or self._faults[key].cause
        elif verb == "recover" or is_check_failure(reason):
            self._cause = self._cause or reason

    def _on_departure(self, key: str, entry: HistoryDocument) -> None:
        """Dependents stop in the transition that responds to a fault."""
        node, known = entry["node"], self._faults.get(key)
        if self._places.get(key) not in (None, "", node) and known is None:
            return  # A second instance, which the cluster had not started.
        self._places[key] = ""
        if known is not None and known.node == node:
            return
        if self._cause and entry["transition"] == self._transition:
            self._faults[key] = _Fault(node, self._cause, entry["at_wall"])
        else:
            self._faults.pop(key, None)

    def _on_arrival(self, key: str, entry: HistoryDocument) -> HistoryDocument | None:
        name, node = entry["resource"], entry["node"]
        self._places[key] = node
        fault = self._take_fault(key, node)
        if fault is None or (fault.is_loss and ":" in key and fault.node == node):
            return None  # A clone instance that returns with its node did not move.
        what = name if key == name else f"the promoted role of {name.partition(':')[0]}"
        what = entry.get("title", what)
        change = f"moved from {fault.node} to {node}"
        if fault.node == node:
            change = f"was {'restarted' if key == name else 'restored'} on {node}"
        failover: HistoryDocument = {
            **entry,
            "kind": FAILOVER,
            "text": f"failover: {what} {change}: {fault.cause}",
            "cause": fault.cause,
            "subjects": [name, fault.node, node],
        }
        failover.pop("summary", None)
        return failover

    def _take_fault(self, key: str, node: str) -> _Fault | None:
        """Return and forget the fault that the arrival of `key` on `node` ends.

        Clone instances that start together may exchange their numbers.
        """
        fault = self._faults.pop(key, None)
        clone, is_instance, _ = key.partition(":")
        if fault is not None and fault.node != node and is_instance:
            for other, local in self._faults.items():
                if other.startswith(f"{clone}:") and local.node == node:
                    self._faults[other] = fault
                    return local
        return fault


def _role(instance: str) -> str:
    return instance.partition(":")[0] + _PROMOTED
