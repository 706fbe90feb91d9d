"""Finding, creating and judging actions."""

import pytest

from clusterd.policy.act.actions import ensure_action, named_pseudo, pseudo, start, stop
from clusterd.policy.act.lookup import find_actions, find_first
from clusterd.policy.world.enums import QuorumPolicy, Requires, Role
from tests.unit.policy.act.builders import op, primitive, world


def test_the_same_request_finds_the_same_action() -> None:
    """ACT-2: one action per key and node, whatever the case of the key."""
    w = world("n1", "n2")
    r = primitive(w, "r")

    first = stop(w, r, w.nodes[0], optional=True)
    again = ensure_action(w, r, "R_STOP_0", "stop", w.nodes[0], optional=True)
    elsewhere = stop(w, r, w.nodes[1], optional=True)

    assert again is first
    assert elsewhere is not first
    assert [action.number for action in r.actions] == [1, 2]


def test_an_action_without_node_gets_the_node_asked_for() -> None:
    """ACT-2: a node still unset is filled in."""
    w = world("n1")
    r = primitive(w, "r")
    open_action = start(w, r, None, optional=False)
    runnable_before = open_action.runnable

    found = start(w, r, w.nodes[0], optional=True)

    assert not runnable_before
    assert found is open_action
    assert found.node is w.nodes[0]
    assert found.runnable


def test_optional_never_takes_back_required() -> None:
    """ACT-3."""
    w = world("n1")
    r = primitive(w, "r")

    stop(w, r, w.nodes[0], optional=False)

    assert stop(w, r, w.nodes[0], optional=True).required


def test_unmanaged_resources_are_left_alone() -> None:
    """ACT-3: what is not managed gets no required action but recurring ones."""
    w = world("n1")
    r = primitive(w, "r", ops=(op("monitor", "10s"),))
    r.managed = False

    stopping = stop(w, r, w.nodes[0], optional=False)
    watching = ensure_action(
        w, r, "r_monitor_10000", "monitor", w.nodes[0], optional=False
    )

    assert stopping.optional
    assert watching.required
    assert watching.interval == 10_000


def test_starts_need_fencing_or_quorum_and_stops_nothing() -> None:
    """ACT-4."""
    w = world("n1")
    fenced, counted = (
        primitive(w, "f"),
        primitive(w, "q", requires=Requires.QUORUM),
    )

    assert start(w, fenced, w.nodes[0], optional=True).needs is Requires.FENCING
    assert start(w, counted, w.nodes[0], optional=True).needs is Requires.QUORUM
    assert stop(w, fenced, w.nodes[0], optional=True).needs is Requires.NOTHING


def test_a_stop_on_a_node_that_left_cleanly_demands_fencing() -> None:
    """ACT-5.2: nobody can stop it there, so the node is made safe."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0])
    w.nodes[0].online = False

    action = stop(w, r, w.nodes[0], optional=True)

    assert not action.runnable
    assert w.nodes[0].unclean
    assert [each.reason for each in w.global_actions["stonith-n1-reboot"]] == [
        "stop is unrunnable"
    ]


@pytest.mark.parametrize(
    ("policy", "active", "runnable", "reason"),
    [
        (QuorumPolicy.STOP, True, False, "no quorum"),
        (QuorumPolicy.FREEZE, True, True, ""),
        (QuorumPolicy.FREEZE, False, False, "quorum freeze"),
        (QuorumPolicy.DEMOTE, True, False, "no quorum"),
        (QuorumPolicy.IGNORE, False, True, ""),
        (QuorumPolicy.FENCE, False, True, ""),
    ],
)
def test_without_quorum_the_policy_decides(
    policy: QuorumPolicy,
    active: bool,  # noqa: FBT001  # a column of the table
    runnable: bool,  # noqa: FBT001  # a column of the table
    reason: str,
) -> None:
    """ACT-5.5."""
    w = world("n1", quorate=False)
    w.options.no_quorum_policy = policy
    r = primitive(w, "r", on=w.nodes[0] if active else None)
    r.next_role = r.role

    action = start(w, r, w.nodes[0], optional=True)

    assert (action.runnable, action.reason) == (runnable, reason)


def test_policy_demote_keeps_promoted_ones_as_unpromoted() -> None:
    """ACT-5.5: without quorum nothing stays promoted, but it may go on running."""
    w = world("n1", quorate=False)
    w.options.no_quorum_policy = QuorumPolicy.DEMOTE
    r = primitive(w, "r", on=w.nodes[0], role=Role.PROMOTED)
    r.next_role = Role.PROMOTED

    action = start(w, r, w.nodes[0], optional=True)

    assert action.runnable
    assert r.next_role is Role.UNPROMOTED


def test_pseudo_actions_of_collectives_need_no_node() -> None:
    """ACT-7."""
    w = world("n1")
    r = primitive(w, "r")

    point = pseudo(w, r, "running", optional=True, runnable=False)
    opened = pseudo(w, r, "running", optional=True, runnable=True)

    assert opened is point
    assert point.pseudo
    assert point.runnable


def test_there_is_one_named_pseudo_action_per_name() -> None:
    """ACT-7."""
    w = world()

    assert named_pseudo(w, "load_stopped_n1") is named_pseudo(w, "load_stopped_n1")


def test_the_newest_action_is_found_first() -> None:
    """ACT-2: lists are newest first."""
    w = world("n1", "n2")
    r = primitive(w, "r")
    older = stop(w, r, w.nodes[0], optional=True)
    newer = stop(w, r, w.nodes[1], optional=True)

    assert find_actions(r, "r_stop_0", None) == [newer, older]
    assert find_first(r, "stop", None) is newer
    assert find_first(r, "r_stop_0", w.nodes[0]) is older
    assert find_first(r, "start", None) is None
