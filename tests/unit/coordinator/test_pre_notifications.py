"""A pre-notification is delivered once, however often the change is replanned."""

from dataclasses import replace

from clusterd.coordinator.notifications import PreNotifications
from clusterd.model.names import InstanceName
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation, Status
from clusterd.model.transition import Action, ActionKind, Transition
from tests.unit.state.log import N1, N2, a_result

ANNOUNCED = Operation(
    operation_id="",
    node=N1,
    session=0,
    instance=InstanceName("db:0"),
    operation="notify",
    meta={"notify_type": "pre", "notify_promote_uname": "n2"},
)
PROMOTE = replace(
    ANNOUNCED, node=N2, instance=InstanceName("db:1"), operation="promote"
)


def a_plan(*operations: Operation) -> Transition:
    """Return a plan with these pre-notifications."""
    actions = (
        Action(
            number=number,
            kind=ActionKind.NOTIFY,
            node=each.node,
            instance=each.instance,
            operation=each,
        )
        for number, each in enumerate(operations, start=1)
    )
    return Transition(index=1, actions=tuple(actions))


def deliver(notifications: PreNotifications, code: ExitCode = ExitCode.SUCCESS) -> None:
    """Dispatch the notification and record its result."""
    order = replace(ANNOUNCED, operation_id="7.1", session=3, transition="7-1")
    notifications.record_dispatch(order)
    notifications.record_results([a_result(order, code)])


def test_delivered_notification_is_not_repeated_even_if_the_agent_failed() -> None:
    notifications = PreNotifications()
    deliver(notifications, ExitCode.UNIMPLEMENTED)

    (known,) = notifications.already_delivered(a_plan(ANNOUNCED), Status())

    assert known.number == 1
    assert notifications.already_delivered(a_plan(ANNOUNCED), Status()) != []


def test_pending_notification_does_not_count_as_delivered() -> None:
    notifications = PreNotifications()
    notifications.record_dispatch(replace(ANNOUNCED, operation_id="7.1"))

    assert notifications.already_delivered(a_plan(ANNOUNCED), Status()) == []


def test_notification_with_different_content_is_sent() -> None:
    notifications = PreNotifications()
    deliver(notifications)
    other = replace(ANNOUNCED, meta={**ANNOUNCED.meta, "notify_promote_uname": "n3"})

    assert notifications.already_delivered(a_plan(other), Status()) == []
    assert notifications.already_delivered(a_plan(ANNOUNCED), Status()) == []


def test_notifications_are_sent_again_after_an_instance_changed() -> None:
    notifications = PreNotifications()
    deliver(notifications)

    notifications.record_dispatch(PROMOTE)

    assert notifications.already_delivered(a_plan(ANNOUNCED), Status()) == []
