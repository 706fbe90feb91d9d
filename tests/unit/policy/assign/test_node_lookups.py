"""Lookups of guest hosts, node attributes, current nodes and matching instances."""

import pytest

from clusterd.policy.assign.instance_matching import compatible_instance
from clusterd.policy.assign.node_attributes import (
    attribute_of,
    colocation_value,
    host_of,
)
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.world.enums import Kind, NodeKind, Requires, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.assign.builders import a_clone, a_node, a_primitive, a_world


def _guest(w: World) -> tuple[Node, Resource]:
    """Return a guest that runs on the first node and is assigned to the second."""
    machine, connection = a_primitive(w, "vm"), a_primitive(w, "guest")
    machine.active, machine.assigned_node = [w.nodes[0]], w.nodes[1]
    connection.launcher, connection.remote_connection = machine, True
    guest = Node(id="guest", name="guest", kind=NodeKind.REMOTE, score=0)
    guest.connection, guest.attributes = connection, {"site": "inside"}
    return guest, connection


def _cluster() -> World:
    w = a_world(a_node("n1"), a_node("n2"))
    w.nodes[0].attributes["site"], w.nodes[1].attributes["site"] = "North", "South"
    return w


@pytest.mark.parametrize(("current", "place"), [(True, 0), (False, 1)])
def test_guest_host_is_current_or_assigned_node_of_launcher(
    *, current: bool, place: int
) -> None:
    """INP-26."""
    w = _cluster()
    guest, _ = _guest(w)

    assert host_of(guest, current=current) is w.nodes[place]
    assert host_of(w.nodes[0], current=current) is None


@pytest.mark.parametrize(("target", "site"), [("host", "South"), (None, "inside")])
def test_container_attribute_target_selects_host_attributes(
    target: str | None, site: str
) -> None:
    """INP-26."""
    w = _cluster()
    guest, _ = _guest(w)
    app = a_primitive(w, "app")
    if target is not None:
        app.meta["container-attribute-target"] = target

    assert attribute_of(w, app, guest, "site", current=False) == site
    assert colocation_value(app, guest, "site") == site.lower()


def test_bundled_instance_is_colocated_by_host_attributes() -> None:
    """PLC-51."""
    w = _cluster()
    guest, connection = _guest(w)
    bundle = Resource(id="b", kind=Kind.BUNDLE, cib=None)
    clone = a_clone(w, "app", 1)
    bundle.bundled_clone = clone
    for part in (connection, clone, clone.children[0]):
        part.bundle = bundle
    address = a_primitive(w, "ip", parent=bundle)
    address.bundle = bundle

    assert colocation_value(clone.children[0], guest, "site") == "south"
    assert colocation_value(address, guest, "site") == "inside"


def test_current_node_is_first_active_node() -> None:
    """PLC-38."""
    w = a_world(n1 := a_node("n1", online=False), n2 := a_node("n2"))
    vip = a_primitive(w, "vip", active=[n1, n2])
    vip.requires = Requires.FENCING

    assert current_of(vip) is n1


def test_current_node_is_first_healthy_one_if_no_fencing_is_required() -> None:
    """PLC-38."""
    w = a_world(n1 := a_node("n1", online=False), n2 := a_node("n2"))

    assert current_of(a_primitive(w, "vip", active=[n1, n2])) is n2


def test_current_node_is_migration_source() -> None:
    """PLC-38."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    vip = a_primitive(w, "vip", active=[n1, n2])
    vip.partial_source, vip.partial_target = n2, n1

    assert current_of(vip) is n2


def test_the_compatible_instance_is_on_the_same_node() -> None:
    """PLC-105."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 2)
    for instance, node in zip(clone.children, (n1, n2), strict=True):
        instance.active = [node]
    vip = a_primitive(w, "vip", active=[n2])

    found = compatible_instance(w, vip, clone, Role.UNKNOWN, current=True)

    assert found is clone.children[1]


def test_a_blocked_instance_is_not_compatible() -> None:
    """PLC-105."""
    w = a_world(n1 := a_node("n1"))
    clone = a_clone(w, "dlm", 1)
    clone.children[0].active, clone.children[0].blocked = [n1], True
    vip = a_primitive(w, "vip", active=[n1])

    assert compatible_instance(w, vip, clone, Role.UNKNOWN, current=True) is None


def test_inactive_resource_matches_instance_on_its_best_node() -> None:
    """PLC-105, PLC-33."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 2)
    for instance, node in zip(clone.children, (n1, n2), strict=True):
        instance.active = [node]
    vip = a_primitive(w, "vip", scores={n1: 0, n2: 10})

    found = compatible_instance(w, vip, clone, Role.UNKNOWN, current=True)

    assert found is clone.children[1]
