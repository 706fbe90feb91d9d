"""Tickets act while constraints are read."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.unpack.configuration import unpack_constraints
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.unpack.builders import node, primitive, scores, unpacked

_GRANTED = '<tickets><ticket_state id="T" granted="true" standby="{}"/></tickets>'
_BANNED = {"n1": -INFINITY, "n2": -INFINITY}


def _world(
    attributes: str = "", *, status: str = "", role: Role | None = None
) -> World:
    """Return a world whose resource is active on n1, if it has a role."""
    w = unpacked(
        primitive("r"),
        constraints=f'<rsc_ticket id="x" rsc="r" ticket="T" {attributes}/>',
        status=status,
        options={"startup-fencing": "false"},
    )
    if role is not None:
        resource = _resource(w)
        resource.role = role
        resource.active.append(node(w, "n1"))
    unpack_constraints(w)
    return w


def _resource(w: World) -> Resource:
    return w.by_id["r"]


def test_a_granted_ticket_changes_nothing() -> None:
    """PLC-150."""
    w = _world(status=_GRANTED.format("false"))

    assert scores(w, "r") == {"n1": 0, "n2": 0}


@pytest.mark.parametrize("status", ["", _GRANTED.format("true")])
def test_without_the_ticket_nothing_may_run(status: str) -> None:
    """PLC-151, PLC-153: also in standby, also if nobody knows the ticket."""
    assert scores(_world(status=status), "r") == _BANNED


def test_a_promoted_dependence_leaves_the_rest_alone() -> None:
    """PLC-151: demote is its default policy (PLC-150)."""
    w = _world('rsc-role="Promoted"', role=Role.PROMOTED)

    assert w.ticket_constraints[0].loss_policy == "demote"
    assert scores(w, "r") == {"n1": 0, "n2": 0}


def test_fence_ends_every_node_it_runs_on() -> None:
    """PLC-151."""
    w = _world('loss-policy="fence"', role=Role.STARTED)

    assert scores(w, "r") == _BANNED
    assert node(w, "n1").unclean
    assert not node(w, "n2").unclean


def test_who_is_promoted_is_started() -> None:
    """A role of Started asks for nothing more than a role."""
    w = _world('loss-policy="fence" rsc-role="Started"', role=Role.PROMOTED)

    assert node(w, "n1").unclean


def test_fence_spares_another_role() -> None:
    """PLC-151."""
    w = _world('loss-policy="fence" rsc-role="Promoted"', role=Role.UNPROMOTED)

    assert not node(w, "n1").unclean


def test_freeze_leaves_it_as_it_is() -> None:
    """PLC-151."""
    w = _world('loss-policy="freeze"', role=Role.STARTED)

    assert _resource(w).blocked
    assert not _resource(w).managed
    assert scores(w, "r") == {"n1": 0, "n2": 0}


def test_no_fencing_means_stop() -> None:
    """PLC-150."""
    w = unpacked(
        primitive("r"),
        constraints='<rsc_ticket id="x" rsc="r" ticket="T" loss-policy="fence"/>',
        options={"fencing-enabled": "false"},
    )
    unpack_constraints(w)

    assert w.ticket_constraints[0].loss_policy == "stop"
