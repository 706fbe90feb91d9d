"""Scheduling of node fencing and shutdown."""

from clusterd.policy.act.fence_and_shutdown import fence_and_shut_down
from clusterd.policy.act.primitive import create_primitive
from clusterd.policy.world.enums import Requires, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GUEST_OK,
    ORDERED,
)
from clusterd.policy.world.world import World
from tests.unit.policy.act.builders import (
    actions,
    edges,
    orderings,
    primitive,
    remote,
    world,
)


def _lose(node: Node) -> None:
    node.online, node.unclean = False, True


def test_fencing_implies_stops_and_precedes_starts() -> None:
    """ACT-85, ACT-87."""
    w = world("n1", "n2")
    _lose(w.nodes[0])
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[1])
    create_primitive(w, r)

    fence_and_shut_down(w)

    (op,) = w.global_actions["stonith-n1-reboot"]
    assert op.required
    assert op.reason == "node is unclean"
    assert actions(r) == ["stop! n1 pseudo", "start! n2"]
    assert edges(w) == {
        ("stonith-n1-reboot", "r_stop_0", GUEST_OK),
        ("stonith-n1-reboot", "r_start_0", ORDERED),
    }


def test_quorum_only_start_waits_for_fencing_if_state_is_unknown() -> None:
    """ACT-87."""
    w = world("n1", "n2")
    known = primitive(w, "k", to=w.nodes[1], requires=Requires.QUORUM)
    unknown = primitive(w, "u", to=w.nodes[1], requires=Requires.QUORUM)
    unknown.probed = {w.nodes[1]}
    _lose(w.nodes[0])
    for each in (known, unknown):
        create_primitive(w, each)

    fence_and_shut_down(w)

    flags = ORDERED | FIRST_BLOCKS_THEN
    assert edges(w) == {("stonith-n1-reboot", "u_start_0", flags)}


def test_fencing_implies_demotes() -> None:
    """ACT-87."""
    w = world("n1", "n2")
    _lose(w.nodes[0])
    r = primitive(w, "r", on=w.nodes[0], role=Role.PROMOTED)
    create_primitive(w, r)

    fence_and_shut_down(w)

    assert actions(r) == ["demote! n1 pseudo", "stop! n1 pseudo"]
    assert ("stonith-n1-reboot", "r_demote_0", ORDERED | GUEST_OK) in edges(w)


def test_no_fencing_without_managed_resources() -> None:
    """ACT-85."""
    w = world("n1")
    _lose(w.nodes[0])
    primitive(w, "r", on=w.nodes[0]).managed = False

    fence_and_shut_down(w)

    assert not w.actions


def test_a_shutdown_waits_for_every_stop() -> None:
    """ACT-92."""
    w = world("n1")
    w.nodes[0].shutdown = True
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    create_primitive(w, r)

    fence_and_shut_down(w)

    assert actions(r) == ["stop! n1", "start n1"]
    assert orderings(w) == {("r_stop_0", "do_shutdown-n1", ORDERED | FIRST_BLOCKS_THEN)}


def _everyone_leaves(w: World) -> None:
    w.nodes[0].is_dc = True
    w.nodes[0].shutdown = w.nodes[1].shutdown = True
    for node in w.nodes[2:]:
        _lose(node)
    primitive(w, "r")
    fence_and_shut_down(w)


def test_dc_shuts_down_last() -> None:
    """ACT-86: concurrent fencing actions are not ordered among themselves."""
    w = world("n1", "n2", "n3", "n4")

    _everyone_leaves(w)

    assert edges(w) == {
        ("do_shutdown-n2", "do_shutdown-n1", ORDERED),
        ("stonith-n3-reboot", "do_shutdown-n1", ORDERED),
        ("stonith-n4-reboot", "do_shutdown-n1", ORDERED),
    }


def test_fencing_is_chained_without_concurrent_fencing() -> None:
    """ACT-86."""
    w = world("n1", "n2", "n3", "n4")
    w.options.concurrent_fencing = False

    _everyone_leaves(w)

    assert edges(w) == {
        ("do_shutdown-n2", "do_shutdown-n1", ORDERED),
        ("stonith-n3-reboot", "stonith-n4-reboot", ORDERED),
        ("stonith-n4-reboot", "do_shutdown-n1", ORDERED),
    }


def test_guest_fencing_follows_launcher_stop() -> None:
    """ACT-90: the mode is reboot if the launcher starts again."""
    w = world("n1")
    connection, guest = remote(w, "g", on=w.nodes[0], to=w.nodes[0])
    launcher = primitive(w, "vm", on=w.nodes[0], to=w.nodes[0])
    connection.launcher = launcher
    launcher.failed = launcher.must_stop = guest.needs_reset = True
    create_primitive(w, launcher)

    fence_and_shut_down(w)

    (op,) = w.global_actions["stonith-g-reboot"]
    assert op.pseudo
    assert op.required
    implied = FIRST_BLOCKS_THEN | FIRST_FORCES_THEN
    assert edges(w) >= {("vm_stop_0", "stonith-g-reboot", implied)}
