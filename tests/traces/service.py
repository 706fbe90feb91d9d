"""The state behind the recording agent: what runs where, and the calls so far."""

from dataclasses import dataclass
from itertools import count

_META = "OCF_RESKEY_CRM_meta_"
_LISTS = ("start", "stop", "promote", "demote", "active", "promoted", "unpromoted")
_MONITOR_STATUS = {None: 7, "started": 0, "promoted": 8}


@dataclass
class Call:
    """One run of the agent. `began` and `ended` number the events of all nodes."""

    resource: str
    action: str
    """For a notification, its type and operation, as in `pre-promote`."""
    node: str
    lists: str
    """The nodes in a notification's lists, as in `stop=n3 active=n1,n2,n3`."""
    began: int
    ended: int = 0
    outcome: str = "success"
    """How it is to end: `success`, `failure` or `timeout`; `held` until that is set."""
    status: int | None = None
    """The exit status; None if it was killed."""

    @property
    def may_return(self):
        return self.outcome in ("success", "failure")


class Service:
    """All resources of all nodes. It records no monitor that finds nothing new."""

    def __init__(self):
        self.calls = []
        self.held = None
        self._hold = None
        self._roles = {}
        self._failing = set()
        self._crashed = set()
        self._events = count(1)

    def record(self, hold=None):
        """Begin a new record. Hold the next call of this resource, action and node."""
        if self.held is not None and not self.held.ended:
            self.held.outcome = "success"
        self.calls, self.held, self._hold = [], None, hold

    def nodes_of(self, resource, role=None):
        """Return the nodes on which a resource runs, or has this role."""
        return sorted(
            node
            for (name, node), found in self._roles.items()
            if name == resource and role in (None, found)
        )

    def crash(self, resource, node):
        """End an instance just before its next monitor."""
        self._crashed.add((resource, node))

    def fail_next_monitor(self, resource, node):
        self._failing.add((resource, node))

    def begin(self, node, action, environment):
        """Return the call for an agent that has just been executed."""
        resource = environment["OCF_RESOURCE_INSTANCE"].partition(":")[0]
        lists = ""
        if action == "notify":
            kind = environment[f"{_META}notify_type"]
            action = f"{kind}-{environment[f'{_META}notify_operation']}"
            lists = format_lists(
                {e: environment[f"{_META}notify_{e}_uname"].split() for e in _LISTS}
            )
        call = Call(resource, action, node, lists, next(self._events))
        key = (resource, node)
        if self.held is None and (resource, action, node) == self._hold:
            call.outcome = "held"
            self.held = call
        elif action == "monitor" and key in self._failing:
            self._failing.remove(key)
            call.outcome = "failure"
        elif action == "monitor" and key in self._crashed:
            self._crashed.remove(key)
            del self._roles[key]
        elif action == "monitor":
            return call
        self.calls.append(call)
        return call

    def finish(self, call):
        """End a call that may return, and return its exit status."""
        call.status = 1 if call.outcome == "failure" else self._perform(call)
        call.ended = next(self._events)
        return call.status

    def kill(self, call):
        """End a call that the manager has killed. It has no effect."""
        call.ended = next(self._events)

    def _perform(self, call):
        key = (call.resource, call.node)
        match call.action:
            case "monitor":
                return _MONITOR_STATUS[self._roles.get(key)]
            case "start" | "migrate_from":
                self._roles.setdefault(key, "started")
            case "stop" | "migrate_to":
                self._roles.pop(key, None)
            case "promote" | "demote" if key not in self._roles:
                return 7
            case "promote":
                self._roles[key] = "promoted"
            case "demote":
                self._roles[key] = "started"
        return 0


def format_lists(lists):
    """Return the lists that are not empty; the order within a list has no meaning."""
    return " ".join(f"{e}={','.join(sorted(lists[e]))}" for e in _LISTS if lists.get(e))
