"""When the steps of a transition begin and end, and who is interrupted how long.

Every step begins as soon as what it waits for has ended. A step that was never
measured takes no time here, and whoever waits for it is told that it is a guess.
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
"""What was never measured of these matters to nobody."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Span:
    """Begin and end of a step in seconds after the event.

    `is_known`: every step up to here was measured.
    """

    begin: float
    end: float
    is_known: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Interruption:
    """A resource does not serve for a while.

    `seconds` None: it does not come back. `is_known`: all its steps were measured,
    else it takes at least that long. Of a clone: `staying` of `copies` go on.
    """

    resource: Resource
    seconds: float | None
    is_known: bool
    staying: int = 0
    copies: int = 0


Timeline = dict[Action, Span]


def simulate_execution(
    decision: Decision, describer: Describer, failing: AbstractSet[Action] = frozenset()
) -> Execution:
    """Go through the graph in mind, without what nobody would do now."""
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
        )
    return found


def interruptions(
    times: Timeline, before: Locations, after: Locations
) -> Iterator[Interruption]:
    """Yield who stops serving where it did, in the order of the resources."""
    by_leaf: dict[Resource, list[Action]] = {}
    for action in times:
        if action.resource is not None and not action.interval:
            by_leaf.setdefault(action.resource, []).append(action)
    told: set[Resource] = set()
    for leaf, places in before.items():
        actions = by_leaf.get(leaf, [])
        if not places or not _is_interrupted(leaf, actions, before, after):
            continue
        clone = _clone_of(leaf)
        if clone is None:
            yield _of_leaf(leaf, actions, times, after)
        elif clone not in told:
            told.add(clone)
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
    """Return from when to when it does not serve; live migration is no break."""
    ups = [each for each in actions if each.task in ("start", "promote")]
    downs = [
        each for each in actions if each.task in ("stop", "demote") and not each.pseudo
    ]
    if any(each.task == "migrate_from" for each in actions):
        return Interruption(resource=leaf, seconds=0.0, is_known=True)
    if all(_is_lost(node) for node in after[leaf]):
        return Interruption(resource=leaf, seconds=None, is_known=True)
    begin = min((times[each].begin for each in downs), default=0.0)
    end = max((times[each].end for each in ups), default=begin)
    known = all(times[each].is_known for each in (*ups, *downs))
    return Interruption(resource=leaf, seconds=end - begin, is_known=known)


def _of_clone(
    clone: Resource,
    by_leaf: dict[Resource, list[Action]],
    before: Locations,
    after: Locations,
) -> Interruption:
    """Count the copies that go on all the time as what they are."""
    counted = _counted_id(clone, before)
    copies = (leaf for leaf in clone.leaves() if leaf.base_id == counted)
    served = [leaf for leaf in copies if _serves(leaf, before)]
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
    )


def _counted_id(clone: Resource, places: Locations) -> str:
    """Return the primitive that is counted: of a cloned group the last one."""
    ids = [leaf.base_id for leaf in clone.leaves() if leaf in places]
    return ids[-1] if ids else ""


def _serves(leaf: Resource, places: Locations) -> bool:
    """Tell whether a copy serves: of a promotable clone the promoted ones do."""
    if leaf.promotable:
        return Role.PROMOTED in places[leaf].values()
    return bool(places[leaf])


def _is_lost(node: Node) -> bool:
    """Tell whether nobody hears of the node, so that nothing there serves anybody."""
    return node.unclean and not node.online


def _clone_of(leaf: Resource) -> Resource | None:
    top = leaf.top
    return top if top.is_clone or top.is_bundle else None
