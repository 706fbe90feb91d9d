"""What is wanted, as a CIB says it; where our semantics are not the defaults."""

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
    """Return the document of two nodes with these resources."""
    return to_cib(cluster(["n1", "n2"], resources, constraints).state())


def pairs(blocks: tuple[Block, ...]) -> dict[str, str]:
    """Return what a list of at most one block says."""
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


def test_every_meta_attribute_is_written() -> None:
    """Ours too: so the scheduler's inheritance holds for them (INP-40)."""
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


def test_what_is_not_set_is_not_written() -> None:
    """A group's or the cluster's value applies then."""
    (found,) = cib_of(primitive("vip")).resources

    assert meta_of(found) == {"requires": "quorum"}


def test_parameters_and_agent() -> None:
    """They are what agents get."""
    (found,) = cib_of(primitive("vip", ip="10.0.0.1")).resources
    vip = as_primitive(found)

    assert (vip.standard, vip.provider, vip.type) == ("ocf", "test", "Dummy")
    assert pairs(vip.params) == {"ip": "10.0.0.1"}


def test_only_what_a_lost_node_may_hold_needs_fencing() -> None:
    """D10: the rest goes on at once."""
    told = cluster(["n1", "n2"], [primitive("vip"), primitive("app")]).settle()
    (lost,) = {each for each in ("n1", "n2") if told.places("vip") == [each]}
    told.members[lost] = MemberState.LOST

    needs = {
        each.id: meta_of(each)["requires"] for each in to_cib(told.state()).resources
    }

    assert needs == {"vip": "fencing", "app": "quorum"}


def test_a_failed_stop_blocks_unseen() -> None:
    """HIS-64 without fencing; as an attribute it would never expire (HIS-88)."""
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
def test_what_a_failed_stop_can_lead_to(
    wanted: OnFail, written: str | None, implied: dict[str, str]
) -> None:
    """HIS-61: nothing that answers is fenced."""
    stop = ops_of(primitive("vip", OperationSpec(name="stop", on_fail=wanted)))["stop"]

    assert stop.attributes.get("on-fail") == written
    assert pairs(stop.meta) == implied


def test_what_would_fence_stops() -> None:
    """HIS-62 without fence devices."""
    spec = OperationSpec(name="monitor", interval=10.0, on_fail=OnFail.FENCE)

    assert ops_of(primitive("vip", spec))["monitor"].attributes["on-fail"] == "stop"


def test_an_operation_is_written_in_milliseconds() -> None:
    """INP-13: a fraction of a second would be skipped."""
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


def test_operations_alike_have_names_of_their_own() -> None:
    """Two ops with one id would be one (INP-4)."""
    (found,) = cib_of(primitive("vip", monitor(), monitor())).resources

    ids = [op.id for op in as_primitive(found).operations]

    assert len(set(ids)) == 3


def test_a_group_keeps_its_order() -> None:
    """INP-52."""
    (found,) = cib_of(group("web", primitive("ip"), primitive("app"))).resources

    assert isinstance(found, CibGroup)
    assert [each.id for each in found.members] == ["ip", "app"]


def test_a_clone_says_how_its_copies_are() -> None:
    """INP-52: anonymous, and never more copies than nodes."""
    made = clone("all", primitive("each"), maximum=7, interleave=True, ordered=True)

    (found,) = cib_of(made).resources

    assert meta_of(found) == {
        "globally-unique": "false",
        "interleave": "true",
        "ordered": "true",
        "clone-max": "2",
    }


def test_a_group_inside_stays_ordered() -> None:
    """A clone's `ordered=false` would be inherited by the group in it (INP-40)."""
    (found,) = cib_of(clone("all", group("web", primitive("ip")))).resources

    assert "ordered" not in meta_of(found)


@pytest.mark.parametrize(
    ("score", "interleaved"), [(-INFINITY, "false"), (-5, "false"), (INFINITY, "true")]
)
def test_clones_that_repel_each_other_are_not_interleaved(
    score: int, interleaved: str
) -> None:
    """PLC-101: matched copy by copy they would change places for ever."""
    made = (
        clone("a", primitive("x")),
        clone("b", primitive("y"), interleave=True),
    )

    cib = cib_of(*made, constraints=(together("b", "a", score),))

    assert isinstance(cib.resources[1], CibClone)
    assert meta_of(cib.resources[1])["interleave"] == interleaved


def test_a_hold_reaches_the_primitives_in_what_it_names() -> None:
    """INP-45: their own meta-attribute outweighs what they say themselves."""
    stubborn = with_meta(primitive("app"), Meta(maintenance=False))
    told = cluster(["n1"], [group("web", stubborn), primitive("other")])
    told.status = hold(
        told.status, Hold(kind=HoldKind.MAINTENANCE, resource=ResourceName("web"))
    )

    web, other = to_cib(told.state()).resources

    assert isinstance(web, CibGroup)
    assert meta_of(web.members[0])["maintenance"] == "true"
    assert "maintenance" not in meta_of(other)


def wished(told: Cluster) -> list[tuple[str | None, str | None, str | None]]:
    """Return resource, node and score of every location."""
    found = to_cib(told.state()).constraints
    return [(each.get("rsc"), each.get("node"), each.get("score")) for each in found]


def test_what_operators_wish_is_newest() -> None:
    """PLC-14: newer locations are applied first."""
    told = cluster(["n1", "n2"], [primitive("vip")], [location("vip", "n2", 5)])
    vip, n1 = ResourceName("vip"), NodeName("n1")
    told.status = replace(
        told.status,
        holds=(
            Hold(kind=HoldKind.BAN, node=n1, resource=vip),
            Hold(kind=HoldKind.PIN, node=n1, resource=vip, until_wall=1.0),
        ),
        moves=(
            Move(resource=vip, node=n1, source=NodeName("n2")),
            Move(resource=vip, node=None, source=n1),
        ),
    )

    assert wished(told) == [
        ("vip", "n2", "5"),
        ("vip", "n1", "-INFINITY"),
        ("vip", "n1", "INFINITY"),
        ("vip", "n1", "-INFINITY"),
    ]


def test_letting_nodes_in_is_not_the_business_of_the_scheduler() -> None:
    """`node.fences` does it before they join; here it would be waited for for ever."""
    gate = with_meta(primitive("gate"), Meta(extra={"provides": "unfencing"}))
    gate = replace(gate, agent=AgentName("fence", "", "fence_scsi"))
    told = cluster(["n1", "n2"], [gate]).settle()

    assert told.plan().actions == ()
