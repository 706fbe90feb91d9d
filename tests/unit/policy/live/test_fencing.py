"""Which resources wait for the release of a lost node."""

from dataclasses import replace

import pytest

from clusterd.model.activity import may_be_active
from clusterd.model.cluster import ClusterState
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import Meta, OnDoubt, Release, Resource
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory, Operation
from clusterd.policy.live.fencing import awaits_proof
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    group,
    lines,
    location,
    primitive,
    with_meta,
)

VIP = ResourceName("vip")


def state_of(
    resource: Resource, *, lost: MemberState = MemberState.LOST
) -> ClusterState:
    """Return a state in which the vip runs on n1, which is in that state."""
    live = cluster(["n1"], [resource]).settle()
    live.members["n1"] = lost
    return live.state()


def member(state: ClusterState, *cleared: Release) -> Member:
    """Return n1, cleared of these classes."""
    return replace(state.members[0], cleared=cleared)


def test_resource_that_ran_on_the_lost_node_waits() -> None:
    state = state_of(primitive("vip"))

    assert awaits_proof(state, VIP, member(state)) is True


@pytest.mark.parametrize(
    "resource",
    [
        pytest.param(
            with_meta(primitive("vip"), Meta(on_doubt=OnDoubt.KEEP)), id="kept in doubt"
        ),
        pytest.param(clone("all", primitive("vip")), id="a copy"),
    ],
)
def test_non_exclusive_resource_never_waits(resource: Resource) -> None:
    state = state_of(resource)

    assert awaits_proof(state, VIP, member(state)) is False


@pytest.mark.parametrize(
    ("cleared", "waits"),
    [
        pytest.param([], True, id="of nothing"),
        pytest.param([Release.KERNEL], True, id="of another class"),
        pytest.param([Release.KERNEL, Release.PROCESS], False, id="of its class"),
    ],
)
def test_cleared_release_class_does_not_wait(
    cleared: list[Release], *, waits: bool
) -> None:
    state = state_of(primitive("vip"))

    assert awaits_proof(state, VIP, member(state, *cleared)) is waits


@pytest.mark.parametrize("gone", [MemberState.ONLINE, MemberState.OFFLINE])
def test_only_lost_nodes_cause_a_wait(gone: MemberState) -> None:
    state = state_of(primitive("vip"), lost=gone)

    assert awaits_proof(state, VIP, member(state)) is False


def a_history(
    operation: str,
    code: int,
    *,
    outcome: Outcome = Outcome.DONE,
    pending: str = "",
) -> NodeHistory:
    """Return a history whose last result is this."""
    node, name = NodeName("n1"), InstanceName("vip")
    last = OperationResult(
        operation_id="1",
        node=node,
        instance=name,
        operation=operation,
        outcome=outcome,
        code=ExitCode(code),
    )
    order = Operation(
        operation_id="2", node=node, session=1, instance=name, operation=pending
    )
    return NodeHistory(
        node=node, instance=name, last=last, pending=(order,) if pending else ()
    )


@pytest.mark.parametrize(
    ("history", "stopped"),
    [
        pytest.param(a_history("stop", 0), True, id="stopped"),
        pytest.param(a_history("stop", 1), False, id="could not stop"),
        pytest.param(a_history("stop", 0, outcome=Outcome.LOST), False, id="no answer"),
        pytest.param(a_history("monitor", 7), True, id="not found"),
        pytest.param(a_history("monitor", 5), True, id="no agent"),
        pytest.param(a_history("monitor", 0), False, id="found"),
        pytest.param(a_history("monitor", 1), False, id="could not look"),
        pytest.param(
            a_history("monitor", 7, outcome=Outcome.TIMEOUT), False, id="no time"
        ),
        pytest.param(a_history("start", 7), False, id="a start that failed"),
        pytest.param(a_history("stop", 0, pending="start"), False, id="to be started"),
        pytest.param(a_history("stop", 0, pending="monitor"), True, id="being asked"),
    ],
)
def test_only_a_stop_or_probe_result_proves_a_resource_stopped(
    history: NodeHistory,
    *,
    stopped: bool,
) -> None:
    assert may_be_active(history) is not stopped


def two_lost() -> Cluster:
    """Return five nodes: the vip ran on n1, and n1 and n2 are lost."""
    live = cluster(["n1", "n2", "n3", "n4", "n5"], [primitive("vip")]).settle()
    assert live.places("vip") == ["n1"]
    live.members["n1"] = live.members["n2"] = MemberState.LOST
    return live


def test_start_waits_only_for_the_node_it_ran_on() -> None:
    """Rule ACT-87."""
    assert lines(plan(two_lost().state())) == [
        "fence n1",
        "fence n2",
        "start vip n3 after 1",
    ]


def test_unprobed_resource_waits_for_the_lost_node() -> None:
    live = two_lost()
    kept = {k: h for k, h in live.status.history.items() if h.node != "n2"}
    live.status = replace(live.status, history=kept)

    assert lines(plan(live.state()))[2] == "start vip n3 after 1 2"


STICKY = Meta(stickiness=100)
KEPT = replace(STICKY, on_doubt=OnDoubt.KEEP)


def named(child):
    copies = (replace(child, name=ResourceName("vip-0")),)
    return replace(clone("top", child, meta=child.meta), copies=copies)


@pytest.mark.parametrize("meta", [STICKY, KEPT], ids=["exclusive", "kept"])
@pytest.mark.parametrize(
    "shape",
    [
        pytest.param(lambda vip: vip, id="primitive"),
        pytest.param(lambda vip: group("top", vip), id="group"),
        pytest.param(lambda vip: clone("top", vip, maximum=1), id="one-instance"),
        pytest.param(lambda vip: clone("top", vip, maximum=2), id="two-instances"),
        pytest.param(named, id="named-instance"),
    ],
)
def test_resource_that_failed_over_stays_while_its_node_is_still_lost(shape, meta):
    """The lost node's history must not cost it its stickiness (PLC-22)."""
    top = shape(with_meta(primitive("vip"), meta))
    live = cluster(["n1", "n2", "n3", "n4"], [top]).settle()
    before = live.status.history
    assert any(node == "n1" for node, _ in live.running)
    live.members["n1"] = MemberState.OFFLINE
    live.running -= {each for each in live.running if each[0] == "n1"}
    live.settle()
    assert {node for node, _ in live.running} in ({"n2"}, {"n2", "n3"})
    on_n1 = {key: each for key, each in before.items() if each.node == "n1"}
    live.status = replace(live.status, history={**live.status.history, **on_n1})
    live.members["n1"] = MemberState.LOST
    live.configuration = replace(
        live.configuration, constraints=(location(top.name, "n4", 50),)
    )
    state = live.state()

    cleared = member(state, Release.KERNEL, Release.PROCESS)
    transition = plan(replace(state, members=(cleared, *state.members[1:])))

    assert [each for each in lines(transition) if "vip" in each] == []
