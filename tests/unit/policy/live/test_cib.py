"""Converting nodes, attributes and histories to a CIB."""

from dataclasses import replace

import pytest

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.cib import Cib, CibPrimitive, NodeState
from clusterd.model.configuration import NodeSettings, Properties
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import FailCount
from clusterd.model.score import INFINITY
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.live.cib import to_cib
from tests.unit.policy.cluster import Cluster, cluster, hold, primitive


def cib_of(live: Cluster) -> Cib:
    """Return the CIB of a cluster."""
    return to_cib(live.state())


def state_of(cib: Cib, node: str) -> NodeState:
    """Return the state of one node."""
    return next(each for each in cib.node_states if each.get("uname") == node)


def attributes_of(cib: Cib, node: str) -> dict[str, str]:
    """Return the permanent attributes of one node."""
    found = next(each for each in cib.nodes if each.name == node)
    return {k: v for block in found.attributes for k, v in block.pairs}


@pytest.mark.parametrize(
    ("state", "in_ccm", "expected"),
    [
        pytest.param(MemberState.ONLINE, "true", "member", id="online"),
        pytest.param(MemberState.LOST, "false", "member", id="lost: to be fenced"),
        pytest.param(MemberState.OFFLINE, "false", "down", id="offline: clean"),
        pytest.param(MemberState.PENDING, "false", "down", id="never admitted: clean"),
    ],
)
def test_member_state_maps_to_node_state(
    state: MemberState, in_ccm: str, expected: str
) -> None:
    """Rule INP-34."""
    live = cluster(["n1"], [])
    live.members["n1"] = state

    found = state_of(cib_of(live), "n1")

    assert (found.get("in_ccm"), found.get("expected")) == (in_ccm, expected)


def test_node_that_never_joined_is_offline() -> None:
    live = cluster(["n1"], [], settings=[NodeSettings(name=NodeName("n2"))])

    assert state_of(cib_of(live), "n2").get("expected") == "down"


@pytest.mark.parametrize(
    ("state", "remembered"),
    [
        pytest.param(MemberState.ONLINE, 1, id="online"),
        pytest.param(MemberState.LOST, 1, id="lost"),
        pytest.param(MemberState.OFFLINE, 0, id="offline holds nothing"),
        pytest.param(MemberState.PENDING, 0, id="pending has never held anything"),
    ],
)
def test_offline_node_has_no_history(state: MemberState, remembered: int) -> None:
    """Rule HIS-2."""
    live = cluster(["n1"], [primitive("vip")]).settle()
    live.members["n1"] = state

    assert len(state_of(cib_of(live), "n1").resources) == remembered


def test_removed_resource_with_unknown_agent_is_omitted() -> None:
    live = cluster(["n1"], [primitive("vip")])
    live.carry_out(live.plan())
    live.status = replace(
        live.status,
        history={
            key: replace(each, recurring={}, started=None)
            for key, each in live.status.history.items()
        },
    )
    live.configuration = replace(live.configuration, resources=())

    assert state_of(cib_of(live), "n1").resources == ()


def test_fail_counts_become_node_attributes() -> None:
    """Rule HIS-85."""
    live = cluster(["n1"], [primitive("vip")])
    count = FailCount(
        node=NodeName("n1"),
        instance=InstanceName("vip:3"),
        count=INFINITY,
        last_wall=900.7,
    )
    live.status = replace(live.status, fail_counts=(count,))

    (block,) = state_of(cib_of(live), "n1").transient

    assert dict(block.pairs) == {
        "fail-count-vip#all_0": "INFINITY",
        "last-failure-vip#all_0": "900",
    }


def test_node_holds_become_attributes() -> None:
    """Rule INP-25."""
    live = cluster(
        ["n1", "n2", "n3"],
        [],
        settings=[NodeSettings(name=NodeName("n1"), standby=True)],
    )
    live.status = hold(
        live.status,
        Hold(kind=HoldKind.MAINTENANCE, node=NodeName("n2")),
        Hold(kind=HoldKind.STANDBY, node=NodeName("n3"), until_wall=999.0),
    )

    cib = cib_of(live)

    assert attributes_of(cib, "n1") == {"standby": "true"}
    assert attributes_of(cib, "n2") == {"maintenance": "true"}
    assert attributes_of(cib, "n3") == {}


def test_attribute_cannot_override_a_hold() -> None:
    """Rule INP-17."""
    settings = NodeSettings(
        name=NodeName("n1"), attributes={"standby": "false", "rack": "3"}, standby=True
    )
    live = cluster(["n1"], [], settings=[settings])

    (block,) = cib_of(live).nodes[0].attributes

    assert dict(block.pairs) == {"standby": "true", "rack": "3"}


@pytest.mark.parametrize("held", [True, False])
def test_cluster_maintenance_comes_from_a_hold_or_the_configuration(
    *, held: bool
) -> None:
    """Rule INP-45."""
    live = cluster(["n1"], [], properties=Properties(maintenance=not held))
    if held:
        live.status = hold(live.status, Hold(kind=HoldKind.MAINTENANCE))

    (options,) = cib_of(live).options

    assert ("maintenance-mode", "true") in options.pairs


def test_cib_is_independent_of_history_order() -> None:
    live = cluster(["n1", "n2"], [primitive("a"), primitive("b")]).settle()
    turned = dict(reversed(list(live.status.history.items())))
    other = replace(live, status=replace(live.status, history=turned))

    assert cib_of(live) == cib_of(other)


def an_attribute(name: str, value: str | None, kind: AttributeKind) -> NodeAttribute:
    """Return an attribute of n1."""
    return NodeAttribute(node=NodeName("n1"), name=name, kind=kind, value=value)


def test_set_attributes_override_configured_ones() -> None:
    settings = NodeSettings(
        name=NodeName("n1"), attributes={"rack": "a1", "disk": "ssd"}
    )
    live = cluster(["n1"], [], settings=[settings])
    live.status = replace(
        live.status,
        attributes=(
            an_attribute("rack", "b2", AttributeKind.PERMANENT),
            an_attribute("secret", "1", AttributeKind.PRIVATE),
        ),
    )

    assert attributes_of(cib_of(live), "n1") == {"rack": "b2", "disk": "ssd"}


def test_utilization_set_by_an_agent_overrides_the_configured_one() -> None:
    live = cluster(["n1"], [primitive("vm"), primitive("vm2")])
    need = an_attribute("vm/cpu", "4", AttributeKind.NEED)
    live.status = replace(live.status, attributes=(need,))

    first, second = cib_of(live).resources

    assert isinstance(first, CibPrimitive)
    assert [each.pairs for each in first.utilization] == [(("cpu", "4"),)]
    assert isinstance(second, CibPrimitive)
    assert second.utilization == ()


def test_transient_attributes_are_in_the_status_section() -> None:
    """Rule PLC-110."""
    live = cluster(["n1"], [])
    live.status = replace(
        live.status,
        attributes=(
            an_attribute("gone", None, AttributeKind.TRANSIENT),
            an_attribute("master-db", "10", AttributeKind.TRANSIENT),
        ),
    )

    (block,) = state_of(cib_of(live), "n1").transient

    assert block.pairs == (("master-db", "10"),)
