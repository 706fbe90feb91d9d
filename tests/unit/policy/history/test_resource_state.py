"""A resource's state and recovery after the replay (HIS-66 to HIS-81)."""

from collections.abc import Mapping

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.history.record import Record
from clusterd.policy.history.recurring import start_and_stop
from clusterd.policy.world.enums import Role
from clusterd.policy.world.world import World
from tests.unit.policy.history.builders import (
    clone,
    did,
    history,
    node,
    primitive,
    read,
    state,
)

STARTED = did("start", call=2)


def failed_monitor(on_fail: str) -> World:
    """Return a world in which the monitor of `rsc` failed on node one."""
    op: Mapping[str, str] = {
        "name": "monitor",
        "interval": "5s",
        "on-fail": on_fail,
    }
    failure = did("monitor", 1, interval=5000, call=3)
    return read(
        [primitive("rsc", ops=[op])],
        [state("one", history("rsc", STARTED, failure)), state("two")],
    )


def test_on_fail_fence_makes_node_unclean() -> None:
    """HIS-68."""
    w = failed_monitor("fence")

    assert node(w, "one").unclean
    assert node(w, "one").fenced_reason == "rsc failed there"


def test_on_fail_standby_makes_node_unavailable() -> None:
    """HIS-68."""
    w = failed_monitor("standby")

    assert node(w, "one").standby_onfail
    assert not node(w, "one").avail


def test_on_fail_block_leaves_resource_failed_and_unmanaged() -> None:
    """HIS-68, HIS-70."""
    rsc = failed_monitor("block").by_id["rsc"]

    assert rsc.blocked
    assert not rsc.managed
    assert rsc.failed
    assert not rsc.must_stop


def test_on_fail_stop_bans_all_nodes() -> None:
    """HIS-56.5, HIS-68."""
    rsc = failed_monitor("stop").by_id["rsc"]

    assert rsc.next_role is Role.STOPPED
    assert set(rsc.table.scores.values()) == {-INFINITY}


def test_on_fail_migrate_bans_the_node() -> None:
    """HIS-68."""
    w = failed_monitor("migrate")

    assert w.by_id["rsc"].table.scores[node(w, "one")] == -INFINITY


def test_on_fail_ignore_counts_as_success() -> None:
    """HIS-56."""
    rsc = failed_monitor("ignore").by_id["rsc"]

    assert not rsc.failed
    assert rsc.failures_ignored


def test_offline_node_with_active_resource_is_fenced() -> None:
    """HIS-67."""
    gone = state("one", history("rsc", STARTED), in_ccm="0", crmd="0", expected="down")

    w = read([primitive("rsc")], [gone, state("two")])

    assert node(w, "one").fenced_reason == "rsc is thought to be active there"


@pytest.mark.parametrize(
    ("policy", "banned", "blocked"),
    [("stop_start", False, False), ("stop_only", True, False), ("block", False, True)],
)
def test_multiple_active_policy_is_applied(
    policy: str, *, banned: bool, blocked: bool
) -> None:
    """HIS-77."""
    active = history("rsc", STARTED)

    w = read(
        [primitive("rsc", multiple_active=policy)],
        [state("one", active), state("two", active)],
    )

    rsc = w.by_id["rsc"]
    assert len(rsc.active) == 2
    assert rsc.blocked is blocked
    assert (set(rsc.table.scores.values()) == {-INFINITY}) is banned


def test_unmanaged_resource_is_pinned_to_its_node() -> None:
    """HIS-76."""
    w = read(
        [primitive("rsc", is_managed="false")],
        [state("one", history("rsc", STARTED)), state("two")],
    )

    assert w.by_id["rsc"].table.scores[node(w, "one")] == INFINITY


def test_node_maintenance_applies_to_its_resources() -> None:
    """HIS-31, HIS-75."""
    idle = state("one", history("rsc", STARTED), transient={"maintenance": "true"})

    w = read([primitive("rsc")], [idle, state("two")])

    assert w.by_id["rsc"].in_maintenance
    assert not w.by_id["rsc"].managed


def test_node_priority_sums_active_resources() -> None:
    """HIS-75, HIS-120: the promoted role adds 1."""
    promoted = history("rsc", STARTED, did("promote", call=3))

    w = read(
        [clone(primitive("rsc", priority="10"), promotable="true")],
        [state("one", promoted), state("two", history("rsc", STARTED))],
    )

    assert (node(w, "one").priority, node(w, "two").priority) == (11, 10)


def test_probe_of_instance_counts_for_anonymous_clone() -> None:
    """HIS-66."""
    w = read(
        [clone(primitive("rsc"))],
        [state("one", history("rsc", did("monitor", 7))), state("two")],
    )

    assert w.by_id["rsc-clone"].probed == {node(w, "one")}


def test_target_role_applies_after_replay() -> None:
    """HIS-33."""
    w = read(
        [primitive("rsc", target_role="Stopped")],
        [state("one", history("rsc", STARTED)), state("two")],
    )

    assert w.by_id["rsc"].next_role is Role.STOPPED


def test_running_monitor_becomes_optional_action() -> None:
    """HIS-81: a later stop ends the monitor."""
    monitor = did("monitor", 0, interval=5000, call=3)
    w = read(
        [primitive("rsc"), primitive("gone")],
        [
            state(
                "one",
                history("rsc", STARTED, monitor),
                history("gone", STARTED, monitor, did("stop", call=4)),
            ),
            state("two"),
        ],
    )

    running = w.by_id["rsc"].actions_by_key["rsc_monitor_5000"]

    assert [(each.node, each.optional) for each in running] == [(node(w, "one"), True)]
    assert "gone_monitor_5000" not in w.by_id["gone"].actions_by_key


def test_promote_or_monitor_substitutes_for_missing_start() -> None:
    """HIS-80."""
    found, stopped = did("monitor", 0), did("stop")
    promoted = did("promote")

    assert start_and_stop([Record(each) for each in (found, stopped)]) == (0, 1)
    assert start_and_stop([Record(each) for each in (stopped, found, found)]) == (1, 0)
    assert start_and_stop([Record(each) for each in (found, promoted)]) == (1, -1)
    assert start_and_stop([Record(did("stop", 1))]) == (-1, -1)
