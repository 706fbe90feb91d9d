"""Stickiness, failure bans, exclusive discovery and shutdown locks."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.assign.initial_scores import apply_initial_scores
from clusterd.policy.world.constraint import Location
from clusterd.policy.world.enums import ProbeMode, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from tests.unit.policy.assign.builders import a_clone, a_node, a_primitive, a_world


def test_stickiness_is_added_on_current_node() -> None:
    """PLC-22."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    vip = a_primitive(w, "vip", active=[n2])
    vip.stickiness = 7

    apply_initial_scores(w)

    assert vip.table.scores == {n1: 0, n2: 7}


@pytest.mark.parametrize("stickiness", [-5, 0])
def test_only_positive_stickiness_has_an_effect(stickiness: int) -> None:
    """PLC-22."""
    w = a_world(n1 := a_node("n1"))
    vip = a_primitive(w, "vip", active=[n1])
    vip.stickiness = stickiness

    apply_initial_scores(w)

    assert vip.table.scores == {n1: 0}


def test_migration_threshold_bans_the_node() -> None:
    """PLC-24."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    n1.attributes["fail-count-vip#monitor_10000"] = "3"
    vip = a_primitive(w, "vip")
    vip.threshold = 3

    apply_initial_scores(w)

    assert vip.table.scores == {n1: -INFINITY, n2: 0}


def test_instance_failures_ban_the_whole_clone() -> None:
    """PLC-24, TRP-26."""
    w = a_world(n1 := a_node("n1"))
    n1.attributes["fail-count-dlm#monitor_10000"] = "INFINITY"
    clone = a_clone(w, "dlm", 2)

    apply_initial_scores(w)

    assert clone.table.scores == {n1: -INFINITY}
    assert clone.children[1].table.scores == {n1: -INFINITY}


def test_a_threshold_of_zero_never_bans() -> None:
    """PLC-24."""
    w = a_world(n1 := a_node("n1"))
    n1.attributes["fail-count-vip#start_0"] = "INFINITY"
    vip = a_primitive(w, "vip")
    vip.threshold = 0

    apply_initial_scores(w)

    assert vip.table.scores == {n1: 0}


def test_exclusive_discovery_bans_other_nodes() -> None:
    """PLC-27."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    vip = a_primitive(w, "vip")
    vip.exclusive_probes = True
    w.locations.append(Location("l", vip, Role.UNKNOWN, ProbeMode.EXCLUSIVE, [(n1, 0)]))

    apply_initial_scores(w)

    assert vip.table.scores == {n1: 0, n2: -INFINITY}


def test_shutdown_locks_active_resources_to_the_node() -> None:
    """PLC-20, PLC-21: the recheck is one second after the lock expires."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    w.options.shutdown_lock, w.options.shutdown_lock_limit = True, 60_000
    n1.shutdown, n1.attributes["shutdown"] = True, "990"
    vip = a_primitive(w, "vip", active=[n1])

    apply_initial_scores(w)

    assert (vip.lock_node, vip.lock_time) == (n1, 990)
    assert vip.table.scores == {n1: 0, n2: -INFINITY}
    assert w.recheck == 1051


def test_lock_is_deleted_when_resource_is_active_again() -> None:
    """PLC-20."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    w.options.shutdown_lock = True
    vip = _locked(a_primitive(w, "vip", active=[n2]), n1)

    apply_initial_scores(w)

    assert (vip.lock_node, vip.lock_time) == (None, 0)
    assert [(each.task, each.node) for each in vip.actions] == [("lrm_delete", n1)]
    assert vip.table.scores == {n1: 0, n2: 0}


def test_clones_are_not_locked() -> None:
    """PLC-20."""
    w = a_world(n1 := a_node("n1"), a_node("n2"))
    w.options.shutdown_lock = True
    n1.shutdown = True
    clone = a_clone(w, "dlm", 1)
    clone.children[0].active = [n1]

    apply_initial_scores(w)

    assert clone.children[0].lock_node is None


def _locked(resource: Resource, node: Node) -> Resource:
    resource.lock_node, resource.lock_time = node, 900
    return resource
