"""Read from the history which changes recover from a failure, and which are planned.

A failure of a resource or node makes the scheduler's next decisions a recovery, until
an operator requests something. A resource stays in its recovery until it has started
again, whatever is requested meanwhile.
"""

from collections import defaultdict
from typing import NamedTuple

from clusterd.model.exclusive import release_of
from clusterd.model.history import HistoryEntry
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import DAEMON_STOPPED
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.resource import Clone
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import HoldKind
from clusterd.state.history import HISTORY_KEPT
from clusterd.state.replicated import Replicated
from clusterd.views.relations import prerequisites

STEP_GAP = 10.0
"""Seconds within which planned work takes its next step, if no operation is running."""

_REQUESTS = frozenset(
    {"configured", "load-balancer", "move", "restart", "reload", "joined", "left"}
    | {"restore-confirmed"}
    | {f"{each.value}{end}" for each in HoldKind for end in ("", "-ended")}
)
_NODE_FAULTS = ("node-lost", "runner-anew", "isolated")
_ARRIVALS = ("started", "migrated", "promoted")
_RESULTS = (*_ARRIVALS, "stopped", "demoted", "reloaded")
_ROLE_CHANGES = ("promote", "demote", "promoted", "demoted")
_OF_RUNNING = ("stop", "restart", "move", "migrate", "demote")
"""The decisions that show that their subject was running."""


class Part(NamedTuple):
    """A primitive, its instance on `node` if it is cloned, or its promoted role."""

    name: ResourceName
    node: str = ""
    is_role: bool = False


class Recoveries:
    """The result of reading the history. Resources are given by top-level name."""

    def __init__(self, state: Replicated) -> None:
        self._state = state
        self.parts: defaultdict[str, set[Part]] = defaultdict(set)
        """What a failure has stopped, and has not been started since."""
        self.awaited: defaultdict[str, set[Part]] = defaultdict(set)
        """What has been decided without a failure, and has not been started yet."""
        self.results: defaultdict[str, list[HistoryEntry]] = defaultdict(list)
        """The successful operations that no failure has caused, oldest first."""
        self.requested_wall = self.progress_wall = float("-inf")
        self.busy_since_wall = float("-inf")
        """When the work began that has continued without a gap to `progress_wall`."""
        self._is_all_affected = _begins_in_recovery(state)
        self._affected: set[str] = set()
        self._held: defaultdict[str, set[Part]] = defaultdict(set)
        self._standby: set[str] = set()
        self._lost: set[str] = set()
        for each in state.history:
            self._read(each)

    def follows_failure(self, top: str) -> bool:
        """Tell whether a failure that concerns `top` is newer than every request."""
        return self._is_all_affected or top in self._affected

    def _read(self, entry: HistoryEntry) -> None:
        kind = entry.kind
        if kind == "attribute" and not entry.resource:
            # Scripts set these all the time, so only the decisions that follow count.
            self._is_all_affected, self._affected = False, set()
        elif kind in _REQUESTS:
            self._is_all_affected, self._affected = False, set()
            self.requested_wall = entry.at_wall
            self._note_progress(entry)
        elif kind in ("node-online", "runner-anew"):
            self._note_progress(entry)
        if kind == "standby":
            self._standby.add(entry.node)
        elif kind == "node-online":
            self._lost.discard(entry.node)
        elif kind in _NODE_FAULTS:
            self._read_node_fault(entry)
        elif kind == "decided" and entry.subjects:
            self._note_progress(entry)
            self._read_decision(entry)
        elif kind == "failed":
            self._read_failure(entry)
        elif kind in _RESULTS:
            self.progress_wall = entry.at_wall
            self._read_result(entry)

    def _note_progress(self, entry: HistoryEntry) -> None:
        if entry.at_wall > self.progress_wall + STEP_GAP:
            self.busy_since_wall = entry.at_wall
            self.awaited.clear()  # A later plan has given them up.
        self.progress_wall = entry.at_wall

    def _find(self, instance: str, node: str, operation: str) -> tuple[str, Part]:
        """Return the name of the top-level resource, if it exists, and the part."""
        name = history_name(InstanceName(instance))
        top = self._state.configuration.top_of(name)
        is_role = operation in _ROLE_CHANGES
        is_per_node = isinstance(top, Clone) and not top.copies and not is_role
        return top.name if top else "", Part(name, node if is_per_node else "", is_role)

    def _read_node_fault(self, entry: HistoryEntry) -> None:
        configuration = self._state.configuration
        held = self._held[entry.node]
        if entry.cause == DAEMON_STOPPED:  # What needs no lease keeps running.
            known = (e for e in held if configuration.primitive(e.name))
            held = {each for each in known if release_of(configuration, each.name)}
        elif entry.node not in self._standby:
            self._is_all_affected = True
        if entry.kind != "node-lost":
            return
        self._lost.add(entry.node)
        for part in held:
            if top := configuration.top_of(part.name):
                self._is_all_affected = True
                self.parts[top.name].add(part)
        self._held[entry.node] -= held

    def _read_failure(self, entry: HistoryEntry) -> None:
        top, part = self._find(entry.resource, entry.node, entry.operation)
        history = self._state.status.of(NodeName(entry.node), part.name)
        if history is not None and is_unusable_node(history.failure):
            return
        if entry.operation not in ("monitor", "reload"):
            self.parts[top].add(part)
        if top not in self._affected:
            self._affected |= _related(self._state, top)

    def _read_decision(self, entry: HistoryEntry) -> None:
        verb, (instance, *nodes) = entry.operation, entry.subjects
        source, target = (nodes[0], nodes[-1]) if nodes else ("", "")
        top, part = self._find(instance, target, verb)
        if verb in _OF_RUNNING and source not in self._lost:
            old = self._find(instance, source, verb)[1]
            self._held[source].add(old)
            self.parts[top].discard(old)
        if verb == "recover" or self.follows_failure(top):
            if verb != "reload":
                self.parts[top].add(part)
        elif verb == "stop":
            self.awaited[top].discard(part)
        elif verb not in ("demote", "reload"):
            self.awaited[top].add(part)

    def _read_result(self, entry: HistoryEntry) -> None:
        top, part = self._find(entry.resource, entry.node, entry.kind)
        if part not in self.parts[top] and not self.follows_failure(top):
            self.results[top].append(entry)
        if entry.kind in _ARRIVALS:
            self.parts[top].discard(part)
            self.awaited[top].discard(part)
            self._held[entry.node].add(part)
            self._standby.discard(entry.node)
        elif entry.kind != "reloaded":
            self._held[entry.node] -= {part, Part(part.name, is_role=True)}


recoveries_of: IdentityCache[Replicated, Recoveries] = IdentityCache(Recoveries, kept=4)


def is_unusable_node(result: OperationResult | None) -> bool:
    """Tell whether a probe only found that the resource cannot run on that node."""
    return (
        result is not None
        and (result.operation, result.interval) == ("monitor", 0)
        and result.code in (ExitCode.NOT_INSTALLED, ExitCode.BAD_ARGUMENTS)
    )


def _begins_in_recovery(state: Replicated) -> bool:
    """Tell whether the oldest entries may follow a failure that has been dropped."""
    if len(state.history) < HISTORY_KEPT:
        return False
    status = state.status
    requests = [each.since_wall for each in status.holds]
    requests += [each.wall for each in state.versions[-1:]]
    faults = [each.since_wall for each in state.members]
    faults += [each.last_wall for each in status.fail_counts]
    return max(faults, default=0.0) >= max(requests, default=0.0)


def _related(state: Replicated, top: str) -> set[str]:
    """Return `top` and the resources that mandatory constraints connect it with."""
    neighbours = _neighbours(prerequisites(state.configuration))
    found, queue = {top}, [top]
    while queue:
        new = neighbours.get(queue.pop(), set()) - found
        found |= new
        queue += new
    return found


@IdentityCache
def _neighbours(needs: dict[str, list[str]]) -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for dependent, primaries in needs.items():
        for each in primaries:
            found.setdefault(dependent, set()).add(each)
            found.setdefault(each, set()).add(dependent)
    return found
