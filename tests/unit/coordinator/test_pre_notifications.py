"""Copies hear once what is to come, however many plans say it."""

from dataclasses import replace

from clusterd.coordinator.notifications import PreNotifications
from clusterd.model.names import InstanceName
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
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
    """Return a plan that tells copies these things."""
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


def told(heard: PreNotifications, code: ExitCode = ExitCode.SUCCESS) -> None:
    """Order the announcement and let the node answer."""
    order = replace(ANNOUNCED, operation_id="7.1", session=3, transition="7-1")
    heard.record_dispatch(order)
    heard.record_results([a_result(order, code)])


def test_a_new_plan_says_nothing_new() -> None:
    """An agent without the action exits 3: it was told all the same."""
    heard = PreNotifications()
    told(heard, ExitCode.UNIMPLEMENTED)

    (known,) = heard.already_delivered(a_plan(ANNOUNCED))

    assert known.number == 1
    assert heard.already_delivered(a_plan(ANNOUNCED)) != []


def test_what_has_not_been_answered_is_not_known() -> None:
    """The plan that waits for it finds it among the operations under way."""
    heard = PreNotifications()
    heard.record_dispatch(replace(ANNOUNCED, operation_id="7.1"))

    assert heard.already_delivered(a_plan(ANNOUNCED)) == []


def test_other_news_are_told() -> None:
    """Another node is to be promoted by now; and afterwards the first one again."""
    heard = PreNotifications()
    told(heard)
    other = replace(ANNOUNCED, meta={**ANNOUNCED.meta, "notify_promote_uname": "n3"})

    assert heard.already_delivered(a_plan(other)) == []
    assert heard.already_delivered(a_plan(ANNOUNCED)) == []


def test_after_a_change_all_is_told_anew() -> None:
    """The next promotion may look just like this one."""
    heard = PreNotifications()
    told(heard)

    heard.record_dispatch(PROMOTE)

    assert heard.already_delivered(a_plan(ANNOUNCED)) == []
