"""Carry the holds of `model.held_settings` from one configuration to the next.

A primitive that is under such a hold stays under one for as long as it exists, also
under another name or in another group.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.held_settings import (
    covering_hold,
    describe_hold,
    nested,
    setting_holds,
    setting_of,
    targets,
)
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Primitive, Resource
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import Configure
from clusterd.state.renames import primitives_in, successor
from clusterd.state.replicated import Replicated

_NAMED_MAX = 5


def holds_after(state: Replicated, command: Configure) -> tuple[Hold, ...]:
    """Return all holds as they are once the command has been applied."""
    current = setting_holds(state.status.holds)
    if not current and not command.set_holds:
        return state.status.holds
    kept = (each for each in current if each not in command.ended_holds)
    carried = carry(kept, state.configuration, command.configuration)
    return replace_setting_holds(state.status.holds, (*carried, *command.set_holds))


def replace_setting_holds(
    holds: Iterable[Hold], new: Iterable[Hold]
) -> tuple[Hold, ...]:
    """Replace the holds that keep a setting; of two for one setting, the last stays."""
    others = (each for each in holds if not setting_holds([each]))
    return (*others, *{setting_of(each): each for each in new}.values())


def carry(holds: Iterable[Hold], old: Configuration, new: Configuration) -> list[Hold]:
    """Return the holds for `new`: those passed on, then those that keep their name."""
    passed, kept = [], []
    for hold in holds:
        passed += [replace(hold, resource=each) for each in heirs(hold, old, new)]
        if hold.resource is None or targets(new, hold.resource):
            kept.append(hold)
    # A stop must not give way to a demotion of the same resource.
    return sorted([*passed, *kept], key=lambda each: each.kind is HoldKind.STOP)


def heirs(hold: Hold, old: Configuration, new: Configuration) -> list[ResourceName]:
    """Return the resources in `new` that were under the hold, and would escape it."""
    held = targets(old, hold.resource)
    found = (successor(each, old, new) for top in held for each in primitives_in(top))
    escaped = {
        name
        for name in found
        if name and covering_hold(new, [hold], hold.kind, name) is None
        if hold.kind is not HoldKind.DEMOTE or _is_promotable(new.top_of(name))
    }
    names = []
    for each in (e for top in new.resources for e in nested(top)) if escaped else ():
        parts = {part.name for part in primitives_in(each)}
        # A renamed group or clone takes the hold as a whole.
        if parts and parts <= escaped and isinstance(each, Primitive | type(held[0])):
            escaped -= parts
            names.append(_written_name(each.name, new))
    return list(dict.fromkeys(names))


def describe_changes(before: Iterable[Hold], after: Iterable[Hold]) -> str:
    """Return a phrase such as `stop of db, unmanage of web ended`; "" for no change."""
    old, new = setting_holds(before), setting_holds(after)
    remaining = {(each.kind, each.resource) for each in new}
    ended = (each for each in old if (each.kind, each.resource) not in remaining)
    phrases = [
        *(describe_hold(each) for each in new if each not in old),
        *(f"{describe_hold(each)} ended" for each in ended),
    ]
    more = len(phrases) - _NAMED_MAX
    return ", ".join(phrases[:_NAMED_MAX]) + (f" and {more} more" if more > 0 else "")


def _is_promotable(top: Resource | None) -> bool:
    return isinstance(top, Clone) and top.promotable


def _written_name(name: ResourceName, configuration: Configuration) -> ResourceName:
    """Return the load balancer that generates a resource, or else the name itself."""
    top = configuration.top_of(name)
    balancers = configuration.load_balancers
    owners = (e.name for e in balancers if top and top.name in (e.name, e.proxy_clone))
    return next(owners, name)
