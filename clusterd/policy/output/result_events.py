"""Convert simulated actions to the results and node changes to record in the CIB."""

from collections.abc import Iterable, Iterator, Mapping

from clusterd.policy.events import (
    ClearHistoryEvent,
    Event,
    HistoryScope,
    NodeChange,
    NodeEvent,
    OperationEvent,
)
from clusterd.policy.output.naming import printed_id
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_RECORDED = frozenset(
    {"start", "stop", "promote", "demote", "monitor", "migrate_to", "migrate_from"}
)
_CLEARED = {
    "clear_failcount": HistoryScope.FAILURES,
    "delete": HistoryScope.EVERYTHING,
    "lrm_delete": HistoryScope.EVERYTHING,
}


def result_events(
    fired: Iterable[Action], codes: Mapping[Action, int] | None = None
) -> Iterator[Event]:
    """Yield the events that the actions in `fired` cause, in order.

    `codes` holds the exit codes of failed actions; the others return the expected code.
    """
    for action in fired:
        if action.node is None:
            continue
        if action.resource is None:
            if takes_node_down(action):
                yield NodeEvent(change=NodeChange.DOWN, node=action.node.name)
        elif not action.pseudo:
            code = (codes or {}).get(action)
            yield from _of_resource(action, action.resource, action.node, code)


def takes_node_down(action: Action) -> bool:
    """Return whether the action fences or shuts down its node."""
    fenced = action.task == "stonith" and action.fence_mode != "on"
    return fenced or action.task == "do_shutdown"


def _of_resource(
    action: Action, resource: Resource, node: Node, code: int | None
) -> Iterator[Event]:
    name = resource.history_id or printed_id(resource)
    if action.task in _RECORDED:
        expected = int(action.meta.get("op_target_rc", "0"))
        yield OperationEvent(
            resource=name,
            task=action.task,
            interval=action.interval,
            node=node.name,
            code=expected if code is None else code,
            expected=expected,
            source=action.meta.get("migrate_source", ""),
            target=action.meta.get("migrate_target", ""),
        )
    elif action.task == "reload-agent":
        # A reload stores the new digest in the entry of the last start or promote.
        task = "promote" if resource.role is Role.PROMOTED else "start"
        yield OperationEvent(
            resource=name, task=task, interval=0, node=node.name, code=code or 0
        )
    elif action.task == "cancel":
        yield ClearHistoryEvent(
            scope=HistoryScope.OPERATION,
            resource=name,
            node=node.name,
            task=action.cancel_of,
            interval=action.interval,
        )
    elif action.task in _CLEARED:
        scope = _CLEARED[action.task]
        yield ClearHistoryEvent(scope=scope, resource=name, node=node.name)
