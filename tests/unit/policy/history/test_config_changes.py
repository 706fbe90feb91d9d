"""Configuration changes against the history (HIS-100 to HIS-108)."""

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
    """Return the world after what node one did was compared; `rsc` has a=1."""
    rsc = primitive("rsc", params={"a": "1"}, ops=ops)
    here = state("one", history("rsc", *operations, agent=agent), transient=transient)
    w = read([rsc], [here, state("two")], stop_orphan_actions=cancels)
    process_changes(w)
    return w, w.by_id["rsc"]


def required(rsc: Resource) -> list[str]:
    """Return the keys of its required actions, each with its task."""
    return [f"{each.task} {each.key}" for each in rsc.actions if each.required]


def test_what_was_started_as_configured_is_left_alone() -> None:
    """HIS-103: main digests are equal."""
    _, rsc = compared(did("start", op_digest=CURRENT))

    assert required(rsc) == []


def test_a_changed_parameter_restarts() -> None:
    """HIS-103: the start is required on whatever node."""
    _, rsc = compared(did("start", op_digest=EMPTY))

    start = rsc.actions_by_key["rsc_start_0"][0]

    assert required(rsc) == ["start rsc_start_0"]
    assert (start.node, start.reason) == (None, "resource definition change")


def test_a_probe_that_found_it_stands_for_the_start() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", op_digest=EMPTY))

    assert required(rsc) == ["start rsc_start_0"]


def test_an_agent_that_can_reload_reloads() -> None:
    """HIS-106: the restart digest covers other parameters."""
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


def test_a_changed_monitor_is_begun_anew() -> None:
    """HIS-103: rescheduled, nothing is restarted."""
    _, rsc = compared(did("monitor", interval=5000, op_digest=EMPTY))

    monitor = rsc.actions_by_key["rsc_monitor_5000"][0]

    assert monitor.reschedule
    assert required(rsc) == []


def test_a_monitor_that_is_not_configured_any_more_is_cancelled() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", interval=5000, call=7), ops=())

    assert required(rsc) == ["cancel rsc_monitor_5000"]
    assert rsc.actions[0].call_id == "7"


def test_cancelling_can_be_forbidden() -> None:
    """HIS-103."""
    _, rsc = compared(did("monitor", interval=5000), ops=(), cancels="false")

    assert required(rsc) == []


def test_maintenance_cancels_monitors() -> None:
    """HIS-102."""
    _, rsc = compared(did("monitor", interval=5000), transient={"maintenance": "true"})

    assert "cancel rsc_monitor_5000" in {f"{e.task} {e.key}" for e in rsc.actions}


def test_another_agent_means_a_new_beginning() -> None:
    """HIS-101, HIS-108: stop, clean up, start."""
    _, rsc = compared(did("start"), agent="ocf:heartbeat:Other")

    assert rsc.start_pending
    assert set(required(rsc)) >= {"stop rsc_stop_0", "delete rsc_delete_0"}


def test_a_removed_resource_is_forgotten() -> None:
    """HIS-101."""
    w = read([], [state("one", history("old", did("start"))), state("two")])

    process_changes(w)

    assert "delete old_delete_0" in required(w.by_id["old"])


def test_failures_of_an_operation_that_was_redefined_are_forgiven() -> None:
    """HIS-102."""
    _, rsc = compared(
        did("start", op_digest=EMPTY), transient={"fail-count-rsc#monitor_5000": "2"}
    )

    clear = rsc.actions_by_key["rsc_clear_failcount_0"][0]

    assert clear.reason == "action definition changed"


@pytest.mark.parametrize("sanitized", [True, False])
def test_hidden_parameters_are_no_change_in_a_simulation(*, sanitized: bool) -> None:
    """HIS-103, OVR-31: the secure digest decides where private values are missing."""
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
    """HIS-102: only addresses that depend on assignment have to wait."""
    w, _ = compared(did("start", op_digest=EMPTY))
    known = len(w.actions)

    process_deferred(w)

    assert len(w.actions) == known
    assert node(w, "one").online
