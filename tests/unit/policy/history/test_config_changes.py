"""Responses to configuration changes (HIS-100 to HIS-108)."""

from collections.abc import Mapping

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.policy.history.config_changes import process_changes, process_deferred
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.history.builders import (
    did,
    history,
    node,
    primitive,
    read,
    state,
)

MONITOR = {"name": "monitor", "interval": "5s", "timeout": "20s"}
EMPTY = "f2317cad3d54cec5d7d7aa7d0bf35cf8"
CURRENT = "371f0a162b188dbc06a3e2ab24f27abd"
"""The digest of a=1."""


def compared(
    *operations: HistoryOp,
    ops: tuple[Mapping[str, str], ...] = (MONITOR,),
    agent: str = "ocf:heartbeat:Dummy",
    transient: Mapping[str, str] | None = None,
    cancels: str = "true",
) -> tuple[World, Resource]:
    """Check node one's operations against `rsc` with a=1; return world and resource."""
    rsc = primitive("rsc", params={"a": "1"}, ops=ops)
    here = state("one", history("rsc", *operations, agent=agent), transient=transient)
    w = read([rsc], [here, state("two")], stop_orphan_actions=cancels)
    process_changes(w)
    return w, w.by_id["rsc"]


def required(rsc: Resource) -> list[str]:
    """Return the keys of its required actions, each with its task."""
    return [f"{each.task} {each.key}" for each in rsc.actions if each.required]


def test_unchanged_digest_needs_no_action() -> None:
    """HIS-103."""
    _, rsc = compared(did("start", op_digest=CURRENT))

    assert required(rsc) == []


def test_changed_parameter_requires_start_on_any_node() -> None:
    """HIS-103."""
    _, rsc = compared(did("start", op_digest=EMPTY))

    start = rsc.actions_by_key["rsc_start_0"][0]

    assert required(rsc) == ["start rsc_start_0"]
    assert (start.node, start.reason) == (None, "resource definition change")


def test_changed_probe_digest_restarts() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", op_digest=EMPTY))

    assert required(rsc) == ["start rsc_start_0"]


def test_changed_reloadable_parameter_reloads() -> None:
    """HIS-106."""
    _, rsc = compared(
        did(
            "start",
            op_digest=EMPTY,
            op_restart_digest=EMPTY,
            op_force_restart=" state ",
        )
    )

    assert required(rsc) == ["reload-agent rsc_reload-agent_0"]
    assert rsc.reload


def test_changed_monitor_is_rescheduled() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", interval=5000, op_digest=EMPTY))

    monitor = rsc.actions_by_key["rsc_monitor_5000"][0]

    assert monitor.reschedule
    assert required(rsc) == []


def test_removed_monitor_is_cancelled() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", interval=5000, call=7), ops=())

    assert required(rsc) == ["cancel rsc_monitor_5000"]
    assert rsc.actions[0].call_id == "7"


def test_removed_monitor_is_kept_if_cancelling_is_disabled() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", interval=5000), ops=(), cancels="false")

    assert required(rsc) == []


def test_maintenance_cancels_monitors() -> None:
    """HIS-102."""
    _, rsc = compared(did("monitor", interval=5000), transient={"maintenance": "true"})

    assert "cancel rsc_monitor_5000" in {f"{e.task} {e.key}" for e in rsc.actions}


def test_changed_agent_stops_and_deletes_history() -> None:
    """HIS-101, HIS-108."""
    _, rsc = compared(did("start"), agent="ocf:heartbeat:Other")

    assert rsc.start_pending
    assert set(required(rsc)) >= {"stop rsc_stop_0", "delete rsc_delete_0"}


def test_removed_resource_history_is_deleted() -> None:
    """HIS-101."""
    w = read([], [state("one", history("old", did("start"))), state("two")])

    process_changes(w)

    assert "delete old_delete_0" in required(w.by_id["old"])


def test_changed_operation_clears_fail_count() -> None:
    """HIS-102."""
    _, rsc = compared(
        did("start", op_digest=EMPTY), transient={"fail-count-rsc#monitor_5000": "2"}
    )

    clear = rsc.actions_by_key["rsc_clear_failcount_0"][0]

    assert clear.reason == "action definition changed"


@pytest.mark.parametrize("sanitized", [True, False])
def test_private_parameters_are_ignored_in_sanitized_cib(*, sanitized: bool) -> None:
    """HIS-103, OVR-31."""
    entry = did(
        "start",
        op_digest=CURRENT,
        op_secure_digest=EMPTY,
        op_secure_params=" passwd ",
    )
    rsc = primitive("rsc", params={"passwd": "hidden"})
    w = read([rsc], [state("one", history("rsc", entry)), state("two")])
    w.sanitized = sanitized

    process_changes(w)

    assert required(w.by_id["rsc"]) == ([] if sanitized else ["start rsc_start_0"])


def test_nothing_is_deferred_without_bundles() -> None:
    """HIS-102."""
    w, _ = compared(did("start", op_digest=EMPTY))
    known = len(w.actions)

    process_deferred(w)

    assert len(w.actions) == known
    assert node(w, "one").online
