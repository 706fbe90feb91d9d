"""Decide from operation results where a resource is, or may be, active."""

from clusterd.model.activity import PROMOTED_CODES, may_be_active, prevents_promotion
from clusterd.model.exclusive import activating_operation, release_in_force
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.result import ExitCode
from clusterd.model.status import NodeHistory
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated


def reset_for_probe(history: NodeHistory) -> NodeHistory | None:
    """Return the part of a history to keep when the node is probed again, or None.

    It may still be running, so its start operation is kept: the probe needs the same
    parameters and name, and so does the stop if the primitive is removed first.
    """
    operation = activating_operation(history)
    if operation is None or not may_be_active(history):
        return None
    return NodeHistory(
        node=history.node,
        instance=history.instance,
        started=operation,
        protection=history.protection,
    )


def is_active(history: NodeHistory | None) -> bool:
    """Tell whether the primitive is known to be active there (perhaps failed)."""
    if history is None or history.last is None:
        return False
    last = history.last
    if last.operation == "monitor":
        return last.code in (ExitCode.SUCCESS, ExitCode.PROMOTED, ExitCode.DEGRADED)
    return last.operation not in ("stop", "migrate_to") and not last.is_failure


def has_migrated_to(history: NodeHistory | None, node: NodeName) -> bool:
    """Tell whether a live migration to `node` succeeded on the source.

    The source is stopped once the resource has arrived.
    """
    if history is None or history.last is None or history.pending:
        return False
    last = history.last
    return (last.operation, last.peer) == ("migrate_to", node) and not last.is_failure


def is_promoted(history: NodeHistory | None) -> bool:
    """Tell whether the primitive is known to be promoted there (perhaps failed)."""
    if history is None or history.last is None:
        return False
    last = history.last
    if last.operation == "monitor":
        return last.code in PROMOTED_CODES
    return last.operation == "promote" and not last.is_failure


def promoted_nodes(clone: Clone, state: Replicated) -> list[NodeName]:
    """Return the nodes that run a promoted instance."""

    def has_one(node: NodeName) -> bool:
        parts = instance_primitives(node, clone, state)
        return bool(parts) and all(is_promoted(state.status.of(node, e)) for e in parts)

    return [member.name for member in state.hosts if has_one(member.name)]


def instance_primitives(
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


def promoted_elsewhere(
    state: Replicated, name: ResourceName, node: NodeName
) -> tuple[NodeName, ...]:
    """Return the nodes other than `node` where `name` may be promoted."""
    top = state.configuration.top_of(name)
    last = None if top is None else state.status.promotion_of(top.name)
    return tuple(
        member.name
        for member in hosts_of(state, name)
        if member.name != node
        and member.state in (MemberState.ONLINE, MemberState.LOST)
        and prevents_promotion(history := state.status.of(member.name, name), last)
        and release_in_force(state.configuration, name, history) not in member.cleared
    )


def active_elsewhere(
    state: Replicated, name: ResourceName, node: NodeName, *, arrives: bool = False
) -> NodeName | None:
    """Return a node other than `node` where `name` may be active, or None.

    `arrives`: this is a live migration, so the source node is ignored. A member that
    was never probed counts, unless it is a remote member that may not run the resource.
    Offline and pending members do not, nor does a lost member that is cleared of the
    resource's release class.
    """
    for member in hosts_of(state, name):
        if member.name == node or member.state in (
            MemberState.OFFLINE,
            MemberState.PENDING,
        ):
            continue
        history = state.status.of(member.name, name)
        if history is not None and not may_be_active(history):
            continue
        if arrives and has_migrated_to(history, node):
            continue
        release = release_in_force(state.configuration, name, history)
        if release not in member.cleared:
            return member.name
    return None
