"""The choice of promoted instances."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.assign.assignment import assign
from clusterd.policy.assign.promotion import avail_guest, reset_priorities
from clusterd.policy.assign.promotion_score import promotion_score
from clusterd.policy.world.constraint import Location, Ticket, TicketConstraint
from clusterd.policy.world.enums import NodeKind, ProbeMode, QuorumPolicy, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.assign.builders import (
    a_clone,
    a_group,
    a_node,
    a_primitive,
    a_world,
    colocate,
)


def _pair() -> tuple[World, Node, Node, Resource]:
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "db", 2, promotable=True)
    for instance, node in zip(clone.children, (n1, n2), strict=True):
        instance.active, instance.role = [node], Role.UNPROMOTED
    return w, n1, n2, clone


def _promoted(clone: Resource) -> list[Node | None]:
    return [
        each.assigned_node for each in clone.children if each.next_role is Role.PROMOTED
    ]


def test_the_higher_promotion_score_wins() -> None:
    """PLC-122, PLC-125."""
    w, n1, n2, clone = _pair()
    n1.attributes["master-db"], n2.attributes["master-db"] = "5", "10"

    assign(w, clone, None, final=True)

    assert _promoted(clone) == [n2]
    assert clone.children[1].next_role is Role.UNPROMOTED


def test_nothing_is_promoted_without_a_promotion_score() -> None:
    """PLC-118: the priority is then -1."""
    w, _, _, clone = _pair()

    assign(w, clone, None, final=True)

    assert _promoted(clone) == []
    assert [each.promotion_priority for each in clone.children] == [-1, -1]


def test_promoted_role_location_is_enough_to_promote() -> None:
    """PLC-119."""
    w, _, n2, clone = _pair()
    preference = Location("l", clone, Role.PROMOTED, ProbeMode.ALWAYS, [(n2, 1)])
    clone.locations.append(preference)

    assign(w, clone, None, final=True)

    assert _promoted(clone) == [n2]


def test_started_member_of_promotable_group_becomes_unpromoted() -> None:
    """PLC-116."""
    w = a_world(n1 := a_node("n1"))
    clone = a_clone(w, "db", 0, promotable=True)
    clone.clone_max = 1
    _, second = a_group(w, "grp", 2, parent=clone).children
    second.active, second.role = [n1], Role.STARTED

    assign(w, clone, None, final=True)

    assert second.role is Role.UNPROMOTED


def _pair_of_groups() -> tuple[World, Resource]:
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "db", 0, promotable=True)
    clone.clone_max = 2
    for number, node in enumerate((n1, n2)):
        for each in a_group(w, f"grp{number}", 2, parent=clone).children:
            each.active, each.role = [node], Role.UNPROMOTED
            node.attributes[f"master-{each.id}"] = "5"
    return w, clone


def test_tie_keeps_group_with_promoted_member_promoted() -> None:
    """PLC-122."""
    w, clone = _pair_of_groups()
    clone.children[1].children[1].role = Role.PROMOTED

    assign(w, clone, None, final=True)

    first, other = clone.children
    assert (first.id, first.next_role) == ("grp1", Role.PROMOTED)
    assert other.next_role is Role.UNPROMOTED


def test_unpromotable_member_prevents_group_promotion() -> None:
    """PLC-117."""
    w, clone = _pair_of_groups()
    clone.children[0].children[1].next_role = Role.UNPROMOTED

    assign(w, clone, None, final=True)

    by_name = {each.id: each.promotion_priority for each in clone.children}
    assert by_name["grp0"] == -INFINITY
    assert by_name["grp1"] > 0


def test_promoted_max_limits_promoted_instances() -> None:
    """PLC-125."""
    w, n1, n2, clone = _pair()
    n1.attributes["master-db"], n2.attributes["master-db"] = "5", "10"
    clone.promoted_max = 2

    assign(w, clone, None, final=True)

    assert _promoted(clone) == [n2, n1]


def test_a_lost_ticket_forbids_promotion() -> None:
    """PLC-120, PLC-152."""
    w, n1, _, clone = _pair()
    n1.attributes["master-db"] = "5"
    clone.tickets.append(
        TicketConstraint("t", clone, Ticket("site"), Role.PROMOTED, "demote")
    )

    assign(w, clone, None, final=True)

    assert _promoted(clone) == []


def test_quorum_freeze_allows_no_new_promotion() -> None:
    """PLC-125."""
    w, n1, n2, clone = _pair()
    n1.attributes["master-db"], n2.attributes["master-db"] = "5", "10"
    w.quorate, w.options.no_quorum_policy = False, QuorumPolicy.FREEZE
    clone.promoted_max = 2
    clone.children[0].role = Role.PROMOTED

    assign(w, clone, None, final=True)

    assert _promoted(clone) == [n1]


def test_dependents_of_promoted_role_influence_promotion() -> None:
    """PLC-120."""
    w, n1, n2, clone = _pair()
    n1.attributes["master-db"], n2.attributes["master-db"] = "5", "5"
    vip = a_primitive(w, "vip", scores={n1: 0, n2: 50})
    colocate(w, vip, clone, INFINITY, roles=(Role.UNKNOWN, Role.PROMOTED))

    assign(w, clone, None, final=True)

    assert _promoted(clone) == [n2]


def test_promotion_score_applies_only_where_instance_is_known() -> None:
    """PLC-111."""
    w, n1, n2, clone = _pair()
    n2.attributes["master-db"] = "10"
    first = clone.children[0]
    first.probed = {n1}

    assert promotion_score(w, first, n2).default
    assert promotion_score(w, clone.children[1], n2).value == 10


def test_instance_known_nowhere_uses_any_promotion_score() -> None:
    """PLC-111: this allows a promotion at the first start."""
    w, _, n2, clone = _pair()
    n2.attributes["master-db"] = "10"
    first = clone.children[0]
    first.active, first.probed = [], set()

    assert promotion_score(w, first, n2).value == 10


@pytest.mark.parametrize("name", ["master-old", "master-db"])
def test_promotion_score_is_found_by_history_name_or_base_id(name: str) -> None:
    """PLC-110."""
    w, n1, _, clone = _pair()
    clone.children[0].history_id = "old"
    n1.attributes[name] = "7"

    assert promotion_score(w, clone.children[0], n1).value == 7


def test_guest_is_available_if_launcher_is_assigned() -> None:
    """PLC-12."""
    w = a_world(n1 := a_node("n1"))
    guest = Node(id="g", name="g", kind=NodeKind.REMOTE, score=0, online=True)
    machine, connection = a_primitive(w, "vm"), a_primitive(w, "g")
    guest.connection, connection.launcher = connection, machine

    assert not avail_guest(guest)
    machine.assigned_node = n1
    assert avail_guest(guest)


def test_reset_priorities_restores_clone_priority() -> None:
    """PLC-129."""
    w, n1, _, clone = _pair()
    n1.attributes["master-db"] = "5"
    clone.priority = 3
    assign(w, clone, None, final=True)

    reset_priorities(clone)

    assert {each.priority for each in clone.children} == {3}
