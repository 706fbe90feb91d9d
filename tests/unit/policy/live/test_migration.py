"""Live migration in the live cluster: sent, taken over, what is left is stopped."""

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
    """Return two nodes and a virtual machine that runs on n1 and shall go to n2."""
    machine = replace(primitive(VM), meta=Meta(allow_migrate=may))
    found = cluster([N1, N2], [machine]).settle()
    assert found.places(VM) == [N1]
    found.now_wall += 100
    found.status = moving(found.status, Move(resource=VM, node=N2, source=N1))
    return found


def order_of(action: Action) -> Operation:
    """Return what a node is told."""
    assert action.operation is not None
    return action.operation


def do_first(machine: Cluster, transition: Transition) -> None:
    """Carry out the first action only; a moment passes."""
    machine.do(transition.actions[0])
    machine.now_wall += 2


def test_it_is_sent_taken_over_and_stopped_where_it_was() -> None:
    """Both agents are told both ends (ACT-61 to ACT-63)."""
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


def test_what_may_not_migrate_is_moved() -> None:
    """Stopped here, started there."""
    assert lines(a_machine(may=False).plan()) == [
        "stop vm n1",
        "start vm n2 after 1",
    ]


def test_a_plan_made_halfway_goes_on() -> None:
    """Sent is sent: it is taken over, not started (HIS-117)."""
    machine = a_machine()
    do_first(machine, machine.plan())

    transition = machine.plan()

    assert lines(transition) == ["migrate_from vm n2", "stop vm n1 after 1"]
    do_first(machine, transition)
    assert lines(machine.plan()) == ["stop vm n1"]
    machine.settle()
    assert machine.places(VM) == [N2]


def test_a_migration_under_way_is_waited_for() -> None:
    """Neither half is ordered again (D10)."""
    machine = a_machine()
    leaving, arriving, _ = machine.plan().actions
    machine.begin(order_of(leaving))
    assert machine.plan().actions == ()
    machine.finish(order_of(leaving))
    machine.now_wall += 2

    machine.begin(order_of(arriving))

    assert machine.plan().actions == ()


def test_what_cannot_be_sent_is_started_anew() -> None:
    """Nobody knows where it runs then: it is stopped wherever it may be."""
    machine = a_machine()
    machine.fault = lambda order: (
        ExitCode.GENERIC_ERROR if order.operation == "migrate_to" else None
    )

    machine.settle()

    assert len(machine.places(VM)) == 1
    assert "stop vm n1" in machine.executed


def test_a_lost_source_ends_the_migration() -> None:
    """It may still run there: the other node waits for the proof."""
    machine = a_machine()
    machine.members[N1] = MemberState.LOST

    told = lines(machine.plan())

    assert told[0] == "fence n1"
    assert not any("migrate" in each for each in told)
