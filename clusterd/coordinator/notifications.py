"""What copies of clones were told already of a change that is to come (ACT-100).

Anything new makes a new plan at once, and each plan tells the copies before it
changes one of them. Told again for every plan, slow ones would never come to the
change itself. So who was told the very same thing is not told again until a copy
has changed.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.coordinator.progress import TransitionProgress
from clusterd.model.names import InstanceName, NodeName, history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition

_Instance = tuple[NodeName, InstanceName]


class PreNotifications:
    """The last announcement that each copy was given, and has answered."""

    def __init__(self) -> None:
        """Begin: nobody was told anything."""
        self._dispatched: dict[_Instance, Operation] = {}
        self._delivered: dict[_Instance, Operation] = {}

    def record_dispatch(self, operation: Operation) -> None:
        """Take in what a node is told to do."""
        if operation.operation == "notify":
            if operation.meta.get("notify_type") == "pre":
                self._dispatched[operation.node, operation.instance] = operation
        elif operation.operation != "monitor":
            self._forget_all(operation.instance)

    def record_results(self, results: Iterable[OperationResult]) -> None:
        """Take in answers; an agent that refuses to listen was told all the same."""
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
        """Return the actions that would say nothing new; forget all other news."""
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
        """Forget what copies of the same primitive were told."""
        name = history_name(instance)
        for notification in (self._dispatched, self._delivered):
            for key in [each for each in notification if history_name(each[1]) == name]:
                del notification[key]


class PostNotifications:
    """Notifications that wait for operations under way."""

    def __init__(self) -> None:
        """Begin: nobody is owed anything."""
        self._waiting: list[tuple[Operation, frozenset[str]]] = []

    def adopt(self, progress: TransitionProgress) -> None:
        """Keep what a transition that ends now still has to tell."""
        self._waiting += progress.unsent_post_notifications()

    def record_results(self, results: Iterable[OperationResult]) -> None:
        """Take in answers: of what has failed nobody is told."""
        failed = {each.operation_id for each in results if each.is_failure}
        ended = {each.operation_id for each in results}
        self._waiting = [
            (operation, waits - ended)
            for operation, waits in self._waiting
            if not waits & failed
        ]

    def pop_due(self) -> list[Operation]:
        """Return, and let go, what can be told now."""
        due = [operation for operation, waits in self._waiting if not waits]
        self._waiting = [each for each in self._waiting if each[1]]
        return due
