"""Which resources are probed on which nodes."""

from clusterd.policy.act.probes import create_probes
from clusterd.policy.world.enums import Kind, ProbeMode, Role
from clusterd.policy.world.order_flags import FIRST_BLOCKS_THEN, ORDERED
from clusterd.policy.world.resource import Replica
from tests.unit.policy.act.builders import (
    actions,
    collective,
    orderings,
    primitive,
    remote,
    world,
)


def test_only_clean_online_nodes_with_unknown_state_are_probed() -> None:
    """ACT-40, ACT-42."""
    w = world("n1", "n2", "n3", "n4")
    w.nodes[2].online = False
    w.nodes[3].unclean = True
    r = primitive(w, "r")
    r.probed = {w.nodes[1]}

    create_probes(w)

    assert actions(r) == ["monitor! n1"]
    assert r.actions[0].meta["op_target_rc"] == "7"
    assert orderings(w) == {
        ("r_monitor_0", "r_start_0", ORDERED),
        ("r_monitor_0", "r_reload-agent_0", ORDERED),
    }


def test_probe_expects_the_known_role() -> None:
    """ACT-42."""
    w = world("n1", "n2")
    master = primitive(w, "m", on=w.nodes[0], role=Role.PROMOTED)
    plain = primitive(w, "p", on=w.nodes[0])
    master.probed = plain.probed = {w.nodes[1]}

    create_probes(w)

    assert master.actions[0].meta["op_target_rc"] == "8"
    assert "op_target_rc" not in plain.actions[0].meta


def test_unrunnable_probe_blocks_start() -> None:
    """ACT-43."""
    w = world("n1")
    r = primitive(w, "r")
    r.probed = set()
    w.nodes[0].pending = True

    create_probes(w)

    assert ("r_monitor_0", "r_start_0", ORDERED | FIRST_BLOCKS_THEN) in orderings(w)


def test_resource_discovery_limits_probed_nodes() -> None:
    """ACT-41."""
    w = world("n1", "n2")
    never, exclusive = primitive(w, "a"), primitive(w, "b")
    never.probed, exclusive.probed = set(), set()
    never.table.modes[w.nodes[0]] = ProbeMode.NEVER
    exclusive.exclusive_probes = True
    exclusive.table.modes[w.nodes[0]] = ProbeMode.EXCLUSIVE

    create_probes(w)

    assert actions(never) == ["monitor! n2"]
    assert actions(exclusive) == ["monitor! n1"]


def test_one_instance_of_an_anonymous_clone_is_probed() -> None:
    """ACT-44."""
    w = world("n1", "n2")
    clone = collective(w, "c", Kind.CLONE)
    instances = [
        primitive(w, f"r:{number}", parent=clone, to=node)
        for number, node in enumerate(reversed(w.nodes))
    ]
    for number, instance in enumerate(instances):
        instance.number, instance.probed = number, set()

    create_probes(w)

    assert actions(instances[0]) == ["monitor! n2"]
    assert actions(instances[1]) == ["monitor! n1"]
    assert ("r:0_monitor_0", "c_start_0", ORDERED) in orderings(w)


def test_every_instance_of_a_unique_clone_is_probed() -> None:
    """ACT-44."""
    w = world("n1")
    clone = collective(w, "c", Kind.CLONE)
    clone.unique = True
    instances = [primitive(w, f"r:{number}", parent=clone) for number in (0, 1)]
    for instance in instances:
        instance.probed = set()

    create_probes(w)

    assert [actions(each) for each in instances] == [["monitor! n1"]] * 2


def test_stopped_guest_is_not_probed() -> None:
    """ACT-41: starts there wait for the launcher's probe instead."""
    w = world("n1")
    connection, guest = remote(w, "g", to=w.nodes[0])
    launcher = primitive(w, "vm", to=w.nodes[0])
    connection.launcher = launcher
    launcher.launched = [connection]
    r = primitive(w, "r", to=guest)
    connection.probed = set(w.nodes)
    launcher.probed, r.probed = set(), {w.nodes[0]}

    create_probes(w)

    assert not r.actions
    assert actions(launcher) == ["monitor! n1"]
    assert ("vm_monitor_0", "r_start_0", ORDERED) in orderings(w)


def test_remote_node_is_not_probed_for_devices_or_connections() -> None:
    """ACT-41."""
    w = world("n1")
    connection, node = remote(w, "rem", on=w.nodes[0], to=w.nodes[0])
    device, plain = primitive(w, "fencer"), primitive(w, "r")
    device.fence_device = True
    known = {w.nodes[0]}
    connection.probed = known
    device.probed = plain.probed = known

    create_probes(w)

    assert not device.actions
    assert not connection.actions
    assert actions(plain) == ["monitor! rem"]
    assert node.online


def test_container_starts_wait_for_probes_of_other_replicas() -> None:
    """ACT-45."""
    w = world("n1")
    bundle = collective(w, "b", Kind.BUNDLE)
    bundle.clone_node_max = 1
    for number in (0, 1):
        container = primitive(w, f"b-docker-{number}", parent=bundle)
        container.probed = set()
        bundle.replicas.append(Replica(number=number, container=container))

    create_probes(w)

    keys = {(first, then) for first, then, _ in orderings(w)}
    assert ("b-docker-0_monitor_0", "b-docker-1_start_0") in keys
    assert ("b-docker-1_monitor_0", "b-docker-0_start_0") in keys
