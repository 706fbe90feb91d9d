"""Marking nodes unclean, and when fencing and unfencing are possible."""

from clusterd.policy.act.actions import start
from clusterd.policy.act.fence import (
    can_fence,
    fence,
    fence_op,
    order_unfence,
    unfence_required,
)
from clusterd.policy.world.enums import QuorumPolicy, Requires
from clusterd.policy.world.order_flags import FIRST_FORCES_THEN
from tests.unit.policy.act.builders import edges, primitive, remote, world


def test_fence_marks_node_unclean_with_optional_action() -> None:
    """ACT-80: whether it runs is decided after assignment."""
    w = world("n1")

    fence(w, w.nodes[0], "it hurts")
    fence(w, w.nodes[0], "again")

    (op,) = w.global_actions["stonith-n1-reboot"]
    assert w.nodes[0].unclean
    assert op.optional
    assert op.reason == "it hurts"


def test_fencing_a_guest_fails_its_launcher() -> None:
    """ACT-80."""
    w = world("n1")
    connection, guest = remote(w, "g", on=w.nodes[0], to=w.nodes[0])
    launcher = primitive(w, "vm", on=w.nodes[0])
    connection.launcher = launcher

    fence(w, guest, "R failed there")

    assert guest.needs_reset
    assert launcher.failed
    assert launcher.must_stop
    assert not w.global_actions


def test_remote_node_with_unmanaged_connection_is_unclean_without_reset() -> None:
    """ACT-80."""
    w = world("n1")
    connection, node = remote(w, "rem", on=w.nodes[0])
    connection.managed = False

    fence(w, node, "lost")

    assert node.unclean
    assert not node.needs_reset


def test_without_quorum_only_online_nodes_can_be_fenced() -> None:
    """ACT-82."""
    w = world("n1", "n2", quorate=False)
    w.nodes[1].online = False

    assert can_fence(w, w.nodes[0])
    assert not can_fence(w, w.nodes[1])

    w.options.no_quorum_policy = QuorumPolicy.IGNORE

    assert can_fence(w, w.nodes[1])


def test_remote_fencing_without_quorum_needs_all_hosts_online() -> None:
    """ACT-82."""
    w = world("n1", "n2", quorate=False)
    _, node = remote(w, "rem", on=w.nodes[0])
    w.nodes[1].online = False

    assert not can_fence(w, node)

    w.options.fence_remote_without_quorum = True

    assert can_fence(w, node)


def test_fencing_stays_optional_without_a_device() -> None:
    """ACT-82, ACT-83."""
    w = world("n1", devices=False)

    op = fence_op(w, w.nodes[0], None, optional=False, reason="node is unclean")

    assert not can_fence(w, w.nodes[0])
    assert op.optional
    assert op.reason == "node is unclean"


def test_fencing_of_highest_priority_node_is_delayed() -> None:
    """ACT-88."""
    w = world("n1", "n2")
    w.options.priority_fencing_delay = 15_000
    w.nodes[0].priority = 10

    for node in w.nodes:
        node.online = False
        fence(w, node, "peer is no longer part of the cluster", priority_delay=True)

    (first,) = w.global_actions["stonith-n1-reboot"]
    (second,) = w.global_actions["stonith-n2-reboot"]
    assert (first.priority_delay, second.priority_delay) == (15, 0)


def test_device_unfences_allowed_nodes_that_are_not_shutting_down() -> None:
    """ACT-96."""
    w = world("n1", "n2")
    w.unfencing = True
    device = primitive(w, "fencer", requires=Requires.QUORUM)
    device.fence_device = True
    w.nodes[1].shutdown = True

    unfence_required(w, None, "Device definition changed", device)

    assert list(w.global_actions) == ["stonith-n1-on"]
    assert w.global_actions["stonith-n1-on"][0].required


def test_start_waits_for_first_unfencing() -> None:
    """ACT-97."""
    w = world("n1")
    w.unfencing = True
    r = primitive(w, "r", requires=Requires.UNFENCING)
    action = start(w, r, w.nodes[0], optional=True)

    order_unfence(w, r, w.nodes[0], action, FIRST_FORCES_THEN)

    (unfence,) = w.global_actions["stonith-n1-on"]
    assert unfence.required
    assert unfence.reason == "required by r start"
    assert edges(w) == {("stonith-n1-on", "r_start_0", FIRST_FORCES_THEN)}
