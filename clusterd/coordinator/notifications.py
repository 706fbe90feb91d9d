"""Keep clone notifications from being repeated or lost when a transition is replaced.

Any change replaces the current plan. The coordinator remembers the pre-notifications,
which every new plan would repeat. It commits the post-notifications with the changes
that they report, so that any later plan finds them (`state.notifications`).

Scheduler rules: ACT-100, ACT-104.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from clusterd.coordinator.progress import TransitionProgress
from clusterd.model.cluster import ClusterState
from clusterd.model.format_changes import OWED_RECOVERY_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, history_name
from clusterd.model.replicas import numbered_name
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation, OwedNotification, Status
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.state.command import Command, Intend
from clusterd.state.notifications import Owed, owed_after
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

    def already_delivered(self, transition: Transition, status: Status) -> list[Action]:
        """Return the repeated notify actions of a plan that was made from `status`.

        The other deliveries are forgotten, except those of a clone with a pending
        operation: the plan has only postponed its changes.
        """
        if not self._delivered:
            return []
        busy = {e.clone for each in status.history.values() for e in each.pending}
        found = {
            (each.node, each.instance): each
            for each in transition.actions
            if each.kind is ActionKind.NOTIFY
            and each.instance is not None
            and self._delivered.get((each.node, each.instance)) == each.operation
        }
        self._delivered = {
            key: each
            for key, each in self._delivered.items()
            if key in found or each.clone in busy
        }
        return list(found.values())

    def _forget_all(self, instance: InstanceName) -> None:
        """Forget the notifications of all instances of the same primitive."""
        name = history_name(instance)
        for notification in (self._dispatched, self._delivered):
            for key in [each for each in notification if history_name(each[1]) == name]:
                del notification[key]


def owed_by(
    actions: list[Action], progress: TransitionProgress, state: Replicated
) -> Iterator[OwedNotification]:
    """Yield the post-notifications that the dispatch of `actions` makes owed.

    They report only the changes that have begun, because the others may never happen.
    """
    planned = progress.transition.notifications
    if not planned or not actions:
        return
    begun = progress.begun()
    members = {each.name: each for each in state.members}
    fenced = {e.node for e in begun if e.kind is ActionKind.FENCE} & members.keys()
    released = {e for e in fenced if members[e].state is MemberState.OFFLINE}
    is_fencing = any(each.kind is ActionKind.FENCE for each in actions)
    for each in sorted(planned, key=lambda e: e.notification != "post-demote"):
        if each.node not in members:
            continue
        operation = replace(each, session=members[each.node].session)
        if is_fencing and (nodes := fenced.intersection(each.changed_nodes)):
            yield OwedNotification(
                operation=_limited_to(operation, [], nodes),
                unfenced={node: members[node].session for node in sorted(nodes)},
            )
        if _reported_by(each, actions):
            changes = _reported_by(each, begun)
            yield OwedNotification(operation=_limited_to(operation, changes, released))


def _reported_by(notification: Operation, actions: list[Action]) -> list[Operation]:
    change = (notification.clone, notification.meta["notify_operation"])
    operations = (each.operation for each in actions if each.operation is not None)
    return [each for each in operations if (each.clone, each.operation) == change]


def _limited_to(
    notification: Operation, changes: list[Operation], nodes: set[NodeName]
) -> Operation:
    """Return a notification that lists only these changes, and those on `nodes`."""
    meta = dict(notification.meta)
    prefix = f"notify_{meta['notify_operation']}"
    is_unique = bool(notification.identity)
    changed = {
        (e.node, numbered_name(e.instance) if is_unique else history_name(e.instance))
        for e in changes
    }
    listed = map(InstanceName, meta[f"{prefix}_resource"].split())
    kept = {
        name: node
        for name, node in zip(listed, notification.changed_nodes, strict=False)
        if node in nodes or (node, name if is_unique else history_name(name)) in changed
    }
    meta[f"{prefix}_resource"] = " ".join(kept) or " "
    meta[f"{prefix}_uname"] = " ".join(kept.values()) or " "
    return replace(notification, meta=meta)


class UnloggedNotifications:
    """Keeps the owed notifications in memory while the log format cannot store them."""

    def __init__(self) -> None:
        self._proposed: dict[str, Owed] = {}
        """Those of the uncommitted dispatch, by its transition."""
        self._owed: Owed = ()

    def withhold(self, intend: Intend, state: Replicated) -> Intend:
        """Return a dispatch as the log can store it."""
        if state.format >= OWED_RECOVERY_FORMAT:
            return intend
        self._proposed = {intend.transition: intend.notifications}
        return replace(intend, notifications=())

    def applied(self, command: Command, state: Replicated) -> None:
        """Update the notifications as the replicated state would."""
        if isinstance(command, Intend):
            withheld = self._proposed.pop(command.transition, ())
            command = replace(command, notifications=withheld)
        self._owed = owed_after(self._owed, state, command)

    def added_to(self, view: ClusterState) -> ClusterState:
        """Return the input of a plan with these notifications."""
        if not self._owed:
            return view
        owed = (*self._owed, *view.status.notifications)
        return replace(view, status=replace(view.status, notifications=owed))
