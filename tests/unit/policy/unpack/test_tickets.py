"""Ticket constraints and loss policies."""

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
def test_missing_or_standby_ticket_bans_all_nodes(status: str) -> None:
    """PLC-151, PLC-153."""
    assert scores(_world(status=status), "r") == _BANNED


def test_promoted_role_ticket_defaults_to_demote_without_ban() -> None:
    """PLC-151, PLC-150."""
    w = _world('rsc-role="Promoted"', role=Role.PROMOTED)

    assert w.ticket_constraints[0].loss_policy == "demote"
    assert scores(w, "r") == {"n1": 0, "n2": 0}


def test_fence_policy_fences_active_nodes() -> None:
    """PLC-151."""
    w = _world('loss-policy="fence"', role=Role.STARTED)

    assert scores(w, "r") == _BANNED
    assert node(w, "n1").unclean
    assert not node(w, "n2").unclean


def test_started_role_matches_promoted_resource() -> None:
    w = _world('loss-policy="fence" rsc-role="Started"', role=Role.PROMOTED)

    assert node(w, "n1").unclean


def test_fence_policy_ignores_other_role() -> None:
    """PLC-151."""
    w = _world('loss-policy="fence" rsc-role="Promoted"', role=Role.UNPROMOTED)

    assert not node(w, "n1").unclean


def test_freeze_policy_blocks_resource() -> None:
    """PLC-151."""
    w = _world('loss-policy="freeze"', role=Role.STARTED)

    assert _resource(w).blocked
    assert not _resource(w).managed
    assert scores(w, "r") == {"n1": 0, "n2": 0}


def test_fence_policy_means_stop_without_fencing() -> None:
    """PLC-150."""
    w = unpacked(
        primitive("r"),
        constraints='<rsc_ticket id="x" rsc="r" ticket="T" loss-policy="fence"/>',
        options={"fencing-enabled": "false"},
    )
    unpack_constraints(w)

    assert w.ticket_constraints[0].loss_policy == "stop"
