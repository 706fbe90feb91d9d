"""Converting the configuration to a CIB, including clusterd's own defaults."""

from dataclasses import replace

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.cib import (
    Block,
    Cib,
    CibClone,
    CibGroup,
    CibPrimitive,
    CibResource,
    Op,
)
from clusterd.model.constraint import Constraint
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Meta,
    OnDoubt,
    OnFail,
    OperationSpec,
    Primitive,
    Release,
    Resource,
    Role,
)
from clusterd.model.score import INFINITY
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.policy.live.cib import to_cib
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    group,
    hold,
    location,
    monitor,
    primitive,
    together,
    with_meta,
)


def cib_of(*resources: Resource, constraints: tuple[Constraint, ...] = ()) -> Cib:
    """Return the CIB of two nodes with these resources."""
    return to_cib(cluster(["n1", "n2"], resources, constraints).state())


def pairs(blocks: tuple[Block, ...]) -> dict[str, str]:
    """Return the pairs of a list of at most one block."""
    return {k: v for block in blocks for k, v in block.pairs}


def meta_of(resource: CibResource) -> dict[str, str]:
    """Return the meta-attributes of a resource itself."""
    return pairs(resource.meta)


def as_primitive(resource: CibResource) -> CibPrimitive:
    """Return the only primitive that is or is in a resource."""
    assert isinstance(resource, CibPrimitive)
    return resource


def ops_of(made: Primitive) -> dict[str, Op]:
    """Return its operations by name."""
    (found,) = cib_of(made).resources
    return {op.attributes["name"]: op for op in as_primitive(found).operations}


def test_all_meta_attributes_are_written() -> None:
    """Rule INP-40."""
    meta = Meta(
        target_role=Role.STOPPED,
        is_managed=False,
        maintenance=True,
        priority=5,
        stickiness=INFINITY,
        migration_threshold=3,
        failure_timeout=1.5,
        critical=False,
        on_doubt=OnDoubt.KEEP,
        release=Release.KERNEL,
        events=False,
    )

    (found,) = cib_of(with_meta(primitive("vip"), meta)).resources

    assert meta_of(found) == {
        "requires": "quorum",
        "target-role": "Stopped",
        "is-managed": "false",
        "maintenance": "true",
        "priority": "5",
        "resource-stickiness": "INFINITY",
        "migration-threshold": "3",
        "failure-timeout": "1500ms",
        "critical": "false",
        "on-doubt": "keep",
        "release": "kernel",
        "events": "false",
    }


def test_unset_meta_attribute_is_omitted() -> None:
    (found,) = cib_of(primitive("vip")).resources

    assert meta_of(found) == {"requires": "quorum"}


def test_parameters_and_agent_are_written() -> None:
    (found,) = cib_of(primitive("vip", ip="10.0.0.1")).resources
    vip = as_primitive(found)

    assert (vip.standard, vip.provider, vip.type) == ("ocf", "test", "Dummy")
    assert pairs(vip.params) == {"ip": "10.0.0.1"}


def test_only_resources_on_a_lost_node_require_fencing() -> None:
    live = cluster(["n1", "n2"], [primitive("vip"), primitive("app")]).settle()
    (lost,) = {each for each in ("n1", "n2") if live.places("vip") == [each]}
    live.members[lost] = MemberState.LOST

    needs = {
        each.id: meta_of(each)["requires"] for each in to_cib(live.state()).resources
    }

    assert needs == {"vip": "fencing", "app": "quorum"}


def test_stop_gets_on_fail_block_as_a_meta_attribute() -> None:
    """Rules HIS-64, HIS-88."""
    stop = ops_of(primitive("vip"))["stop"]

    assert "on-fail" not in stop.attributes
    assert pairs(stop.meta) == {"on-fail": "block"}


@pytest.mark.parametrize(
    ("wanted", "written", "implied"),
    [
        pytest.param(OnFail.IGNORE, "ignore", {}, id="ignore"),
        pytest.param(OnFail.BLOCK, "block", {}, id="block, as it is written"),
        pytest.param(OnFail.FENCE, None, {"on-fail": "block"}, id="no fencing"),
        pytest.param(OnFail.RESTART, None, {"on-fail": "block"}, id="impossible"),
    ],
)
def test_on_fail_of_a_stop_is_limited_without_fencing(
    wanted: OnFail, written: str | None, implied: dict[str, str]
) -> None:
    """Rule HIS-61."""
    stop = ops_of(primitive("vip", OperationSpec(name="stop", on_fail=wanted)))["stop"]

    assert stop.attributes.get("on-fail") == written
    assert pairs(stop.meta) == implied


def test_on_fail_fence_becomes_stop_without_a_device() -> None:
    """Rule HIS-62."""
    spec = OperationSpec(name="monitor", interval=10.0, on_fail=OnFail.FENCE)

    assert ops_of(primitive("vip", spec))["monitor"].attributes["on-fail"] == "stop"


def test_operation_times_are_written_in_milliseconds() -> None:
    """Rule INP-13."""
    spec = OperationSpec(
        name="monitor",
        interval=0.5,
        timeout=2.5,
        role=Role.STOPPED,
        enabled=False,
        start_delay=1.0,
        params={"OCF_CHECK_LEVEL": "10"},
    )

    watch = ops_of(primitive("vip", spec))["monitor"]

    assert watch.attributes == {
        "name": "monitor",
        "interval": "500ms",
        "timeout": "2500ms",
        "role": "Stopped",
        "enabled": "false",
        "start-delay": "1000ms",
    }
    assert pairs(watch.params) == {"OCF_CHECK_LEVEL": "10"}


def test_similar_operations_get_distinct_ids() -> None:
    """Rule INP-4."""
    (found,) = cib_of(primitive("vip", monitor(), monitor())).resources

    ids = [op.id for op in as_primitive(found).operations]

    assert len(set(ids)) == 3


def test_group_keeps_its_member_order() -> None:
    """Rule INP-52."""
    (found,) = cib_of(group("web", primitive("ip"), primitive("app"))).resources

    assert isinstance(found, CibGroup)
    assert [each.id for each in found.members] == ["ip", "app"]


def test_clone_is_anonymous_and_limited_to_the_node_count() -> None:
    """Rule INP-52."""
    made = clone("all", primitive("each"), maximum=7, interleave=True, ordered=True)

    (found,) = cib_of(made).resources

    assert meta_of(found) == {
        "globally-unique": "false",
        "interleave": "true",
        "ordered": "true",
        "clone-max": "2",
    }


def test_cloned_group_stays_ordered() -> None:
    """Rule INP-40."""
    (found,) = cib_of(clone("all", group("web", primitive("ip")))).resources

    assert "ordered" not in meta_of(found)


@pytest.mark.parametrize(
    ("score", "interleaved"), [(-INFINITY, "false"), (-5, "false"), (INFINITY, "true")]
)
def test_anti_colocated_clones_are_not_interleaved(
    score: int, interleaved: str
) -> None:
    """Rule PLC-101."""
    made = (
        clone("a", primitive("x")),
        clone("b", primitive("y"), interleave=True),
    )

    cib = cib_of(*made, constraints=(together("b", "a", score),))

    assert isinstance(cib.resources[1], CibClone)
    assert meta_of(cib.resources[1])["interleave"] == interleaved


def test_maintenance_hold_applies_to_nested_primitives() -> None:
    """Rule INP-45."""
    stubborn = with_meta(primitive("app"), Meta(maintenance=False))
    live = cluster(["n1"], [group("web", stubborn), primitive("other")])
    live.status = hold(
        live.status, Hold(kind=HoldKind.MAINTENANCE, resource=ResourceName("web"))
    )

    web, other = to_cib(live.state()).resources

    assert isinstance(web, CibGroup)
    assert meta_of(web.members[0])["maintenance"] == "true"
    assert "maintenance" not in meta_of(other)


def locations_of(live: Cluster) -> list[tuple[str | None, str | None, str | None]]:
    """Return resource, node and score of every location."""
    found = to_cib(live.state()).constraints
    return [(each.get("rsc"), each.get("node"), each.get("score")) for each in found]


def test_hold_constraints_come_last() -> None:
    """Rule PLC-14."""
    live = cluster(["n1", "n2"], [primitive("vip")], [location("vip", "n2", 5)])
    vip, n1 = ResourceName("vip"), NodeName("n1")
    live.status = replace(
        live.status,
        holds=(
            Hold(kind=HoldKind.BAN, node=n1, resource=vip),
            Hold(kind=HoldKind.PIN, node=n1, resource=vip, until_wall=1.0),
        ),
        moves=(
            Move(resource=vip, node=n1, source=NodeName("n2")),
            Move(resource=vip, node=None, source=n1),
        ),
    )

    assert locations_of(live) == [
        ("vip", "n2", "5"),
        ("vip", "n1", "-INFINITY"),
        ("vip", "n1", "INFINITY"),
        ("vip", "n1", "-INFINITY"),
    ]


def test_unfencing_is_hidden_from_the_scheduler() -> None:
    """The node unfences members before admission; the scheduler would wait forever."""
    gate = with_meta(primitive("gate"), Meta(extra={"provides": "unfencing"}))
    gate = replace(gate, agent=AgentName("fence", "", "fence_scsi"))
    live = cluster(["n1", "n2"], [gate]).settle()

    assert live.plan().actions == ()
