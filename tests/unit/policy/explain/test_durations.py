"""Measured operation durations."""

from dataclasses import replace

from clusterd.model.cib import Cib, HistoryOp, HistoryResource, NodeState
from clusterd.model.history import HistoryEntry
from clusterd.policy.explain.durations import durations_of_cib, durations_of_state
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.resource import Resource
from tests.unit.policy.cluster import cluster, primitive
from tests.unit.policy.output.builders import add, online, world


def _node(name: str, **op: str) -> NodeState:
    entry = HistoryOp(attributes={"id": "web_last_0", "operation": "start", **op})
    history = HistoryResource(id="web", attributes={}, operations=(entry,))
    return NodeState(attributes={"id": name, "uname": name}, resources=(history,))


def _start_of(name: str, base: str = "") -> float | None:
    cib = Cib(
        node_states=(
            _node("n1", **{"exec-time": "1500"}),
            _node("n2", **{"exec-time": "400"}),
            _node("n3", **{"exec-time": "9000", "op-status": "2"}),
        )
    )
    resource = Resource(id=name, kind=Kind.PRIMITIVE, cib=None, base_id=base)
    action = add(world(), resource, "start", online("n1"))
    return durations_of_cib(cib).of(action)


def test_longest_successful_duration_is_used() -> None:
    assert _start_of("web") == 1.5


def test_clone_instances_share_measurements() -> None:
    assert _start_of("web:3", base="web") == 1.5


def test_unmeasured_duration_is_none() -> None:
    assert _start_of("db") is None


def test_pseudo_action_takes_no_time() -> None:
    action = add(world(), None, "all_stopped", None)
    action.pseudo = True

    assert durations_of_cib(Cib()).of(action) == 0.0


def test_cluster_history_supplies_older_durations() -> None:
    state = cluster(["n1"], [primitive("vip")]).settle().state()
    event = HistoryEntry(
        index=1, at_wall=0.0, kind="stopped", text="", resource="vip", duration=2.5
    )
    entries = (event, replace(event, kind="configured", duration=99.0))
    vip = Resource(id="vip", kind=Kind.PRIMITIVE, cib=None, base_id="vip")

    found = durations_of_state(state, entries).of(add(world(), vip, "stop", None))

    assert found == 2.5
