"""The servers of a pool follow the resources, roles and nodes of the cluster."""

import pytest

from clusterd.executor.inputs import AgentExited
from clusterd.model.attribute import AttributeKind
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import CleanUp, SetAddress, SetDrain, SetHold
from clusterd.state.load_balancers.servers import proxy_spec
from clusterd.state.reply import Refused
from tests.cluster.harness import CODEC, N1, N2, N3
from tests.cluster.load_balancers.cluster import (
    AGENT,
    APP,
    CLONE,
    NODES,
    PROMOTABLE,
    Cluster,
    text,
)

pytestmark = pytest.mark.variation_except_first

ALL_READY = {"n1:80": "ready", "n2:80": "ready", "n3:80": "ready"}
BY_ATTRIBUTE = "members: [{resource: app-clone, node-attribute: ip}]"


def addresses(cluster):
    return {each.name: each.address for each in cluster.proxy(N1).written.servers}


def ready(cluster):
    return [name for name, mode in cluster.modes().items() if mode == "ready"]


def test_fixed_members_are_ready_and_clone_instances_use_the_first_link():
    pool = "members: [192.0.2.21:8080, '[2001:db8::1]:8080', {resource: app-clone}]"
    cluster = Cluster(text(pool))

    cluster.do(SetAddress(node=N3, address="[2001:db8::3]:7447,10.0.0.3:7447"))

    assert set(cluster.modes().values()) == {"ready"}
    assert addresses(cluster) == {
        "192.0.2.21:8080": "192.0.2.21",
        "2001:db8::1:8080": "2001:db8::1",
        "n1:80": "n1",
        "n2:80": "n2",
        "n3:80": "2001:db8::3",
    }


def test_primitive_is_ready_only_on_its_node_and_follows_a_move():
    cluster = Cluster(text("members: [{resource: app}]", APP))
    (first,) = cluster.where("app")
    assert ready(cluster) == [f"{first}:80"]

    cluster.standby(first)

    (second,) = cluster.where("app")
    assert second != first
    assert ready(cluster) == [f"{second}:80"]


def test_group_is_off_until_all_of_its_members_run():
    group = f"{APP}  last: {{{AGENT}, meta: {{target-role: stopped}}}}\n"
    group += "groups:\n  both: {members: [app, last]}\n"
    cluster = Cluster(text("members: [{resource: both}]", group))
    assert cluster.where("app")
    assert ready(cluster) == []

    cluster.apply(
        text("members: [{resource: both}]", group.replace("stopped", "started"))
    )

    assert ready(cluster) == [f"{cluster.where('last')[0]}:80"]


def test_roles_select_the_promoted_and_the_unpromoted_instances():
    pool = """\
members:
  - {resource: app-clone, role: promoted, port: 1}
  - {resource: app-clone, role: unpromoted, port: 2}"""
    cluster = Cluster(text(pool, PROMOTABLE))

    cluster.promote(N2)
    assert ready(cluster) == ["n2:1", "n1:2", "n3:2"]

    cluster.promote(N3)
    assert ready(cluster) == ["n3:1", "n1:2", "n2:2"]


@pytest.mark.parametrize(
    ("network", "expected"),
    [("", set()), (", network: {ip-range-start: 10.0.0.1}", {"10.0.0.1", "10.0.0.2"})],
    ids=["node address", "replica address"],
)
def test_bundle_replicas_are_members(network, expected):
    bundle = f"bundles:\n  box: {{image: app, replicas: 2{network}}}\n"

    cluster = Cluster(text("members: [{resource: box}]", bundle))

    assert len(ready(cluster)) == 2
    assert set(addresses(cluster).values()) - set(NODES) == expected


def test_new_node_joins_the_pool_without_an_edit():
    cluster = Cluster()

    cluster.world.join(NodeName("n4"), through=N1)
    cluster.world.run(3.0)

    assert cluster.modes() == {**ALL_READY, "n4:80": "ready"}
    assert cluster.state.version == 1


def test_lost_node_is_off_in_the_entry_that_evicts_it():
    cluster = Cluster()
    cluster.proxy(N1).connections["http/n3:80"] = 2

    cluster.power_cut(N3)
    cluster.world.until(lambda: cluster.state.member(N3).evicted_at)

    assert (
        cluster.state.balancers["web"].revision == cluster.state.member(N3).evicted_at
    )
    assert cluster.modes() == {**ALL_READY, "n3:80": "off"}
    assert cluster.proxy(N1).cut == ["http/n3:80"]


def test_failed_instance_is_cut_and_restarted_without_draining():
    cluster = Cluster()
    cluster.proxy(N1).connections["http/n2:80"] = 1

    cluster.crash(N2, "app")
    cluster.world.run(2.0)

    assert cluster.proxy(N1).cut == ["http/n2:80"]
    assert cluster.where("app") == list(NODES)
    assert cluster.modes() == ALL_READY


@pytest.mark.variation
def test_last_slow_clone_instance_that_the_cluster_keeps_stays_ready():
    cluster = Cluster()
    cluster.standby(N1)
    cluster.standby(N2)

    slow = AgentExited(run="", timed_out=True)
    cluster.world.computers[N3].faults["app", "monitor"] = slow
    cluster.world.run(3.0)

    assert cluster.state.status.of(N3, "app").failure is not None
    assert ready(cluster) == ["n3:80"]


@pytest.mark.parametrize(
    "disturb",
    [
        lambda cluster: cluster.restart_daemon(N2),
        lambda cluster: cluster.restart_runner(N2),
        lambda cluster: cluster.do(CleanUp()),
        lambda cluster: cluster.do(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE))),
    ],
    ids=["daemon restart", "runner restart", "cleanup", "maintenance"],
)
def test_probes_and_maintenance_do_not_change_the_spec(disturb):
    pool = "members: [{resource: app-clone, role: promoted, node-attribute: ip}]"
    cluster = Cluster(text(pool, PROMOTABLE))
    cluster.set_attribute(N2, "ip", "10.0.0.2", AttributeKind.TRANSIENT)
    cluster.promote(N2)
    revision = cluster.state.balancers["web"].revision

    disturb(cluster)
    cluster.world.run(5.0)

    assert cluster.state.balancers["web"].revision == revision
    assert cluster.modes() == {"n2:80": "ready"}


def test_missing_or_invalid_attribute_is_reported_and_left_out():
    nodes = "nodes:\n  n1: {attributes: {ip: 10.0.0.1}}\n"
    cluster = Cluster(text(BY_ATTRIBUTE, nodes + CLONE))

    cluster.set_attribute(N2, "ip", "fe80::1%x\n  server evil")

    assert addresses(cluster) == {"n1:80": "10.0.0.1"}
    assert cluster.problems() == [
        (
            "app-clone on n2 gets no traffic from web",
            r"the node attribute ip is 'fe80::1%x\n  server evil', which is not an IP"
            " address",
        ),
        (
            "app-clone on n3 gets no traffic from web",
            "the node attribute ip is not set",
        ),
    ]


def test_transient_attribute_overrides_the_permanent_one_until_deleted():
    cluster = Cluster(text(BY_ATTRIBUTE))
    cluster.set_attribute(N2, "ip", "10.0.0.2")

    cluster.set_attribute(N2, "ip", "10.0.1.2", AttributeKind.TRANSIENT)
    assert addresses(cluster) == {"n2:80": "10.0.1.2"}

    cluster.set_attribute(N2, "ip", None, AttributeKind.TRANSIENT)
    assert addresses(cluster) == {"n2:80": "10.0.0.2"}


def test_snapshot_gives_the_same_spec():
    cluster = Cluster(text("members: [{resource: app-clone}]\nalgorithm: single"))
    cluster.do(SetDrain(balancer="web", target="n1:80"))

    restored = CODEC.state_from_bytes(CODEC.state_to_bytes(cluster.state))

    assert restored.balancers == cluster.state.balancers
    assert proxy_spec(restored, "web", N1) == cluster.proxy(N1).written


def test_operator_drain_survives_a_configuration_change_until_it_is_cleared():
    cluster = Cluster()

    cluster.do(SetDrain(balancer="web", target="n2:80", author="alice"))
    cluster.apply(text("members: [{resource: app-clone, weight: 2}]"))

    assert cluster.modes() == {**ALL_READY, "n2:80": "drain"}
    (hold,) = cluster.status()["holds"]
    assert (hold["kind"], hold["server"], hold["author"]) == (
        "drain",
        "http/n2:80",
        "alice",
    )

    cluster.do(SetDrain(balancer="web", target="n2:80", is_drained=False))
    assert cluster.modes() == ALL_READY
    assert cluster.status()["holds"] == []


def test_operator_drain_of_a_resource_empties_the_pool_and_ends_with_the_member():
    cluster = Cluster()

    cluster.do(SetDrain(balancer="web", target="app-clone", pool="http"))
    assert cluster.problems() == [
        (
            "pool web/http has no server that can take traffic",
            "n1:80 is drained, n2:80 is drained, n3:80 is drained",
        )
    ]

    cluster.apply(text("members: [192.0.2.21:80]"))
    cluster.apply(text())
    assert cluster.modes() == ALL_READY


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        (SetDrain(balancer="www", target="n1:80"), 'no load balancer "www"'),
        (
            SetDrain(balancer="web", target="n1:81"),
            'web has no pool member or HAProxy server named "n1:81"',
        ),
        (
            SetDrain(balancer="web", target="n1:80", pool="api"),
            "web/api has no pool member",
        ),
    ],
)
def test_operator_drain_of_an_unknown_target_is_refused(command, expected):
    reply = Cluster().world.request(N1, command)

    assert isinstance(reply, Refused)
    assert expected in reply.text
