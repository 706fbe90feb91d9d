"""What copies must still hear of, although the plan that said so is over."""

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
TOLD = replace(
    START,
    node=N2,
    operation="notify",
    meta={"notify_type": "post"},
    instance=InstanceName("db:1"),
)


def a_start() -> Action:
    """Return the start of a copy."""
    return Action(number=1, kind=ActionKind.START, node=N1, operation=START)


def told_after(number: int, operation: Operation = TOLD) -> Action:
    """Return what another copy is told then."""
    return Action(
        number=number, kind=ActionKind.NOTIFY, node=N2, operation=operation, after=(1,)
    )


def begun(*actions: Action) -> tuple[TransitionProgress, Operation]:
    """Return a transition whose first action is ordered."""
    progress = TransitionProgress("7-1", Transition(index=1, actions=actions))
    return progress, progress.dispatch(actions[0], "7.1", session=1)


def test_a_start_under_way_is_told_when_it_has_succeeded() -> None:
    """An agent's score, set while it starts, made a new plan in between."""
    progress, start = begun(a_start(), told_after(2))
    owed = PostNotifications()
    owed.adopt(progress)

    before = owed.pop_due()
    owed.record_results([a_result(start)])

    assert before == []
    assert owed.pop_due() == [TOLD]
    assert owed.pop_due() == []


def test_nobody_is_told_of_what_failed() -> None:
    """The next plan says what comes of it."""
    progress, start = begun(a_start(), told_after(2))
    owed = PostNotifications()
    owed.adopt(progress)

    owed.record_results([a_result(start, ExitCode.GENERIC_ERROR)])

    assert owed.pop_due() == []


def test_nobody_is_told_of_what_failed_before_the_plan_ended() -> None:
    """Answered is not succeeded."""
    progress, start = begun(a_start(), told_after(2))
    progress.record_result(a_result(start, ExitCode.GENERIC_ERROR))
    owed = PostNotifications()

    owed.adopt(progress)

    assert owed.pop_due() == []


def test_what_was_not_ordered_is_owed_to_nobody() -> None:
    """It may never happen."""
    actions = (a_start(), told_after(2))
    progress = TransitionProgress("7-1", Transition(index=1, actions=actions))
    owed = PostNotifications()

    owed.adopt(progress)

    assert owed.pop_due() == []


def test_announcements_end_with_their_plan() -> None:
    """What was about to happen may not happen now."""
    announced = replace(TOLD, meta={"notify_type": "pre"})
    progress, start = begun(a_start(), told_after(2, announced))
    progress.record_result(a_result(start))
    owed = PostNotifications()

    owed.adopt(progress)

    assert owed.pop_due() == []


def test_a_bad_answer_to_a_notification_changes_nothing() -> None:
    """Agents without the action exit 3: the plan goes on."""
    told = Action(number=1, kind=ActionKind.NOTIFY, node=N2, operation=TOLD)
    progress, order = begun(told)

    assert progress.record_result(a_result(order, ExitCode.UNIMPLEMENTED))
    assert progress.is_finished
