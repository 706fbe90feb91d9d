"""Export the scheduler's placement and actions, to compare them with Pacemaker's.

The result is JSON-ready data.

The document has `placement` (the roles and nodes after the transition), `summary`,
`actions` and `ordering` (pairs of action ids).
"""

from typing import TypeAlias, TypedDict

from clusterd.policy.decide import Decision
from clusterd.policy.output.graph import Graph, Synapse
from clusterd.policy.output.locations import (
    Locations,
    current_locations,
    locations_after,
)
from clusterd.policy.output.naming import is_notification, printed_id
from clusterd.policy.output.simulation import execute
from clusterd.policy.output.summary_line import Line, NodeLine, role_name
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Replica, Resource
from clusterd.policy.world.world import World

Record: TypeAlias = dict[str, str | int | bool | None]
_OF_THE_CLUSTER = ("clear_failcount", "do_shutdown", "lrm_delete")


class Document(TypedDict):
    """A decision in a form that does not depend on the scheduler."""

    placement: dict[str, list[list[str]]]
    summary: list[Record]
    actions: list[Record]
    ordering: list[list[int]]


def document(decision: Decision) -> Document:
    """Simulate the transition and return the comparison document."""
    execution = execute(decision.graph)
    done = [synapse.action for synapse in execution.done]
    after = locations_after(current_locations(decision.world), done)
    return Document(
        placement=placement(decision.world, after),
        summary=[_summary(line) for line in decision.summary],
        actions=[_action(each) for each in decision.graph.synapses],
        ordering=_ordering(decision.graph),
    )


def placement(w: World, after: Locations) -> dict[str, list[list[str]]]:
    """Return the [role, node] pairs of each primitive and bundle replica."""
    placed: dict[str, list[list[str]]] = {}
    for resource in w.resources:
        if resource.is_bundle:
            for replica in resource.replicas:
                name, entries = _replica(resource, replica, after)
                placed.setdefault(name, []).extend(entries)
        else:
            for leaf in resource.leaves():
                placed.setdefault(leaf.id, []).extend(_entries(leaf, after))
    return placed


def _entries(leaf: Resource, after: Locations) -> list[list[str]]:
    return [[role_name(role), node.name] for node, role in after[leaf].items()]


def _replica(
    bundle: Resource, replica: Replica, after: Locations
) -> tuple[str, list[list[str]]]:
    """Return a replica's name, with its container's node and its child's role."""
    hosts = after[replica.container]
    if replica.child is None:
        return replica.container.id, _entries(replica.container, after)
    role = role_name(max(after[replica.child].values(), default=Role.STOPPED))
    return f"{bundle.id}-{replica.number}", [[role, host.name] for host in hosts]


def _summary(line: Line) -> Record:
    reason: Record = {"reason": line.reason} if line.reason else {}
    if isinstance(line, NodeLine):
        mode: Record = {"mode": line.mode} if line.mode else {}
        return {"action": line.verb.value, "node": line.node, **mode, **reason}
    blocked: Record = {"blocked": True} if line.blocked else {}
    roles: Record = {}
    if line.role_matters or Role.STOPPED in (line.role, line.next_role):
        roles = {
            "from_role": role_name(line.role),
            "to_role": role_name(line.next_role),
        }
    return {
        "action": line.verb.value,
        "rsc": line.resource,
        "from": line.source,
        "to": line.target,
        **roles,
        **blocked,
        **reason,
    }


def _action(synapse: Synapse) -> Record:
    action = synapse.action
    kind = _kind(action)
    record: Record = {"id": synapse.id, "kind": kind, "task": action.task}
    if action.node is not None:
        record["node"] = action.node.name
    if action.resource is not None:
        record["rsc"] = printed_id(action.resource)
    if kind == "fence":
        record["mode"] = action.fence_mode
    elif kind == "pseudo":
        record["key"] = action.key
    elif kind == "resource":
        record["interval"] = action.interval
        if is_notification(action):
            when, what = action.meta["notify_type"], action.meta["notify_operation"]
            record["detail"] = f"{when}_notify_{what}"
    return record


def _kind(action: Action) -> str:
    if action.pseudo:
        return "pseudo"
    if action.task == "stonith":
        return "fence"
    return "cluster" if action.task in _OF_THE_CLUSTER else "resource"


def _ordering(graph: Graph) -> list[list[int]]:
    """Return the edges between actions that are in the graph."""
    return [
        [first.id, then.id]
        for then in graph.synapses
        for edge in then.inputs
        if (first := graph.of_action.get(edge.first)) is not None
    ]
