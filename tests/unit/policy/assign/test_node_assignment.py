"""Setting and undoing a resource's assigned node."""

from clusterd.policy.assign.node_assignment import set_assigned_node, unassign
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from tests.unit.policy.assign.builders import a_group, a_node, a_primitive, a_world


def test_assignment_counts_resource_and_consumes_capacity() -> None:
    """PLC-40."""
    w = a_world(n1 := a_node("n1"))
    n1.free = {"cpu": 4}
    vip = a_primitive(w, "vip")
    vip.utilization = {"cpu": 3, "ram": 1}

    changed = set_assigned_node(w, vip, n1, forced=False)

    assert changed
    assert (n1.assigned_count, n1.free) == (1, {"cpu": 1})


def test_unassign_restores_count_and_capacity() -> None:
    """PLC-41."""
    w = a_world(n1 := a_node("n1"))
    n1.free = {"cpu": 4}
    vip = a_primitive(w, "vip")
    vip.utilization = {"cpu": 3}
    set_assigned_node(w, vip, n1, forced=False)

    unassign(vip)

    assert not vip.assigned
    assert (n1.assigned_count, n1.free) == (0, {"cpu": 4})


def test_repeated_assignment_to_same_node_changes_nothing() -> None:
    """PLC-40."""
    w = a_world(n1 := a_node("n1"))
    vip = a_primitive(w, "vip")
    set_assigned_node(w, vip, n1, forced=False)

    assert not set_assigned_node(w, vip, n1, forced=False)
    assert n1.assigned_count == 1


def test_node_with_negative_score_needs_forced_assignment() -> None:
    """PLC-39."""
    w = a_world(n1 := a_node("n1"))
    vip = a_primitive(w, "vip", scores={n1: -1})

    set_assigned_node(w, vip, n1, forced=False)
    assert vip.assigned_node is None

    set_assigned_node(w, vip, n1, forced=True)
    assert vip.assigned_node is n1


def test_tentative_assignment_without_node_keeps_next_role() -> None:
    """PLC-39."""
    w = a_world(n1 := a_node("n1"))
    vip = a_primitive(w, "vip", scores={n1: -1})

    set_assigned_node(w, vip, n1, forced=False, final=False)

    assert vip.assigned
    assert vip.next_role is Role.UNKNOWN


def test_collective_assigns_every_child() -> None:
    """PLC-39."""
    w = a_world(n1 := a_node("n1"))
    group = a_group(w, "web", 2)

    set_assigned_node(w, group, n1, forced=True)

    assert [member.assigned_node for member in group.children] == [n1, n1]


def test_no_node_requires_stops_and_blocks_starts_and_monitors() -> None:
    """PLC-40."""
    w = a_world(a_node("n1"))
    vip = a_primitive(w, "vip")
    stop, start = _action(vip, "stop"), _action(vip, "start")
    monitor, watch = _action(vip, "monitor", 10), _action(vip, "monitor", 20)
    watch.meta["op_target_rc"] = "7"

    set_assigned_node(w, vip, None, forced=True)

    assert stop.required
    assert not start.runnable
    assert not monitor.runnable
    assert watch.runnable


def _action(resource: Resource, task: str, interval: int = 0) -> Action:
    key = f"{resource.id}_{task}_{interval}"
    action = Action(1, resource, key, task, None, interval=interval, optional=True)
    resource.actions.append(action)
    return action
