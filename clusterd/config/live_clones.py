"""Expand each globally unique clone into separately named instances (`web-0`, ...).

A globally unique clone gets named instances, as a bundle does: `web-0`, `web-1`. Each
has its own history and is exclusive. Its agent sees Pacemaker's name, `web:0`.
"""

from collections.abc import Container
from dataclasses import replace

from clusterd.model.agent import Standard
from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.replicas import INSTANCES_MAX, replica_name
from clusterd.model.resource import Clone, Group, OnDoubt, Primitive, Resource


def expand_clones(
    configuration: Configuration,
    nodes: int,
    kept: Container[ResourceName] = (),
    kept_on_doubt: Container[ResourceName] = (),
) -> Configuration:
    """Name the instances of the globally unique clones, except those in `kept`.

    `nodes` is the number of instances of a clone without `max`. The members of the
    cloned groups in `kept_on_doubt` do not inherit the group's `on-doubt`.
    """

    def expanded(top: Resource) -> Resource:
        if not isinstance(top, Clone):
            return top
        if isinstance(top.child, Group):
            inherited = None if top.name in kept_on_doubt else top.child.meta.on_doubt
            return replace(top, child=_with_inherited_release(top.child, inherited))
        if not top.lacks_named_instances or top.name in kept:
            return top
        if anonymous_reason(top, configuration):
            return top
        count = min(nodes if top.maximum is None else top.maximum, INSTANCES_MAX)
        names = (ResourceName(replica_name(top.child.name, n)) for n in range(count))
        copies = tuple(replace(top.child, name=name) for name in names)
        return replace(top, copies=copies, maximum=count, globally_unique=True)

    resources = tuple(map(expanded, configuration.resources))
    return replace(configuration, resources=resources)


def anonymous_reason(clone: Clone, configuration: Configuration) -> str:
    """Return why a live cluster cannot name the clone's instances, or "" if it can."""
    child = clone.child
    if not isinstance(child, Primitive):
        return "it contains a group"
    if child.agent.standard != Standard.OCF.value:
        return "its agent is not an OCF agent"
    count = INSTANCES_MAX if clone.maximum is None else clone.maximum
    names = (replica_name(child.name, n) for n in range(min(count, INSTANCES_MAX)))
    twin = next((n for n in names if configuration.top_of(ResourceName(n))), None)
    return (
        f"its instance {twin} would have the name of another resource" if twin else ""
    )


def _with_inherited_release(group: Group, inherited: OnDoubt | None) -> Group:
    """Copy a cloned group's `on-doubt` and `release` to its members.

    `model.exclusive` reads only the primitive and the top-level resource, and all
    versions that share a log must agree on its results.
    """
    members = []
    for each in group.members:
        on_doubt = each.meta.on_doubt or inherited
        release = each.meta.release or group.meta.release
        meta = replace(each.meta, on_doubt=on_doubt, release=release)
        members.append(replace(each, meta=meta))
    return replace(group, members=tuple(members))
