"""Recognize renamed resources, and pass on what the cluster knows about their data."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from clusterd.model.attribute import NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import RENAMED_DATA_FORMAT
from clusterd.model.held_settings import nested
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Primitive, Resource
from clusterd.state.replicated import Replicated

_Names = Mapping[ResourceName, ResourceName]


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


def follow_renames(state: Replicated, old: Configuration) -> Replicated:
    """Move the records of clones and the memory of agents to their new names."""
    if state.format < RENAMED_DATA_FORMAT:
        return state
    if not (names := dict(_renamed_in_clones(old, state.configuration))):
        return state
    status = state.status
    rejoins = (replace(e, clone=names.get(e.clone, e.clone)) for e in status.rejoins)
    # A former resource with the new name may have left its memory; that is replaced.
    by_age = sorted(status.attributes, key=lambda each: each.writer in names)
    moved = (_with_new_writer(each, names) for each in by_age)
    attributes = {(each.node, each.name, each.kind.value): each for each in moved}
    status = replace(
        status,
        promotions=tuple(
            replace(e, clone=names.get(e.clone, e.clone)) for e in status.promotions
        ),
        replications=tuple(
            replace(e, clone=names.get(e.clone, e.clone)) for e in status.replications
        ),
        rejoins=tuple(sorted(rejoins, key=lambda each: (each.clone, each.node))),
        attributes=tuple(attributes[key] for key in sorted(attributes)),
    )
    return replace(state, status=status)


def _renamed_in_clones(
    old: Configuration, new: Configuration
) -> Iterator[tuple[ResourceName, ResourceName]]:
    """Yield the former and the new name of each renamed clone or cloned primitive."""
    for clone in (each for each in old.resources if isinstance(each, Clone)):
        for primitive in primitives_in(clone):
            name = successor(primitive, old, new) or _replacement(clone, old, new)
            top = new.top_of(name) if name else None
            if name and name != primitive.name:
                yield primitive.name, name
            is_added = isinstance(top, Clone) and old.top_of(top.name) is None
            if top and is_added and new.top_of(clone.name) is None:
                yield clone.name, top.name


def _replacement(
    clone: Clone, old: Configuration, new: Configuration
) -> ResourceName | None:
    """Return the added primitive that runs the same agent in the same clone."""
    match clone.child, new.top_of(clone.name):
        case Primitive(agent=agent), Clone(child=Primitive() as child) if (
            child.agent == agent and old.top_of(child.name) is None
        ):
            return child.name
    return None


def _with_new_writer(attribute: NodeAttribute, names: _Names) -> NodeAttribute:
    old = ResourceName(attribute.writer)
    if not attribute.is_agent_memory or old not in names:
        return attribute
    key = attribute.name.removeprefix(f"memory-{old}-")
    new = names[old]
    return replace(attribute, name=f"memory-{new}-{key}", author=f"agent {new}")
