"""Keep clone notifications from being repeated or lost when a transition is replaced.

Any change replaces the current plan. Without this tracking, every new plan would repeat
the pre-notifications, and the post-notifications of the old plan would be lost.

Scheduler rules: ACT-100, ACT-104.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.coordinator.progress import TransitionProgress
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.state.replicated import Replicated

_Instance = tuple[NodeName, InstanceName]


class PreNotifications:
    """The last pre-notification that each clone instance has completed.

    An identical one is not sent again until an instance of that clone changes.
    Otherwise slow notifications could delay the change itself indefinitely.
    """

    def __init__(self) -> None:
        self._dispatched: dict[_Instance, Operation] = {}
        self._delivered: dict[_Instance, Operation] = {}

    def record_dispatch(self, operation: Operation) -> None:
        """Record an operation that was dispatched to a node."""
        if operation.operation == "notify":
            if operation.meta.get("notify_type") == "pre":
                self._dispatched[operation.node, operation.instance] = operation
        elif operation.operation != "monitor":
            self._forget_all(operation.instance)

    def record_results(self, results: Iterable[OperationResult]) -> None:
        """Record results; a failed notification also counts as delivered."""
        for each in results:
            key = (each.node, each.instance)
            notification = self._dispatched.get(key)
            if (
                notification is not None
                and notification.operation_id == each.operation_id
            ):
                del self._dispatched[key]
                self._delivered[key] = replace(
                    notification, operation_id="", session=0, transition=""
                )

    def already_delivered(self, transition: Transition) -> list[Action]:
        """Return the repeated notify actions, and forget all other deliveries."""
        found = {
            (each.node, each.instance): each
            for each in transition.actions
            if each.kind is ActionKind.NOTIFY
            and each.instance is not None
            and self._delivered.get((each.node, each.instance)) == each.operation
        }
        self._delivered = {key: self._delivered[key] for key in found}
        return list(found.values())

    def _forget_all(self, instance: InstanceName) -> None:
        """Forget the notifications of all instances of the same primitive."""
        name = history_name(instance)
        for notification in (self._dispatched, self._delivered):
            for key in [each for each in notification if history_name(each[1]) == name]:
                del notification[key]


class PostNotifications:
    """Post-notifications of superseded plans that wait for pending operations.

    As in Pacemaker, they are sent even though their transition was aborted.
    """

    def __init__(self) -> None:
        self._waiting: list[tuple[Operation, dict[str, NodeName]]] = []

    def adopt(self, progress: TransitionProgress) -> None:
        """Keep the unsent post-notifications of a transition that is being aborted."""
        self._waiting += progress.unsent_post_notifications()

    def record_results(self, results: Iterable[OperationResult]) -> None:
        """Record results, and drop the notifications of failed operations."""
        failed = {each.operation_id for each in results if each.is_failure}
        ended = {each.operation_id for each in results}
        self._waiting = [
            (operation, {key: node for key, node in waits.items() if key not in ended})
            for operation, waits in self._waiting
            if failed.isdisjoint(waits)
        ]

    def drop_lost(self, state: Replicated) -> None:
        """Drop the notifications that wait for a node that is no longer online.

        Its result may arrive much later, when their lists and parameters are wrong.
        """
        if self._waiting:
            online = {e.name for e in state.members if e.state is MemberState.ONLINE}
            self._waiting = [
                (operation, waits)
                for operation, waits in self._waiting
                if online.issuperset(waits.values())
            ]

    def pop_due(self) -> list[Operation]:
        """Remove and return the notifications whose operations have all succeeded."""
        due = [operation for operation, waits in self._waiting if not waits]
        self._waiting = [each for each in self._waiting if each[1]]
        return due
