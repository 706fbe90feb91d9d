"""Stop removed resources in the order that their groups and constraints had.

The scheduler knows no constraint of a removed resource, and would unmount a file system
while the database on it is still stopping.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator

from clusterd.model.names import ResourceName
from clusterd.policy.live.address_conflicts import stop_action
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.world.action import Action


def removed_orderings(
    context: DecisionContext, actions: Collection[Action]
) -> Iterator[tuple[Action, Action]]:
    """Yield stops and demotions, each with the stop of a removed dependent.

    A dependent whose stop has failed blocks only what was removed with it.
    """
    removed = {each.name: each for each in context.state.status.removed}
    if not removed:
        return
    earlier: defaultdict[ResourceName, list[Action]] = defaultdict(list)
    for leaf in leaves(context.world):
        record = removed.get(base_name(leaf))
        if record is None:
            continue
        stops = [stop_action(context, leaf, e) for e in leaf.active if e.online]
        for name in record.stops_before:
            if leaf.managed or name in removed:
                earlier[name] += stops
    for action in actions:
        if action.resource and action.task in ("stop", "demote") and not action.pseudo:
            stops = earlier.get(base_name(action.resource), [])
            yield from ((action, each) for each in stops)
