"""Pseudo-actions of groups, clones and bundles."""

from clusterd.model.score import INFINITY
from clusterd.policy.act.collective import create_resource
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.resource import Replica
from tests.unit.policy.act.builders import actions, collective, primitive, world


def test_group_has_four_optional_pseudo_actions() -> None:
    """ACT-32, ACT-36."""
    w = world("n1")
    group = collective(w, "g", Kind.GROUP)
    member = primitive(w, "a", to=w.nodes[0], parent=group)

    create_resource(w, group)

    assert actions(member) == ["start! n1"]
    assert actions(group) == [
        "start - pseudo",
        "running - pseudo",
        "stop - pseudo",
        "stopped - pseudo",
    ]


def test_clone_start_is_required_if_an_instance_starts() -> None:
    """ACT-33."""
    w = world("n1", "n2")
    clone = collective(w, "c", Kind.CLONE)
    primitive(w, "r:0", to=w.nodes[0], parent=clone)
    primitive(w, "r:1", on=w.nodes[1], to=w.nodes[1], parent=clone)

    create_resource(w, clone)

    assert actions(clone) == [
        "start! - pseudo",
        "running! - pseudo",
        "stop - pseudo",
        "stopped - pseudo",
    ]
    assert clone.actions[1].priority == INFINITY
    assert clone.actions[2].migratable


def test_clone_running_is_unrunnable_without_active_instance() -> None:
    """ACT-33."""
    w = world("n1")
    clone = collective(w, "c", Kind.CLONE)
    primitive(w, "r:0", parent=clone)

    create_resource(w, clone)

    assert "running? - pseudo" in actions(clone)


def test_clone_stop_is_not_migratable_if_an_instance_restarts() -> None:
    """ACT-33."""
    w = world("n1", "n2")
    clone = collective(w, "c", Kind.CLONE)
    primitive(w, "r:0", on=w.nodes[0], to=w.nodes[1], parent=clone)

    create_resource(w, clone)

    assert [action.required for action in clone.actions] == [True] * 4
    assert not clone.actions[2].migratable


def test_promotable_clone_promotes_and_resets_instance_priorities() -> None:
    """ACT-34, PLC-129."""
    w = world("n1")
    clone = collective(w, "c", Kind.CLONE)
    clone.promotable = True
    instance = primitive(w, "r:0", to=w.nodes[0], parent=clone)
    instance.next_role, instance.priority = Role.PROMOTED, 100

    create_resource(w, clone)

    assert actions(clone)[4:] == [
        "promote! - pseudo",
        "promoted! - pseudo",
        "demote - pseudo",
        "demoted - pseudo",
    ]
    assert instance.priority == 0


def test_bundle_start_is_required_if_a_container_starts() -> None:
    """ACT-35."""
    w = world("n1")
    bundle = collective(w, "b", Kind.BUNDLE)
    container = primitive(w, "b-docker-0", to=w.nodes[0], parent=bundle)
    address = primitive(w, "b-ip", to=w.nodes[0], parent=bundle)
    replica = Replica(number=0, container=container, ip=address)
    bundle.replicas.append(replica)

    create_resource(w, bundle)

    assert actions(bundle)[:2] == ["start! - pseudo", "running! - pseudo"]
    assert [action.resource for action in w.actions[:2]] == [address, container]
