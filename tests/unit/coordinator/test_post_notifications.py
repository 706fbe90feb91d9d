"""Post-notifications outlive the transition that planned them."""

from dataclasses import replace

from clusterd.coordinator.notifications import PostNotifications
from clusterd.coordinator.progress import TransitionProgress
from clusterd.model.names import InstanceName
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition
from tests.unit.state.log import N1, N2, a_result

START = Operation(
    operation_id="",
    node=N1,
    session=1,
    instance=InstanceName("db:0"),
    operation="start",
)
NOTIFICATION = replace(
    START,
    node=N2,
    operation="notify",
    meta={"notify_type": "post"},
    instance=InstanceName("db:1"),
)


def a_start() -> Action:
    """Return the start of a clone instance."""
    return Action(number=1, kind=ActionKind.START, node=N1, operation=START)


def post_notification(number: int, operation: Operation = NOTIFICATION) -> Action:
    """Return the post-notification for another instance."""
    return Action(
        number=number, kind=ActionKind.NOTIFY, node=N2, operation=operation, after=(1,)
    )


def begun(*actions: Action) -> tuple[TransitionProgress, Operation]:
    """Return a transition whose first action is dispatched."""
    progress = TransitionProgress("7-1", Transition(index=1, actions=actions))
    return progress, progress.dispatch(actions[0], "7.1", session=1)


def test_notification_is_sent_when_the_pending_start_succeeds() -> None:
    progress, start = begun(a_start(), post_notification(2))
    notifications = PostNotifications()
    notifications.adopt(progress)

    before = notifications.pop_due()
    notifications.record_results([a_result(start)])

    assert before == []
    assert notifications.pop_due() == [NOTIFICATION]
    assert notifications.pop_due() == []


def test_notification_is_dropped_when_the_operation_fails() -> None:
    progress, start = begun(a_start(), post_notification(2))
    notifications = PostNotifications()
    notifications.adopt(progress)

    notifications.record_results([a_result(start, ExitCode.GENERIC_ERROR)])

    assert notifications.pop_due() == []


def test_notification_is_dropped_if_the_operation_failed_before_the_abort() -> None:
    progress, start = begun(a_start(), post_notification(2))
    progress.record_result(a_result(start, ExitCode.GENERIC_ERROR))
    notifications = PostNotifications()

    notifications.adopt(progress)

    assert notifications.pop_due() == []


def test_undispatched_operation_has_no_notification() -> None:
    actions = (a_start(), post_notification(2))
    progress = TransitionProgress("7-1", Transition(index=1, actions=actions))
    notifications = PostNotifications()

    notifications.adopt(progress)

    assert notifications.pop_due() == []


def test_pre_notifications_end_with_their_transition() -> None:
    announced = replace(NOTIFICATION, meta={"notify_type": "pre"})
    progress, start = begun(a_start(), post_notification(2, announced))
    progress.record_result(a_result(start))
    notifications = PostNotifications()

    notifications.adopt(progress)

    assert notifications.pop_due() == []


def test_failed_notification_does_not_abort_the_transition() -> None:
    told = Action(number=1, kind=ActionKind.NOTIFY, node=N2, operation=NOTIFICATION)
    progress, order = begun(told)

    assert progress.record_result(a_result(order, ExitCode.UNIMPLEMENTED))
    assert progress.is_finished
