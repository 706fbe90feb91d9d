"""Recognize renamed resources, and pass on what the cluster knows about them."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import TypeVar

from clusterd.model.activity import may_be_active
from clusterd.model.attribute import NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import RENAMED_DATA_FORMAT
from clusterd.model.held_settings import SETTING_KINDS, nested, setting_holds
from clusterd.model.membership import MemberState
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Primitive, Resource
from clusterd.model.status import Status
from clusterd.state.replicated import Replicated
from clusterd.state.replication import replicated_primitive
from clusterd.state.reply import Refused, not_safe

R = TypeVar("R")
_Names = Mapping[ResourceName, ResourceName]
"""The new name of each former one."""


def successor(
    primitive: Primitive, old: Configuration, new: Configuration
) -> ResourceName | None:
    """Return the name of a primitive in `new`, or None if it was removed.

    It was renamed if exactly one added primitive has its agent and parameters.
    """
    if new.top_of(primitive.name) is not None:
        return primitive.name
    alike = [
        each.name
        for top in new.resources
        for each in primitives_in(top)
        if old.top_of(each.name) is None
        if (each.agent, each.params) == (primitive.agent, primitive.params)
    ]
    return alike[0] if len(alike) == 1 else None


def primitives_in(resource: Resource) -> Iterator[Primitive]:
    """Yield the primitives of a resource as they are written."""
    return (each for each in nested(resource) if isinstance(each, Primitive))


def refuse_running_rename(state: Replicated, new: Configuration) -> Refused | None:
    """Refuse a new name for a running primitive that keeps a replication record.

    It would be promoted or demoted under its former name, and could record nothing.
    """
    names = _new_names(state, new) if state.status.replications else {}
    for record in state.status.replications:
        primitive = replicated_primitive(state.configuration, record.clone)
        if primitive is None or primitive.name not in names:
            continue
        for member in (e for e in state.members if e.state is MemberState.ONLINE):
            history = state.status.of(member.name, primitive.name)
            if may_be_active(history) if history else member.name == record.primary:
                return not_safe(
                    f"{primitive.name} cannot be renamed while it runs on"
                    f" {member.name}: all its servers would stop without a handover",
                    hint=f"clusterctl resource stop {record.clone} --wait",
                )
    return None


def follow_renames(state: Replicated, new: Configuration) -> Replicated:
    """Move records, holds and agents' memory to the names that they have in `new`.

    The holds that keep a setting are left to `held_settings`.
    """
    if not (names := _new_names(state, new)):
        return state
    status = state.status
    holds = (each for each in status.holds if each.kind not in SETTING_KINDS)
    rejoins = _moved(status.rejoins, "clone", names)
    # A former resource with the new name may have left its memory; that is replaced.
    by_age = sorted(status.attributes, key=lambda each: each.writer in names)
    written = (_with_new_writer(each, names) for each in by_age)
    attributes = {(each.node, each.name, each.kind.value): each for each in written}
    status = replace(
        status,
        holds=(*_moved(holds, "resource", names), *setting_holds(status.holds)),
        moves=_moved(status.moves, "resource", names),
        promotions=_moved(status.promotions, "clone", names),
        replications=_moved(status.replications, "clone", names),
        rejoins=tuple(sorted(rejoins, key=lambda each: (each.clone, each.node))),
        attributes=tuple(attributes[key] for key in sorted(attributes)),
    )
    return replace(state, status=status)


def _new_names(state: Replicated, new: Configuration) -> _Names:
    """Return the renames of the resources that have something to pass on.

    If two of them would get the same name, neither counts as renamed.
    """
    if state.format < RENAMED_DATA_FORMAT:
        return {}
    old, known = state.configuration, _known_names(state.status)
    tops = (e for e in old.resources if any(part.name in known for part in nested(e)))
    names = dict(pair for each in tops for pair in _names_in(each, old, new))
    counts = Counter(names.values())
    return {a: b for a, b in names.items() if a != b and counts[b] == 1}


def _known_names(status: Status) -> set[str | None]:
    return {
        *(each.resource for each in status.holds if each.kind not in SETTING_KINDS),
        *(each.resource for each in status.moves),
        *(each.clone for each in status.promotions),
        *(each.clone for each in status.replications),
        *(each.writer for each in status.attributes if each.is_agent_memory),
    }


def _names_in(
    top: Resource, old: Configuration, new: Configuration
) -> Iterator[tuple[ResourceName, ResourceName]]:
    """Yield the former and the new name of a resource and of its primitives."""
    homes = {}
    for primitive in primitives_in(top):
        name = successor(primitive, old, new) or _replacement(top, old, new)
        if name and (home := new.top_of(name)):
            homes[home.name] = home
            yield primitive.name, name
    match list(homes.values()):
        case [home] if type(home) is type(top) and not isinstance(top, Primitive):
            # Its members may also have joined another group, which keeps its name.
            joined = old.top_of(home.name) or home
            if joined is top or joined is home or not _share_members(joined, home):
                yield top.name, home.name


def _share_members(one: Resource, other: Resource) -> bool:
    names = {each.name for each in primitives_in(one)}
    return any(each.name in names for each in primitives_in(other))


def _replacement(
    top: Resource, old: Configuration, new: Configuration
) -> ResourceName | None:
    """Return the added primitive that runs the same agent in the same clone."""
    match top, new.top_of(top.name):
        case Clone(child=Primitive() as before), Clone(child=Primitive() as after):
            is_added = old.top_of(after.name) is None
            return after.name if is_added and after.agent == before.agent else None
        case _:
            return None


def _moved(records: Iterable[R], field: str, names: _Names) -> tuple[R, ...]:
    """Rename the records; those that a former owner of a new name has left go."""
    taken = set(names.values()) - names.keys()
    return tuple(
        replace(each, **{field: names.get(name, name)})  # type: ignore[type-var]
        for each in records
        if (name := getattr(each, field)) not in taken
    )


def _with_new_writer(attribute: NodeAttribute, names: _Names) -> NodeAttribute:
    old = ResourceName(attribute.writer)
    if not attribute.is_agent_memory or old not in names:
        return attribute
    key = attribute.name.removeprefix(f"memory-{old}-")
    new = names[old]
    return replace(attribute, name=f"memory-{new}-{key}", author=f"agent {new}")
