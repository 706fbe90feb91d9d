"""Live migration: migrate_to, migrate_from, then a stop on the source."""

from dataclasses import replace

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Meta
from clusterd.model.result import ExitCode
from clusterd.model.status import Move, Operation
from clusterd.model.transition import Action, Transition, Verb
from tests.unit.policy.cluster import Cluster, cluster, lines, moving, primitive

N1, N2 = NodeName("n1"), NodeName("n2")
VM = ResourceName("vm")


def a_machine(*, may: bool = True) -> Cluster:
    """Return two nodes and a virtual machine that must move from n1 to n2."""
    machine = replace(primitive(VM), meta=Meta(allow_migrate=may))
    found = cluster([N1, N2], [machine]).settle()
    assert found.places(VM) == [N1]
    found.now_wall += 100
    found.status = moving(found.status, Move(resource=VM, node=N2, source=N1))
    return found


def order_of(action: Action) -> Operation:
    """Return the operation of an action."""
    assert action.operation is not None
    return action.operation


def do_first(machine: Cluster, transition: Transition) -> None:
    """Carry out the first action only; a moment passes."""
    machine.do(transition.actions[0])
    machine.now_wall += 2


def test_migration_runs_on_both_nodes_and_then_stops_the_source() -> None:
    """Rules ACT-61, ACT-63."""
    transition = a_machine().plan()

    assert lines(transition) == [
        "migrate_to vm n1",
        "migrate_from vm n2 after 1",
        "stop vm n1 after 2",
    ]
    ends = {"migrate_source": "n1", "migrate_target": "n2"}
    for action in transition.actions[:2]:
        assert ends.items() <= dict(order_of(action).meta).items()
    assert "migrate_source" not in order_of(transition.actions[2]).meta
    assert [each.verb for each in transition.summary] == [Verb.MIGRATE]


def test_resource_without_allow_migrate_is_stopped_and_started() -> None:
    assert lines(a_machine(may=False).plan()) == [
        "stop vm n1",
        "start vm n2 after 1",
    ]


def test_plan_made_halfway_continues_the_migration() -> None:
    """Rule HIS-117."""
    machine = a_machine()
    do_first(machine, machine.plan())

    transition = machine.plan()

    assert lines(transition) == ["migrate_from vm n2", "stop vm n1 after 1"]
    do_first(machine, transition)
    assert lines(machine.plan()) == ["stop vm n1"]
    machine.settle()
    assert machine.places(VM) == [N2]


def test_pending_migration_is_not_dispatched_again() -> None:
    machine = a_machine()
    leaving, arriving, _ = machine.plan().actions
    machine.begin(order_of(leaving))
    assert machine.plan().actions == ()
    machine.finish(order_of(leaving))
    machine.now_wall += 2

    machine.begin(order_of(arriving))

    assert machine.plan().actions == ()


def test_failed_migration_is_recovered_by_a_restart() -> None:
    machine = a_machine()
    machine.fault = lambda order: (
        ExitCode.GENERIC_ERROR if order.operation == "migrate_to" else None
    )

    machine.settle()

    assert len(machine.places(VM)) == 1
    assert "stop vm n1" in machine.executed


def test_lost_source_aborts_the_migration() -> None:
    machine = a_machine()
    machine.members[N1] = MemberState.LOST

    actual = lines(machine.plan())

    assert actual[0] == "fence n1"
    assert not any("migrate" in each for each in actual)
