"""Check that the scheduler would not undo a requested move of a promoted role.

The check simulates the switchover of the clone's promoted role to another instance.
"""

from dataclasses import replace

from clusterd.api.errors import request_error
from clusterd.model.attribute import NodeAttribute
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.result import OperationResult
from clusterd.model.status import Move, NodeHistory, history_key
from clusterd.model.transition import Transition
from clusterd.state.activity import is_active, is_promoted
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import parts_of


def promoted_nodes(clone: Clone, state: Replicated) -> list[NodeName]:
    """Return the nodes that run a promoted instance."""

    def has_one(node: NodeName) -> bool:
        parts = _instance_primitives(node, clone, state)
        return bool(parts) and all(is_promoted(state.status.of(node, e)) for e in parts)

    return [member.name for member in state.hosts if has_one(member.name)]


def _instance_primitives(
    node: NodeName, clone: Clone, state: Replicated
) -> list[ResourceName]:
    """Return the primitives of the clone's instance on `node`.

    If the clone has named replicas, return the active one, preferring a promoted one.
    """
    names = [each.name for each in primitives_of(clone)]
    if not clone.copies:
        return names
    known = [each for each in names if is_active(state.status.of(node, each))]
    known.sort(key=lambda each: not is_promoted(state.status.of(node, each)))
    return known[:1]


def promotion_target(
    resource: ResourceName, transition: Transition, state: Replicated
) -> NodeName | None:
    """Return the node on which the transition promotes an instance, or None."""
    names = parts_of(resource, state)
    operations = (each.operation for each in transition.actions if each.operation)
    return next(
        (
            each.node
            for each in operations
            if each.operation == "promote" and history_name(each.instance) in names
        ),
        None,
    )


def state_after_switchover(move: Move, node: NodeName, state: Replicated) -> Replicated:
    """Return the state after the promoted role has moved to `node`.

    Agents give the promoted instance a higher promotion score, so the scores are
    swapped too.
    """
    status = state.status
    history = dict(status.history)
    clone = state.configuration.top_of(move.resource)
    assert isinstance(clone, Clone), "only clones have roles"
    assert move.source is not None, "a switchover has a source"
    ends = [
        [(host, name) for name in _instance_primitives(host, clone, state)]
        for host in (move.source, node)
    ]
    for end, operation in zip(ends, ("demote", "promote"), strict=True):
        for host, name in end:
            if (known := status.of(host, name)) is not None:
                history[history_key(host, name)] = _with_last_operation(
                    known, operation
                )
    swaps: dict[tuple[NodeName, str], tuple[NodeName, str]] = {}
    shared = [(host, clone.child.name) for host in (move.source, node)]
    for (one, own), (other, theirs) in (shared, *zip(*ends, strict=False)):
        swaps[one, f"master-{own}"] = other, f"master-{theirs}"
        swaps[other, f"master-{theirs}"] = one, f"master-{own}"

    def exchanged(each: NodeAttribute) -> NodeAttribute:
        host, name = swaps.get((each.node, each.name), (each.node, each.name))
        return replace(each, node=host, name=name)

    attributes = tuple(map(exchanged, status.attributes))
    moves = tuple(each for each in status.moves if each.resource != move.resource)
    changed = replace(status, history=history, attributes=attributes, moves=moves)
    return replace(state, status=changed)


def require_stable_switchover(
    move: Move, node: NodeName, later: Transition, state: Replicated
) -> None:
    """Raise RequestRefusedError if the next plan would promote another node."""
    other = promotion_target(move.resource, later, state)
    if other in (None, node):
        return
    text = (
        f"the instance on {other} would immediately be promoted again, undoing the"
        " move."
    )
    hint = f"to see why: clusterctl explain {move.resource}"
    raise request_error("E-NOT-STAY", text, hint)


def _with_last_operation(history: NodeHistory, operation: str) -> NodeHistory:
    done = OperationResult(
        operation_id="",
        node=history.node,
        instance=history.instance,
        operation=operation,
    )
    return replace(history, last=done)
