"""Plan the post-notifications that an earlier transition has left owed.

The scheduler notifies only of the changes that it plans itself. `pending` holds back
the actions that follow an owed notification.

Scheduler rules: OUT-20, OUT-21.
"""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model.names import NodeName, history_name
from clusterd.model.status import Operation, OwedNotification
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.operation_builder import build_operation


def post_notifications(context: DecisionContext) -> Iterator[Operation]:
    """Yield the post-notifications of this decision, also those that have to wait."""
    for synapse in context.decision.graph.synapses:
        action = synapse.action
        is_post = action.task == "notify" and action.meta.get("notify_type") == "post"
        if is_post and (operation := build_operation(context, action)):
            yield operation


def owed_notifications(context: DecisionContext) -> Iterator[OwedNotification]:
    """Yield the owed notifications that later actions wait for, the oldest first.

    Until a node is fenced, the scheduler itself plans those of its demotes and stops.
    """
    for each in context.state.status.notifications:
        is_known = history_name(each.operation.instance) in context.clones
        if (
            not is_known
            or each.unfenced
            or not _can_report(context, each.operation.node)
        ):
            continue
        lost = [e for e in _changing(context, each) if not _can_report(context, e)]
        if not lost or each.change in ("start", "promote"):
            yield each


def due_notifications(context: DecisionContext) -> list[Operation]:
    """Return the notifications to send now: those of each clone's oldest change."""
    oldest: dict[str, tuple[str, list[NodeName]]] = {}
    due = {}
    for each in owed_notifications(context):
        operation = each.operation
        change = (each.change, operation.changed_nodes)
        if oldest.setdefault(each.clone, change) != change:
            continue
        if any(_can_report(context, node) for node in _changing(context, each)):
            continue
        place = (operation.node, history_name(operation.instance))
        if (own := context.state.status.of(*place)) is not None and not own.pending:
            due[place] = replace(operation, operation_id="", session=0)
    return list(due.values())


def _changing(context: DecisionContext, owed: OwedNotification) -> Iterator[NodeName]:
    """Yield the nodes on which the reported change has no result yet."""
    for node in owed.operation.changed_nodes:
        pending = (
            e for h in context.state.status.histories_on(node) for e in h.pending
        )
        if any((e.clone, e.operation) == (owed.clone, owed.change) for e in pending):
            yield node


def _can_report(context: DecisionContext, name: str) -> bool:
    node = context.world.node(name)
    return node is not None and node.online and not context.needs_fencing(node)
