"""Look up resources by id, tag, template or the name used in their operation history.

Scheduler rules: INP-107.
"""

from dataclasses import replace

from clusterd.model.cib import ResourceSet, primitives_within
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def find_resource(w: World, name: str) -> Resource | None:
    """Find a resource anywhere in the tree by its id, else by its history name."""
    found = w.by_id.get(name)
    if found is not None:
        return found
    known = w.by_history.get(name)
    return known[0] if known else None


def find_referenced(w: World, name: str) -> Resource | None:
    """Find the resource that a constraint names (INP-107).

    A clone instance stands for its whole clone, unless it is a named instance, which
    only a live cluster has.
    """
    found = find_resource(w, name)
    if found is None:
        return None
    top = found.top_below_bundle
    return top if top.is_clone and not found.is_named_instance else found


def named_members(w: World, name: str) -> tuple[str, ...] | None:
    """Return the ids a template or tag stands for, in order (INP-107).

    None if it is neither, or if a resource has that name.
    """
    if find_resource(w, name) is not None:
        return None
    if name in w.cib.templates:
        return tuple(
            each.id
            for resource in w.cib.resources
            for each in primitives_within(resource)
            if each.template == name
        )
    return w.tags.get(name)


def expand_set(w: World, one: ResourceSet) -> ResourceSet:
    """Replace the templates and tags in a set by their members."""
    members: list[str] = []
    for name in one.members:
        members.extend(named_members(w, name) or (name,))
    return replace(one, members=tuple(members))
