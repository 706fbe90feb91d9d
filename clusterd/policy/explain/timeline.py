"""Estimate when the actions of a transition run, and each resource's downtime.

An action starts as soon as its predecessors have ended. One that was never measured
takes no time, and marks the times of its successors as lower bounds.
"""

from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, replace

from clusterd.policy.decide import Decision
from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.durations import Durations
from clusterd.policy.output.locations import Locations
from clusterd.policy.output.simulation import Execution, execute
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_UNIMPORTANT = frozenset({"monitor", "notify", "cancel", "clear_failcount", "delete"})
"""Tasks that do not make an estimate uncertain if they were never measured."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Span:
    """Begin and end of a step in seconds after the event.

    `is_known`: every step up to here was measured.
    """

    begin: float
    end: float
    is_known: bool
    confirmations: frozenset[str]
    """The nodes whose `confirm-off` a step up to here waits for."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Interruption:
    """The downtime of a resource.

    `seconds` is None if it does not come back. Unless `is_known`, a step was never
    measured and this is a lower bound. For a clone, `staying` of its `copies` instances
    keep running.
    """

    resource: Resource
    seconds: float | None
    is_known: bool
    staying: int = 0
    copies: int = 0
    counts_promoted: bool = False
    """Only the promoted instances are counted."""
    is_outage: bool = True
    """Nothing provides the service meanwhile."""
    confirmations: frozenset[str] = frozenset()


Timeline = dict[Action, Span]


def simulate_execution(
    decision: Decision, describer: Describer, failing: AbstractSet[Action] = frozenset()
) -> Execution:
    """Simulate the graph, omitting the actions that would not be dispatched now."""
    execution = execute(decision.graph, failing)
    fired = (each for each in execution.fired if describer.is_carried_out(each.action))
    return replace(execution, fired=tuple(fired))


def timeline(execution: Execution, durations: Durations) -> Timeline:
    """Return when each step begins and ends."""
    found: Timeline = {}
    for synapse in execution.fired:
        action = synapse.action
        before = [found[e.first] for e in synapse.inputs if e.first in found]
        begin = max((each.end for each in before), default=0.0)
        seconds, over = durations.of(action), durations.earliest_end(action)
        is_measured = seconds is not None or action.task in _UNIMPORTANT
        found[action] = Span(
            begin=begin,
            end=max(begin + (seconds or 0.0), over or 0.0),
            is_known=is_measured
            and over is not None
            and all(each.is_known for each in before),
            confirmations=durations.confirmations(action).union(
                *(each.confirmations for each in before)
            ),
        )
    return found


def interruptions(
    times: Timeline, before: Locations, after: Locations
) -> Iterator[Interruption]:
    """Yield the downtime of each interrupted resource, in resource order."""
    by_leaf: dict[Resource, list[Action]] = {}
    for action in times:
        if action.resource is not None and not action.interval:
            by_leaf.setdefault(action.resource, []).append(action)
    reported: set[Resource] = set()
    for leaf, places in before.items():
        actions = by_leaf.get(leaf, [])
        if not places or not _is_interrupted(leaf, actions, before, after):
            continue
        clone = _clone_of(leaf)
        if clone is None:
            yield _of_leaf(leaf, actions, times, after)
        elif clone not in reported:
            reported.add(clone)
            yield _of_clone(clone, by_leaf, before, after)


def _is_interrupted(
    leaf: Resource, actions: list[Action], before: Locations, after: Locations
) -> bool:
    if any(each.task in ("stop", "demote") for each in actions):
        return True
    return any(_is_lost(node) or node not in after[leaf] for node in before[leaf])


def _of_leaf(
    leaf: Resource, actions: list[Action], times: Timeline, after: Locations
) -> Interruption:
    """Return a primitive's downtime; a live migration has none."""
    ups = [each for each in actions if each.task in ("start", "promote")]
    downs = [
        each for each in actions if each.task in ("stop", "demote") and not each.pseudo
    ]
    if any(each.task == "migrate_from" for each in actions):
        return Interruption(resource=leaf, seconds=0.0, is_known=True, is_outage=False)
    if all(_is_lost(node) for node in after[leaf]):
        return Interruption(resource=leaf, seconds=None, is_known=True)
    begin = min((times[each].begin for each in downs), default=0.0)
    end = max((times[each].end for each in ups), default=begin)
    known = all(times[each].is_known for each in (*ups, *downs))
    nodes = frozenset(node for each in ups for node in times[each].confirmations)
    return Interruption(
        resource=leaf, seconds=end - begin, is_known=known, confirmations=nodes
    )


def _of_clone(
    clone: Resource,
    by_leaf: dict[Resource, list[Action]],
    before: Locations,
    after: Locations,
) -> Interruption:
    """Count the instances that keep running in their role throughout."""
    counted = _counted_id(clone, before)
    running = [
        leaf
        for leaf in clone.leaves()
        if (leaf.base_id == counted or leaf.parent is clone) and before.get(leaf)
    ]
    promoted = [leaf for leaf in running if Role.PROMOTED in before[leaf].values()]
    served = promoted or running
    staying = [
        leaf
        for leaf in served
        if not _is_interrupted(leaf, by_leaf.get(leaf, []), before, after)
    ]
    seconds = 0.0 if staying else None
    return Interruption(
        resource=clone,
        seconds=seconds,
        is_known=True,
        staying=len(staying),
        copies=len(served),
        counts_promoted=bool(promoted),
        is_outage=not staying,
    )


def _counted_id(clone: Resource, places: Locations) -> str:
    """Return the primitive to count: for a cloned group, its last member."""
    ids = [leaf.base_id for leaf in clone.leaves() if leaf in places]
    return ids[-1] if ids else ""


def _is_lost(node: Node) -> bool:
    """Tell whether the node is lost, so that its resources count as unavailable."""
    return node.unclean and not node.online


def _clone_of(leaf: Resource) -> Resource | None:
    top = leaf.top
    return top if top.is_clone or top.is_bundle else None
