"""Decide whether a resource that should run serves nowhere, and name what is missing.

The health and the titles of problems both come from here. A member of a group is judged
like a primitive of its own.
"""

from collections.abc import Collection, Iterator, Sequence

from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Clone,
    Group,
    Resource,
    is_fence_device,
    primitives_of,
)
from clusterd.state.documents import ResourceDocument
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import Presence, in_maintenance, is_managed
from clusterd.views.resources import is_disabled, lacks_promoted, presence_by_node

MEMBER_GAP = 3.0
"""Seconds after a group member's start or stop in which the next one is expected."""
_CHANGING = ("starting", "stopping")


def is_down(
    resource: Resource,
    document: ResourceDocument,
    state: Replicated,
    retried: Collection[ResourceName],
    now_wall: float,
) -> bool:
    """Tell whether a managed top-level resource that should run provides no service.

    A primitive or group that is starting or stopping does not count, unless it is in
    `retried`: its latest start failed.
    """
    if not document["expected"] or is_fence_device(resource):
        return False  # Any node can use a fence device; running it only monitors it.
    is_unmanaged = document["state"] == "unmanaged"
    if document["running"]:
        return not is_unmanaged and lacks_promoted(resource, document, state)
    if isinstance(resource, Clone):
        return not is_unmanaged
    nodes = document["nodes"]
    if nodes and all(in_maintenance(NodeName(each), state) for each in nodes):
        return False
    if not any(is_managed(resource, e, state) for e in _missing(resource, state)):
        return False
    states = {each["state"] for each in document["members"] or [document]}
    if resource.name in retried or states & {"failed", "blocked"}:
        return True
    if states.intersection(_CHANGING):
        return False
    return not (nodes and _has_just_changed(resource, state, now_wall))


def _missing(resource: Resource, state: Replicated) -> Iterator[ResourceName]:
    """Yield the primitives that are not disabled, and are active on no node."""
    for part in primitives_of(resource):
        seen = (each.presence for each in presence_by_node(part, state))
        if not is_disabled(part) and Presence.ACTIVE not in seen:
            yield part.name


def _has_just_changed(resource: Resource, state: Replicated, now_wall: float) -> bool:
    histories = (
        state.status.of(node, part.name)
        for part in primitives_of(resource)
        for node in state.status.nodes_with(part.name)
    )
    return any(
        each.last.operation in ("start", "stop")
        and abs(now_wall - each.last.finished_wall) < MEMBER_GAP
        for each in histories
        if each is not None and each.last is not None
    )


def missing_subject(resource: Resource, state: Replicated) -> str:
    """Return what runs nowhere, with its verb: `nginx (group shop) is`.

    The result is empty for a clone, unless it lacks a member of its group everywhere.
    """
    group = resource.child if isinstance(resource, Clone) else resource
    names = [*_missing(resource, state)] if isinstance(group, Group) else []
    if not names and isinstance(resource, Clone):
        return ""
    return _subject(resource, names or [resource.name])


def blocked_title(resource: Resource, state: Replicated) -> str:
    """Say which primitives have a failed stop, and where; empty if none has."""
    blocked = [
        (part.name, each.node)
        for part in primitives_of(resource)
        for each in presence_by_node(part, state)
        if each.presence is Presence.BLOCKED
    ]
    if not blocked:
        return ""
    names, nodes = ([*dict.fromkeys(each)] for each in zip(*blocked, strict=True))
    return f"{_subject(resource, names)} blocked on {abbreviate(nodes)}"


def _subject(resource: Resource, names: Sequence[str]) -> str:
    kind = "clone" if isinstance(resource, Clone) else "group"
    within = "" if resource.name in names else f" ({kind} {resource.name})"
    return f"{abbreviate(names)}{within} {'is' if len(names) == 1 else 'are'}"
