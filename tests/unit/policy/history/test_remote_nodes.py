"""Remote and guest node states, derived from their connection (HIS-110, HIS-113)."""

from clusterd.model.cib import HistoryOp, NodeState
from clusterd.policy.world.enums import Role
from clusterd.policy.world.world import World
from tests.unit.policy.history.builders import (
    did,
    history,
    node,
    primitive,
    read,
    state,
)

REMOTE = "ocf:pacemaker:remote"


def remote(*connection: HistoryOp, far: NodeState | None = None, **meta: str) -> World:
    """Return a world with remote node `far`, whose connection did that on node one."""
    states = [
        state("one", history("far", *connection, agent=REMOTE)),
        state("two"),
        far or state("far", history("rsc", did("start"))),
    ]
    return read([primitive("far", agent=REMOTE, given=meta), primitive("rsc")], states)


def guest(launcher: HistoryOp, connection: HistoryOp) -> World:
    """Return a world with guest node `far` in resource `vm` on node one."""
    here = state(
        "one",
        history("vm", launcher),
        history("far", connection, agent=REMOTE),
    )
    return read(
        [primitive("vm", remote_node="far"), primitive("rsc")],
        [here, state("two"), state("far", history("rsc", did("start")))],
    )


def test_connected_node_is_online_and_its_history_is_read() -> None:
    """HIS-2, HIS-110."""
    w = remote(did("start"))

    assert node(w, "far").online
    assert w.by_id["rsc"].active == [node(w, "far")]


def test_node_shuts_down_if_connection_must_stop() -> None:
    """HIS-110, HIS-6."""
    w = remote(did("start"), target_role="Stopped")

    assert node(w, "far").shutdown


def test_failed_connection_makes_node_offline_and_unclean() -> None:
    """HIS-68, HIS-110."""
    w = remote(did("start"), did("monitor", 1, interval=5000, call=3))

    assert not node(w, "far").online
    assert node(w, "far").unclean
    assert node(w, "far").needs_reset
    assert w.by_id["rsc"].active == [node(w, "far")]


def test_a_fenced_node_is_not_fenced_again() -> None:
    """HIS-1, HIS-68."""
    w = remote(
        did("start"),
        did("monitor", 1, interval=5000, call=3),
        far=state("far", node_fenced="1"),
    )

    assert node(w, "far").remote_fenced
    assert not node(w, "far").unclean


def test_shutdown_request_stops_the_connection() -> None:
    """HIS-6, HIS-113."""
    leaving = state("far", transient={"shutdown": "1"})

    w = remote(did("start"), far=leaving)

    assert node(w, "far").shutdown
    assert w.by_id["far"].next_role is Role.STOPPED


def test_remote_node_can_disable_probes() -> None:
    """HIS-113."""
    quiet = state("far", transient={"resource-discovery-enabled": "false"})

    w = remote(did("start"), far=quiet)

    assert not node(w, "far").probes_allowed


def test_unmanaged_connection_puts_node_in_maintenance() -> None:
    """HIS-113."""
    w = remote(did("start"), is_managed="false")

    assert node(w, "far").maintenance


def test_a_guest_is_online_with_its_launcher() -> None:
    """HIS-2, HIS-110."""
    w = guest(did("start"), did("start"))

    assert node(w, "far").online
    assert w.by_id["rsc"].active == [node(w, "far")]


def test_guest_with_failed_launcher_needs_reset() -> None:
    """HIS-110."""
    w = guest(did("stop", 1), did("start"))

    assert not node(w, "far").online
    assert node(w, "far").needs_reset


def test_failed_guest_connection_stops_the_launcher() -> None:
    """HIS-64, HIS-68."""
    w = guest(did("start"), did("start", 1))

    stops = w.by_id["vm"].actions_by_key["vm_stop_0"]

    assert [(each.node, each.optional) for each in stops] == [(node(w, "one"), False)]
