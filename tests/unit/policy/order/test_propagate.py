"""The effect of each ordering flag on the two actions of an edge."""

import pytest

from clusterd.policy.act.actions import named_pseudo
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.propagate import update
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    ASYMMETRIC,
    CANCELS_FIRST,
    ELSE_REAL,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GRAPH_FIRST,
    GRAPH_THEN,
    MIG_CHAIN,
    MIN_RUNNABLE,
    NESTED_PROBE,
    PROMOTED_THEN_FORCES_FIRST,
    SAME_NODE_ONLY,
    STOP_BETWEEN,
    THEN_FORCES_FIRST,
    UNFENCE_SAME_NODE,
)
from clusterd.policy.world.world import World
from tests.unit.policy.order.builders import a_node, a_primitive, a_world, an_action


def two(first: str, then: str) -> tuple[World, Action, Action, Node]:
    """Return actions `first` of a and `then` of b, both optional on one node."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a", n1), a_primitive(w, "b", n1)
    return w, an_action(w, a, first, n1), an_action(w, b, then, n1), n1


def test_a_required_first_forces_then() -> None:
    """ORD-32.7."""
    w, first, then, _ = two("start", "start")
    first.optional = False
    add_edge(w, first, then, FIRST_FORCES_THEN)

    update(w, then)

    assert not then.optional
    assert then.reasons[0] == ("required a start", "ORD-32.7", "a_start_0")


def test_migrating_first_does_not_force_then() -> None:
    """ORD-71."""
    w, first, then, _ = two("start", "start")
    first.optional, first.migratable = False, True
    add_edge(w, first, then, FIRST_FORCES_THEN)

    update(w, then)

    assert then.optional


def test_required_then_does_not_force_primitive_first() -> None:
    """ORD-33."""
    w, first, then, _ = two("stop", "stop")
    then.optional = False
    add_edge(w, first, then, THEN_FORCES_FIRST)

    update(w, then)

    assert first.optional


@pytest.mark.parametrize(("role", "forced"), [(Role.PROMOTED, True), (2, False)])
def test_stop_requires_demote_only_if_promoted(role: int, *, forced: bool) -> None:
    """ORD-32.3."""
    w = a_world(n1 := a_node("n1"))
    a = a_primitive(w, "a", n1)
    a.role = Role(role)
    demote = an_action(w, a, "demote", n1)
    stop = an_action(w, a, "stop", n1, optional=False)
    add_edge(w, demote, stop, PROMOTED_THEN_FORCES_FIRST)

    update(w, stop)

    assert demote.optional is not forced


def test_an_unrunnable_first_blocks_then_and_its_migration() -> None:
    """ORD-32.6."""
    w, first, then, _ = two("start", "start")
    first.runnable, then.migratable = False, True
    add_edge(w, first, then, FIRST_BLOCKS_THEN)

    update(w, then)

    assert (then.runnable, then.migratable) == (False, False)
    assert then.reason == "unrunnable a start"


def test_unrunnable_migration_makes_start_real() -> None:
    """ORD-32.4, ORD-32.5."""
    w, first, then, _ = two("migrate_from", "start")
    then.migratable, then.pseudo = True, True
    first.runnable = False
    add_edge(w, first, then, MIG_CHAIN | ELSE_REAL)

    update(w, then)

    assert (then.pseudo, then.migratable) == (False, False)


def test_required_migrate_from_requires_migrate_to() -> None:
    """ORD-32.4."""
    w, first, then, _ = two("migrate_to", "migrate_from")
    then.migratable, then.optional = True, False
    add_edge(w, first, then, MIG_CHAIN)

    update(w, then)

    assert not first.optional
    assert first.runnable


def test_unrunnable_start_does_not_stop_unmanaged_resource() -> None:
    """ORD-35."""
    w = a_world(n1 := a_node("n1"))
    a = a_primitive(w, "a", n1)
    stop, start = an_action(w, a, "stop", n1), an_action(w, a, "start", n1)
    start.runnable, a.managed = False, False
    add_edge(w, stop, start, STOP_BETWEEN)

    update(w, start)

    assert stop.optional


def test_asymmetric_ordering_keeps_running_resource() -> None:
    """ORD-32.1."""
    w, first, then, _ = two("start", "start")
    first.runnable = False
    add_edge(w, first, then, ASYMMETRIC)

    update(w, then)

    assert then.optional
    assert then.runnable


def test_asymmetric_ordering_blocks_state_change() -> None:
    """ORD-32.1."""
    w, first, then, _ = two("start", "stop")
    first.runnable = False
    add_edge(w, first, then, ASYMMETRIC)

    update(w, then)

    assert not then.optional
    assert not then.runnable


def test_same_node_edge_is_disabled_across_nodes() -> None:
    """ORD-30.2."""
    w, first, then, _ = two("stop", "start")
    first.node, first.optional = a_node("n2"), False
    add_edge(w, first, then, SAME_NODE_ONLY | FIRST_FORCES_THEN)

    update(w, then)

    assert first.after[0].flags == 0
    assert then.optional


def test_a_restart_cancels_a_reload() -> None:
    """ORD-30.4."""
    w, reload, stop, _ = two("reload-agent", "stop")
    assert reload.resource is not None
    reload.resource.reload, reload.optional, stop.optional = True, False, False
    add_edge(w, reload, stop, CANCELS_FIRST)

    update(w, stop)

    assert reload.optional
    assert not reload.resource.reload


def test_unfencing_edge_becomes_first_forces_then() -> None:
    """ORD-31."""
    w, first, then, _ = two("stop", "start")
    first.optional = False
    add_edge(w, first, then, UNFENCE_SAME_NODE)

    update(w, then)

    assert first.after[0].flags == FIRST_FORCES_THEN
    assert not then.optional


def test_graph_flags_keep_other_action_in_graph() -> None:
    """ORD-31."""
    w, first, then, _ = two("start", "start")
    first.optional = then.optional = False
    add_edge(w, first, then, GRAPH_FIRST | GRAPH_THEN)

    update(w, then)

    assert first.always_in_graph
    assert then.always_in_graph


def test_nested_probe_runs_if_container_is_active() -> None:
    """ORD-31."""
    w, first, then, _ = two("start", "monitor")
    first.runnable = False
    add_edge(w, first, then, NESTED_PROBE)

    update(w, then)

    assert then.runnable
    assert first.after[0].flags == 0


def test_nested_probe_is_blocked_if_container_cannot_start() -> None:
    """ORD-31."""
    w, first, then, _ = two("start", "monitor")
    assert first.resource is not None
    first.runnable, first.resource.active = False, []
    add_edge(w, first, then, NESTED_PROBE)

    update(w, then)

    assert not then.runnable


@pytest.mark.parametrize(("needed", "runnable"), [(1, True), (2, False)])
def test_minimum_of_runnable_firsts_makes_action_runnable(
    needed: int, *, runnable: bool
) -> None:
    """ORD-30, ORD-31: they are recounted on every update."""
    w, one, other, _ = two("start", "start")
    other.runnable = False
    enough = named_pseudo(w, "one-or-more:s")
    enough.required_runnable = needed
    for first in (one, other):
        add_edge(w, first, enough, MIN_RUNNABLE)

    update(w, enough)
    update(w, enough)

    assert enough.runnable is runnable


def test_blocked_stop_blocks_successor() -> None:
    """ORD-31."""
    w, stop, then, _ = two("stop", "start")
    assert stop.resource is not None
    stop.resource.managed, stop.resource.blocked = False, True
    stop.runnable = False
    add_edge(w, stop, then, FIRST_FORCES_THEN)

    update(w, then)

    assert not then.runnable
