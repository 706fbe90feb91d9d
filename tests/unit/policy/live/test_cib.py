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


def cib_of(told: Cluster) -> Cib:
    """Return the CIB of a cluster."""
    return to_cib(told.state())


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
    told = cluster(["n1"], [])
    told.members["n1"] = state

    found = state_of(cib_of(told), "n1")

    assert (found.get("in_ccm"), found.get("expected")) == (in_ccm, expected)


def test_node_that_never_joined_is_offline() -> None:
    told = cluster(["n1"], [], settings=[NodeSettings(name=NodeName("n2"))])

    assert state_of(cib_of(told), "n2").get("expected") == "down"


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
    told = cluster(["n1"], [primitive("vip")]).settle()
    told.members["n1"] = state

    assert len(state_of(cib_of(told), "n1").resources) == remembered


def test_removed_resource_with_unknown_agent_is_omitted() -> None:
    told = cluster(["n1"], [primitive("vip")])
    told.carry_out(told.plan())
    told.status = replace(
        told.status,
        history={
            key: replace(each, recurring={}, started=None)
            for key, each in told.status.history.items()
        },
    )
    told.configuration = replace(told.configuration, resources=())

    assert state_of(cib_of(told), "n1").resources == ()


def test_fail_counts_become_node_attributes() -> None:
    """Rule HIS-85."""
    told = cluster(["n1"], [primitive("vip")])
    count = FailCount(
        node=NodeName("n1"),
        instance=InstanceName("vip:3"),
        count=INFINITY,
        last_wall=900.7,
    )
    told.status = replace(told.status, fail_counts=(count,))

    (block,) = state_of(cib_of(told), "n1").transient

    assert dict(block.pairs) == {
        "fail-count-vip#all_0": "INFINITY",
        "last-failure-vip#all_0": "900",
    }


def test_node_holds_become_attributes() -> None:
    """Rule INP-25."""
    told = cluster(
        ["n1", "n2", "n3"],
        [],
        settings=[NodeSettings(name=NodeName("n1"), standby=True)],
    )
    told.status = hold(
        told.status,
        Hold(kind=HoldKind.MAINTENANCE, node=NodeName("n2")),
        Hold(kind=HoldKind.STANDBY, node=NodeName("n3"), until_wall=999.0),
    )

    cib = cib_of(told)

    assert attributes_of(cib, "n1") == {"standby": "true"}
    assert attributes_of(cib, "n2") == {"maintenance": "true"}
    assert attributes_of(cib, "n3") == {}


def test_attribute_cannot_override_a_hold() -> None:
    """Rule INP-17."""
    settings = NodeSettings(
        name=NodeName("n1"), attributes={"standby": "false", "rack": "3"}, standby=True
    )
    told = cluster(["n1"], [], settings=[settings])

    (block,) = cib_of(told).nodes[0].attributes

    assert dict(block.pairs) == {"standby": "true", "rack": "3"}


@pytest.mark.parametrize("held", [True, False])
def test_cluster_maintenance_comes_from_a_hold_or_the_configuration(
    *, held: bool
) -> None:
    """Rule INP-45."""
    told = cluster(["n1"], [], properties=Properties(maintenance=not held))
    if held:
        told.status = hold(told.status, Hold(kind=HoldKind.MAINTENANCE))

    (options,) = cib_of(told).options

    assert ("maintenance-mode", "true") in options.pairs


def test_cib_is_independent_of_history_order() -> None:
    told = cluster(["n1", "n2"], [primitive("a"), primitive("b")]).settle()
    turned = dict(reversed(list(told.status.history.items())))
    other = replace(told, status=replace(told.status, history=turned))

    assert cib_of(told) == cib_of(other)


def an_attribute(name: str, value: str | None, kind: AttributeKind) -> NodeAttribute:
    """Return an attribute of n1."""
    return NodeAttribute(node=NodeName("n1"), name=name, kind=kind, value=value)


def test_set_attributes_override_configured_ones() -> None:
    settings = NodeSettings(
        name=NodeName("n1"), attributes={"rack": "a1", "disk": "ssd"}
    )
    told = cluster(["n1"], [], settings=[settings])
    told.status = replace(
        told.status,
        attributes=(
            an_attribute("rack", "b2", AttributeKind.PERMANENT),
            an_attribute("secret", "1", AttributeKind.PRIVATE),
        ),
    )

    assert attributes_of(cib_of(told), "n1") == {"rack": "b2", "disk": "ssd"}


def test_utilization_set_by_an_agent_overrides_the_configured_one() -> None:
    told = cluster(["n1"], [primitive("vm"), primitive("vm2")])
    need = an_attribute("vm/cpu", "4", AttributeKind.NEED)
    told.status = replace(told.status, attributes=(need,))

    first, second = cib_of(told).resources

    assert isinstance(first, CibPrimitive)
    assert [each.pairs for each in first.utilization] == [(("cpu", "4"),)]
    assert isinstance(second, CibPrimitive)
    assert second.utilization == ()


def test_transient_attributes_are_in_the_status_section() -> None:
    """Rule PLC-110."""
    told = cluster(["n1"], [])
    told.status = replace(
        told.status,
        attributes=(
            an_attribute("gone", None, AttributeKind.TRANSIENT),
            an_attribute("master-db", "10", AttributeKind.TRANSIENT),
        ),
    )

    (block,) = state_of(cib_of(told), "n1").transient

    assert block.pairs == (("master-db", "10"),)
