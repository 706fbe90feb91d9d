"""Injecting simulated events into a CIB."""

import pytest

from clusterd.model.cib import (
    Cib,
    CibConstraint,
    CibNode,
    CibPrimitive,
    HistoryOp,
    HistoryResource,
    NodeState,
)
from clusterd.policy.events import (
    ClearHistoryEvent,
    Event,
    HistoryScope,
    NodeChange,
    NodeEvent,
    OperationEvent,
    QuorumEvent,
    TicketChange,
    TicketEvent,
    UnknownObjectError,
)
from clusterd.policy.inject import inject

NOW = 1_000.0
DB = CibPrimitive(id="db", standard="ocf", provider="pacemaker", type="Dummy")
HISTORY = HistoryResource(
    id="db",
    operations=(HistoryOp(attributes={"id": "db_last_0", "call-id": "7"}),),
)
CIB = Cib(
    nodes=(CibNode(id="1", name="n1"), CibNode(id="2", name="n2")),
    resources=(DB,),
    constraints=(CibConstraint(kind="rsc_ticket", attributes={"ticket": "T"}),),
    node_states=(
        NodeState(attributes={"id": "1", "uname": "n1"}, resources=(HISTORY,)),
    ),
)


def _state(cib: Cib, name: str) -> NodeState:
    return next(each for each in cib.node_states if each.get("uname") == name)


def _op(task: str, interval: int, code: int) -> OperationEvent:
    return OperationEvent(
        resource="db", task=task, interval=interval, node="n1", code=code
    )


def test_failed_node_leaves_membership_but_stays_expected() -> None:
    """That is what makes it unclean."""
    cib = inject(CIB, [NodeEvent(change=NodeChange.FAIL, node="N1")], NOW)

    state = _state(cib, "n1")
    assert state.get("in_ccm") == "false"
    assert state.get("expected") == "member"
    assert state.resources == (HISTORY,)


def test_down_node_loses_its_history() -> None:
    cib = inject(CIB, [NodeEvent(change=NodeChange.DOWN, node="n1")], NOW)

    assert _state(cib, "n1").get("expected") == "down"
    assert _state(cib, "n1").resources == ()


def test_drained_node_is_in_standby_and_keeps_history() -> None:
    cib = inject(CIB, [NodeEvent(change=NodeChange.DRAIN, node="n1")], NOW)

    state = _state(cib, "n1")
    assert (state.get("join"), state.resources) == ("member", (HISTORY,))
    assert ("standby", "true") in state.transient[0].pairs


def test_clear_history_removes_failures_or_everything() -> None:
    failed = [_op("monitor", 10_000, 7)]
    failures, everything = (
        ClearHistoryEvent(scope=scope, resource="db", node="n1")
        for scope in (HistoryScope.FAILURES, HistoryScope.EVERYTHING)
    )

    forgiven = _state(inject(CIB, [*failed, failures], NOW), "n1")
    ids = [each.get("id") for each in forgiven.resources[0].operations]
    assert ids == ["db_last_0", "db_monitor_10000"]
    assert forgiven.transient[0].pairs == ()
    assert _state(inject(CIB, [*failed, everything], NOW), "n1").resources == ()


def test_a_node_never_seen_can_come_up() -> None:
    cib = inject(CIB, [NodeEvent(change=NodeChange.UP, node="n2")], NOW)

    assert _state(cib, "n2").get("id") == "2"
    assert _state(cib, "n2").get("join") == "member"


def test_events_apply_in_order() -> None:
    up, down = (
        NodeEvent(change=c, node="n1") for c in (NodeChange.UP, NodeChange.DOWN)
    )

    assert _state(inject(CIB, [up, down], NOW), "n1").get("join") == "down"
    assert _state(inject(CIB, [down, up], NOW), "n1").get("join") == "member"


def test_failure_is_recorded_and_counted() -> None:
    """HIS-85."""
    state = _state(inject(CIB, [_op("monitor", 10_000, 7)], NOW), "n1")

    ids = [each.get("id") for each in state.resources[0].operations]
    assert ids == ["db_last_0", "db_monitor_10000", "db_last_failure_0"]
    assert {op.get("call-id") for op in state.resources[0].operations} == {"7", "8"}
    assert dict(state.transient[0].pairs) == {
        "fail-count-db#monitor_10000": "1",
        "last-failure-db#monitor_10000": "1000",
    }


def test_failures_add_up_and_start_failure_is_infinite() -> None:
    twice = [_op("monitor", 10_000, 7), _op("monitor", 10_000, 1)]
    start = [_op("start", 0, 1)]

    pairs = dict(_state(inject(CIB, twice, NOW), "n1").transient[0].pairs)
    assert pairs["fail-count-db#monitor_10000"] == "2"
    pairs = dict(_state(inject(CIB, start, NOW), "n1").transient[0].pairs)
    assert pairs["fail-count-db#start_0"] == "INFINITY"


@pytest.mark.parametrize("event", [_op("monitor", 0, 7), _op("start", 0, 0)])
def test_success_and_probe_result_are_no_failures(event: OperationEvent) -> None:
    state = _state(inject(CIB, [event], NOW), "n1")

    assert state.transient == ()
    assert [each.get("call-id") for each in state.resources[0].operations] == ["8"]


def test_first_operation_creates_history_with_agent() -> None:
    event = OperationEvent(resource="db:1", task="start", interval=0, node="n2", code=0)

    [history] = _state(inject(CIB, [event], NOW), "n2").resources

    assert history.id == "db:1"
    assert history.get("provider") == "pacemaker"


def test_quorum_and_ticket_events_update_cib() -> None:
    """A ticket without a state is known from its constraints."""
    grant = TicketEvent(change=TicketChange.GRANT, ticket="T")
    standby = TicketEvent(change=TicketChange.STANDBY, ticket="T")

    cib = inject(CIB, [QuorumEvent(quorate=True), grant, standby], NOW)

    assert cib.get("have-quorum") == "1"
    assert cib.tickets[0].attributes == {
        "granted": "true",
        "standby": "true",
        "last-granted": "1000",
    }


@pytest.mark.parametrize(
    ("event", "known"),
    [
        (NodeEvent(change=NodeChange.UP, node="n3"), ("n1", "n2")),
        (TicketEvent(change=TicketChange.GRANT, ticket="U"), ("T",)),
        (
            OperationEvent(resource="x", task="start", interval=0, node="n1", code=0),
            ("db",),
        ),
    ],
)
def test_unknown_object_raises_with_valid_names(
    event: Event, known: tuple[str, ...]
) -> None:
    with pytest.raises(UnknownObjectError) as caught:
        inject(CIB, [event], NOW)

    assert caught.value.known == known
