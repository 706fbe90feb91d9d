"""The ordering points around groups, clones and bundles."""

from clusterd.model.score import INFINITY
from clusterd.policy.act.collective import create_resource
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.resource import Replica
from tests.unit.policy.act.builders import actions, collective, primitive, world


def test_a_group_has_four_ordering_points() -> None:
    """ACT-32: made required by their parts, when orderings ask (ACT-36)."""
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


def test_a_clone_starts_if_an_instance_does() -> None:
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


def test_a_clone_without_any_instance_does_not_run() -> None:
    """ACT-33: `running` can only be said if something runs or starts."""
    w = world("n1")
    clone = collective(w, "c", Kind.CLONE)
    primitive(w, "r:0", parent=clone)

    create_resource(w, clone)

    assert "running? - pseudo" in actions(clone)


def test_a_clone_whose_instance_restarts_cannot_migrate() -> None:
    """ACT-33."""
    w = world("n1", "n2")
    clone = collective(w, "c", Kind.CLONE)
    primitive(w, "r:0", on=w.nodes[0], to=w.nodes[1], parent=clone)

    create_resource(w, clone)

    assert [action.required for action in clone.actions] == [True] * 4
    assert not clone.actions[2].migratable


def test_a_promotable_clone_promotes_if_an_instance_does() -> None:
    """ACT-34, PLC-129: the promotion priorities are forgotten."""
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


def test_a_bundle_follows_its_containers() -> None:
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
