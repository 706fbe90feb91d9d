"""Decide from operation results where a resource is, or may be, active."""

from functools import partial

from clusterd.model.activity import PROMOTED_CODES, may_be_active
from clusterd.model.at_most_once import AtMostOnce
from clusterd.model.exclusive import activating_operation
from clusterd.model.format_changes import BLOCKED_RESOURCE_FORMAT
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.result import ExitCode
from clusterd.model.status import NodeHistory
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated


def reset_for_probe(state: Replicated, history: NodeHistory) -> NodeHistory | None:
    """Return the part of a history to keep when the node is probed again, or None.

    It may still be running, so its start operation is kept: the probe needs the same
    parameters and name, and so does the stop if the primitive is removed first. So is
    its protection, which the node's guard follows until it has seen that probe.
    """
    operation = activating_operation(history)
    is_protected = (
        state.format >= BLOCKED_RESOURCE_FORMAT
        and history.protection is not None
        and state.configuration.top_of(history_name(history.instance)) is not None
    )
    if (operation is None and not is_protected) or not may_be_active(history):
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


def at_most_once(state: Replicated) -> AtMostOnce:
    """Return the at-most-once rule for the replicated state."""
    return AtMostOnce(
        configuration=state.configuration,
        status=state.status,
        log_format=state.format,
        hosts=partial(hosts_of, state),
    )
