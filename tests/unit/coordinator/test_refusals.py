"""Planning backs off when the safety check keeps rejecting operations."""

from dataclasses import replace

from clusterd.coordinator.effects import LogNote, Plan
from clusterd.coordinator.machine import REFUSED_BACKOFF, REFUSED_MAX
from clusterd.coordinator.membership import Context
from clusterd.model.names import InstanceName
from clusterd.model.status import Operation
from clusterd.node.machine import NodeMachine
from clusterd.state.command import Intend
from tests.unit.node.harness import World, three_with_vip

BEYOND_SESSIONS = 99


def _refused(world: World) -> Intend:
    """Return a dispatch for a session that never existed."""
    operation = Operation(
        operation_id="1.1",
        node=world.holders()[0],
        instance=InstanceName("vip"),
        operation="stop",
        agent="ocf:clusterd:VIP",
        session=BEYOND_SESSIONS,
    )
    return Intend(operations=(operation,), planned_at=1, transition="1-1")


def test_repeated_rejections_delay_the_next_plan_and_log_the_reason() -> None:
    world = three_with_vip()
    machine = world.machine(world.leader())
    coordinator, at = machine._coordinator, machine._context()
    order = _refused(world)

    plans: list[Plan] = []
    said: list[str] = []
    for _ in range(REFUSED_MAX + 3):
        effects = coordinator.applied(order, at)
        plans += [each for each in effects if isinstance(each, Plan)]
        said += [e.note.text for e in effects if isinstance(e, LogNote)]
        coordinator._planning = None  # As if the plan had come and led here again.

    assert len(plans) == REFUSED_MAX - 1
    assert "stop of vip on" in said[0]
    assert "session 99" in said[0]
    later = coordinator.tick(_later(machine, world.now + REFUSED_BACKOFF))
    assert any(isinstance(each, Plan) for each in later)


def _later(machine: NodeMachine, now: float) -> Context:
    return replace(machine._context(), now=now)
