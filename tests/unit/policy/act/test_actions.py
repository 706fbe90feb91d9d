"""Finding and creating actions, and deciding whether they are runnable."""

import pytest

from clusterd.policy.act.actions import ensure_action, named_pseudo, pseudo, start, stop
from clusterd.policy.act.lookup import find_actions, find_first
from clusterd.policy.world.enums import QuorumPolicy, Requires, Role
from tests.unit.policy.act.builders import op, primitive, world


def test_same_key_and_node_give_same_action_ignoring_case() -> None:
    """ACT-2."""
    w = world("n1", "n2")
    r = primitive(w, "r")

    first = stop(w, r, w.nodes[0], optional=True)
    again = ensure_action(w, r, "R_STOP_0", "stop", w.nodes[0], optional=True)
    elsewhere = stop(w, r, w.nodes[1], optional=True)

    assert again is first
    assert elsewhere is not first
    assert [action.number for action in r.actions] == [1, 2]


def test_action_without_node_gets_the_requested_node() -> None:
    """ACT-2."""
    w = world("n1")
    r = primitive(w, "r")
    open_action = start(w, r, None, optional=False)
    runnable_before = open_action.runnable

    found = start(w, r, w.nodes[0], optional=True)

    assert not runnable_before
    assert found is open_action
    assert found.node is w.nodes[0]
    assert found.runnable


def test_required_action_stays_required() -> None:
    """ACT-3."""
    w = world("n1")
    r = primitive(w, "r")

    stop(w, r, w.nodes[0], optional=False)

    assert stop(w, r, w.nodes[0], optional=True).required


def test_unmanaged_resource_has_only_recurring_required_actions() -> None:
    """ACT-3."""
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


def test_start_needs_fencing_or_quorum_and_stop_needs_nothing() -> None:
    """ACT-4."""
    w = world("n1")
    fenced, counted = (
        primitive(w, "f"),
        primitive(w, "q", requires=Requires.QUORUM),
    )

    assert start(w, fenced, w.nodes[0], optional=True).needs is Requires.FENCING
    assert start(w, counted, w.nodes[0], optional=True).needs is Requires.QUORUM
    assert stop(w, fenced, w.nodes[0], optional=True).needs is Requires.NOTHING


def test_stop_on_clean_offline_node_causes_fencing() -> None:
    """ACT-5.2."""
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
def test_no_quorum_policy_decides_whether_start_is_runnable(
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


def test_no_quorum_policy_demote_limits_next_role_to_unpromoted() -> None:
    """ACT-5.5."""
    w = world("n1", quorate=False)
    w.options.no_quorum_policy = QuorumPolicy.DEMOTE
    r = primitive(w, "r", on=w.nodes[0], role=Role.PROMOTED)
    r.next_role = Role.PROMOTED

    action = start(w, r, w.nodes[0], optional=True)

    assert action.runnable
    assert r.next_role is Role.UNPROMOTED


def test_pseudo_action_is_runnable_without_node() -> None:
    """ACT-7."""
    w = world("n1")
    r = primitive(w, "r")

    point = pseudo(w, r, "running", optional=True, runnable=False)
    opened = pseudo(w, r, "running", optional=True, runnable=True)

    assert opened is point
    assert point.pseudo
    assert point.runnable


def test_named_pseudo_action_is_created_once() -> None:
    """ACT-7."""
    w = world()

    assert named_pseudo(w, "load_stopped_n1") is named_pseudo(w, "load_stopped_n1")


def test_lookup_returns_newest_action_first() -> None:
    """ACT-2."""
    w = world("n1", "n2")
    r = primitive(w, "r")
    older = stop(w, r, w.nodes[0], optional=True)
    newer = stop(w, r, w.nodes[1], optional=True)

    assert find_actions(r, "r_stop_0", None) == [newer, older]
    assert find_first(r, "stop", None) is newer
    assert find_first(r, "r_stop_0", w.nodes[0]) is older
    assert find_first(r, "start", None) is None
