"""Notifications of clones (ACT-100 to ACT-106)."""

from clusterd.model.score import INFINITY
from clusterd.policy.output.notify import (
    NotifyLists,
    create_notifications,
    fence_notifications,
    lists_text,
    order_notifications,
)
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import FIRST_FORCES_THEN, ORDERED
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.output.builders import add, online, primitive, world

ONE, TWO = online("n1"), online("n2")


def _clone(w: World, *instances: Resource) -> Resource:
    clone = Resource(id="clone", kind=Kind.CLONE, cib=None, notify=True)
    clone.children = list(instances)
    for each in instances:
        each.parent = clone
    w.nodes = [ONE, TWO]
    return clone


def _instance(name: str, role: Role, node: Node | None) -> Resource:
    instance = primitive(name, *([node] if node and role > Role.STOPPED else []))
    instance.role, instance.next_role, instance.assigned_node = role, role, node
    return instance


def _around(w: World, clone: Resource, kind: str, complete: str) -> None:
    """Create the clone's pseudo-action, its completion and what notifies of both."""
    start, running = add(w, clone, kind, None), add(w, clone, complete, None)
    start.pseudo = running.pseudo = True
    order_notifications(w, clone, kind, start, running)


def _keyed(w: World, key: str) -> Action:
    return next(each for each in w.actions if each.key == key)


def _edges(w: World) -> set[tuple[str, str, int]]:
    return {
        (edge.first.key, edge.then.key, edge.flags)
        for action in w.actions
        for edge in action.before
    }


def test_notifications_enclose_action_and_completion() -> None:
    """ACT-100."""
    w = world()

    _around(w, _clone(w), "start", "running")

    pre, pre_done = "clone_pre_notify_start_0", "clone_confirmed-pre_notify_start_0"
    post = "clone_post_notify_running_0"
    post_done = "clone_confirmed-post_notify_running_0"
    assert _edges(w) == {
        (pre, pre_done, ORDERED),
        (pre_done, "clone_start_0", ORDERED),
        ("clone_running_0", post, FIRST_FORCES_THEN),
        (post, post_done, FIRST_FORCES_THEN),
        (pre_done, post, ORDERED),
    }
    assert _keyed(w, post).priority == INFINITY
    assert _keyed(w, pre).priority == 0


def test_stop_notifications_precede_start_notifications() -> None:
    """ACT-100."""
    w = world()
    clone = _clone(w)

    _around(w, clone, "start", "running")
    _around(w, clone, "stop", "stopped")

    between = ("clone_confirmed-post_notify_stopped_0", "clone_pre_notify_start_0")
    assert (*between, ORDERED) in _edges(w)


def test_starting_instance_gets_only_post_notification() -> None:
    """ACT-103."""
    w = world()
    running = _instance("a:0", Role.STARTED, ONE)
    starting = _instance("a:1", Role.STOPPED, TWO)
    starting.next_role = Role.STARTED
    clone = _clone(w, running, starting)
    _around(w, clone, "start", "running")
    add(w, starting, "start", TWO)

    create_notifications(w, clone)

    notified = {each.key for each in w.actions if each.task == "notify"}
    assert notified >= {
        "a:0_pre_notify_start_0",
        "a:0_post_notify_start_0",
        "a:1_post_notify_start_0",
    }
    assert "a:1_pre_notify_start_0" not in notified
    assert _keyed(w, "a:0_post_notify_start_0").priority == INFINITY


def test_unrunnable_demote_is_not_notified() -> None:
    """ACT-103."""
    w = world()
    promoted = _instance("a:0", Role.PROMOTED, TWO)
    clone = _clone(w, promoted, _instance("a:1", Role.UNPROMOTED, ONE))
    _around(w, clone, "demote", "demoted")
    add(w, promoted, "demote", TWO).runnable = False

    create_notifications(w, clone)

    assert not [e for e in w.actions if e.task == "notify" and e.resource is not clone]


def test_monitors_wait_for_post_notification() -> None:
    """ACT-104."""
    w = world()
    starting = _instance("a:0", Role.STOPPED, ONE)
    starting.next_role = Role.STARTED
    clone = _clone(w, starting)
    _around(w, clone, "start", "running")
    add(w, starting, "start", ONE)
    add(w, starting, "monitor", ONE, 10_000)

    create_notifications(w, clone)

    last = "clone_confirmed-post_notify_running_0"
    assert (last, "a:0_monitor_10000", ORDERED) in _edges(w)


def test_monitors_wait_even_if_instance_is_not_notified() -> None:
    """ACT-104."""
    w = world()
    starting = _instance("a:0", Role.STOPPED, ONE)
    starting.next_role = Role.STARTED
    clone = _clone(w, starting)
    _around(w, clone, "start", "running")
    _keyed(w, "clone_post_notify_running_0").runnable = False
    add(w, starting, "start", ONE)
    add(w, starting, "monitor", ONE, 10_000)

    create_notifications(w, clone)

    last = "clone_confirmed-post_notify_running_0"
    assert (last, "a:0_monitor_10000", ORDERED) in _edges(w)
    assert not [each for each in w.actions if each.key == "a:0_post_notify_start_0"]


def test_no_start_notification_if_nothing_starts() -> None:
    """ACT-103."""
    w = world()
    clone = _clone(w, _instance("a:0", Role.STARTED, ONE))
    _around(w, clone, "start", "running")

    create_notifications(w, clone)

    assert not [each for each in w.actions if each.resource in clone.children]


def test_stopping_instance_gets_only_pre_notification() -> None:
    """ACT-103."""
    w = world()
    stopping = _instance("a:0", Role.STARTED, ONE)
    clone = _clone(w, stopping, _instance("a:1", Role.STARTED, TWO))
    _around(w, clone, "stop", "stopped")
    add(w, stopping, "stop", ONE)

    create_notifications(w, clone)

    notified = {each.key for each in w.actions if each.resource in clone.children}
    assert notified == {
        "a:0_stop_0",
        "a:0_pre_notify_stop_0",
        "a:1_pre_notify_stop_0",
        "a:1_post_notify_stop_0",
    }


def test_offline_node_is_not_notified() -> None:
    """ACT-104."""
    w, away = world(), online("n3")
    away.online = False
    clone = _clone(w, _instance("a:0", Role.STARTED, away))
    _around(w, clone, "stop", "stopped")

    create_notifications(w, clone)

    assert not [each for each in w.actions if each.resource in clone.children]


def test_fencing_causes_post_notification_of_survivors() -> None:
    """ACT-106."""
    w, lost = world(), online("n3")
    lost.needs_reset = True
    gone = _instance("a:0", Role.STARTED, lost)
    _clone(w, gone, _instance("a:1", Role.STARTED, TWO))
    stop, fencing = add(w, gone, "stop", lost), add(w, None, "stonith", lost)
    stop.pseudo = True

    fence_notifications(w, stop, fencing)

    post = "a:0_post_notify_stonith_0"
    assert (fencing.key, post, FIRST_FORCES_THEN) in _edges(w)
    assert (post, "a:1_post_notify_stop_0", ORDERED) in _edges(w)
    assert not [each for each in w.actions if each.key == "a:0_post_notify_stop_0"]


def test_lists_name_each_instance_once_in_order() -> None:
    """ACT-105: an empty list is a single space."""
    w = world()
    b, a = primitive("b"), primitive("a")
    lists = NotifyLists()
    lists.note("start", b, ONE)
    lists.note("start", a, TWO)
    lists.note("start", a, ONE)
    w.nodes = [ONE, TWO]

    table = lists_text(w, a, lists)

    assert table["notify_start_resource"] == "a b"
    assert table["notify_start_uname"] == "n1 n1"
    assert table["notify_stop_resource"] == " "
    assert table["notify_all_uname"] == "n1 n2"
