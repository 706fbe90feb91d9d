"""`OperationInbox`: which scheduled operations reach the executor, and when."""

from dataclasses import replace

from clusterd.executor.inputs import Adopt, Begin, Cancel, Recorded
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import Meta, OnDoubt, Primitive
from clusterd.model.result import OperationResult
from clusterd.model.status import (
    NodeHistory,
    Operation,
    Status,
    history_key,
    monitor_key,
)
from clusterd.node.operations import OperationInbox
from clusterd.state.command import Intend, Record
from clusterd.state.replicated import Replicated

N1, N2 = NodeName("n1"), NodeName("n2")
VIP, WEB = ResourceName("vip"), ResourceName("web")
AGENT = AgentName("ocf", "clusterd", "Dummy")
CONFIGURATION = Configuration(
    resources=(
        Primitive(name=VIP, agent=AGENT),
        Primitive(name=WEB, agent=AGENT, meta=Meta(on_doubt=OnDoubt.KEEP)),
    )
)
STATE = Replicated(
    configuration=CONFIGURATION,
    members=(
        Member(
            name=N1,
            raft_id=1,
            address="n1:1",
            session=2,
            state=MemberState.ONLINE,
            boot="boot-1",
        ),
    ),
)


def _operation(
    name: str,
    action: str = "start",
    *,
    instance: str = VIP,
    node: NodeName = N1,
    interval: float = 0.0,
) -> Operation:
    return Operation(
        operation_id=name,
        node=node,
        session=2,
        instance=InstanceName(instance),
        operation=action,
        interval=interval,
    )


def _with(state: Replicated, *operations: Operation) -> Replicated:
    """Return the state with these operations scheduled."""
    history = dict(state.status.history)
    for each in operations:
        key = history_key(each.node, ResourceName(each.instance))
        old = history.get(key, NodeHistory(node=each.node, instance=each.instance))
        if each.interval:
            monitors = {monitor_key(each.operation, each.interval): each}
            history[key] = replace(old, recurring=monitors)
        else:
            history[key] = replace(old, pending=(*old.pending, each))
    return replace(state, status=Status(history=history))


def _adopted() -> OperationInbox:
    inbox = OperationInbox(N1)
    inbox.take_ready(STATE, lease_valid=False)
    return inbox


def test_first_call_adopts_operations_from_the_state() -> None:
    stop = _operation("2.1", "stop")
    monitor = _operation("2.2", "monitor", instance=WEB, interval=10.0)
    foreign = _operation("2.3", "stop", node=N2)
    state = _with(STATE, stop, monitor, foreign)
    inbox = OperationInbox(N1)
    inbox.on_command(Intend(operations=(stop,)))

    found = inbox.take_ready(state, lease_valid=False)

    assert found == [Adopt(pending=(stop,), recurring=(monitor,), boot="boot-1")]
    assert inbox.take_ready(state, lease_valid=True) == []


def _is_waiting(inbox: OperationInbox) -> bool:
    return inbox.is_unblocked(lease_valid=True, is_admitted=True)


def test_adopted_start_waits_for_the_lease() -> None:
    start = _operation("2.1")
    state = _with(STATE, start)
    inbox = OperationInbox(N1)

    (adopt,) = inbox.take_ready(state, lease_valid=True)

    assert isinstance(adopt, Adopt)
    assert adopt.pending == ()
    assert _is_waiting(inbox)
    assert inbox.take_ready(state, lease_valid=False) == []
    assert inbox.take_ready(state, lease_valid=True) == [Begin(operation=start)]
    assert not _is_waiting(inbox)


def test_operations_of_other_nodes_are_ignored() -> None:
    own, foreign = _operation("2.1", "stop"), _operation("2.2", "stop", node=N2)
    inbox = _adopted()

    inbox.on_command(Intend(operations=(own, foreign), cancels=(foreign,)))

    assert inbox.take_ready(_with(STATE, own, foreign), lease_valid=True) == [
        Begin(operation=own)
    ]


def test_operation_missing_from_the_state_is_dropped() -> None:
    inbox = _adopted()

    inbox.on_command(Intend(operations=(_operation("2.1"),)))

    assert inbox.take_ready(STATE, lease_valid=True) == []
    assert not _is_waiting(inbox)


def test_waiting_start_is_dropped_with_its_session() -> None:
    start = _operation("2.1")
    inbox = _adopted()
    inbox.on_command(Intend(operations=(start,)))
    assert inbox.take_ready(_with(STATE, start), lease_valid=False) == []

    assert inbox.take_ready(STATE, lease_valid=True) == []
    assert not _is_waiting(inbox)


def test_stop_needs_no_lease() -> None:
    stop = _operation("2.1", "stop")
    inbox = _adopted()

    inbox.on_command(Intend(operations=(stop,)))

    assert inbox.take_ready(_with(STATE, stop), lease_valid=False) == [
        Begin(operation=stop)
    ]


def test_non_exclusive_start_needs_no_lease() -> None:
    start = _operation("2.1", instance=WEB)
    inbox = _adopted()

    inbox.on_command(Intend(operations=(start,)))

    assert inbox.take_ready(_with(STATE, start), lease_valid=False) == [
        Begin(operation=start)
    ]


def test_cancels_and_recorded_results_keep_their_order() -> None:
    stop = _operation("2.1", "stop")
    monitor = _operation("2.2", "monitor", interval=10.0)
    result = OperationResult(
        operation_id="2.1",
        node=N1,
        instance=InstanceName(VIP),
        operation="stop",
        finished_wall=77.0,
    )
    foreign = replace(result, node=N2)
    inbox = _adopted()

    inbox.on_command(Intend(operations=(stop,), cancels=(monitor,)))
    inbox.on_command(Record(results=(result, foreign)))

    assert inbox.take_ready(_with(STATE, stop), lease_valid=True) == [
        Cancel(operation=monitor),
        Begin(operation=stop),
        Recorded(operation_id="2.1", finished_wall=77.0),
    ]


def test_operations_in_a_snapshot_are_adopted() -> None:
    inbox = _adopted()
    stop = _operation("1.9", "stop")

    inbox.resync()
    (order,) = inbox.take_ready(_with(STATE, stop), lease_valid=True)

    assert isinstance(order, Adopt)
    assert order.pending == (stop,)


def test_operation_waits_until_the_present_runner_is_admitted() -> None:
    stop = _operation("2.1", "stop")
    state, inbox = _with(STATE, stop), OperationInbox(N1)
    inbox.take_ready(state, lease_valid=True, must_wait=lambda _: True)

    assert inbox.take_ready(state, lease_valid=True, is_admitted=False) == []
    assert not inbox.is_unblocked(lease_valid=True, is_admitted=False)
    assert inbox.is_unblocked(lease_valid=False, is_admitted=True)
    assert inbox.take_ready(state, lease_valid=False) == [Begin(operation=stop)]
