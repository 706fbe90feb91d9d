"""Importing `no-quorum-policy` and SBD, mostly for two nodes."""

import pytest

from clusterd.config.cib.convert import import_cib
from clusterd.config.import_report import Disposition
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.configuration import NoQuorumPolicy
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.isolation import started_without_quorum
from clusterd.model.resource import OnDoubt
from tests.unit.config.cib.texts import block, device, text_of

BARE = "stonith-enabled=false no-quorum-policy=ignore"


def primitive(name: str, agent: str = "IPaddr2") -> str:
    return f'<primitive id="{name}" class="ocf" provider="heartbeat" type="{agent}"/>'


def convert(properties: str, resources: str = "", nodes: int = 2, **sections: str):
    """Return the configuration as `apply` would load it, and the report's text."""
    values = dict(each.split("=") for each in properties.split())
    result = import_cib(
        text_of(
            options=block("cluster_property_set", **values),
            nodes="".join(f'<node id="{n}" uname="n{n}"/>' for n in range(nodes)),
            resources=primitive("ip") + resources,
            **sections,
        )
    )
    loaded = load(write(result.configuration), file="f", metadata=None)
    assert not result.errors
    assert not loaded.configuration.properties.tolerant
    assert all(each.disposition is not Disposition.REFUSED for each in result.report)
    return loaded.configuration, "\n".join(each.text for each in result.report)


def test_bare_pair_starts_only_the_resources_that_may_run_twice() -> None:
    promotable = block("meta_attributes", promotable="true")
    resources = (
        f'<group id="store">{primitive("files", "Filesystem")}'
        f"{primitive('ip2')}</group>"
        f'<clone id="db">{promotable}{primitive("sql", "Stateful")}</clone>'
        f'<clone id="proxies">{primitive("proxy", "nginx")}</clone>'
        f"{primitive('db-ip')}{primitive('app', 'tomcat')}"
    )
    constraints = (
        '<rsc_colocation id="a" rsc="db-ip" with-rsc="db" score="INFINITY"/>'
        '<rsc_order id="b" first="db-ip" then="app"/>'
        '<rsc_colocation id="c" rsc="ip" with-rsc="proxies" score="INFINITY"/>'
    )

    found, report = convert(BARE, resources, constraints=constraints)

    assert started_without_quorum(found) == {"ip"}
    assert lease_loss_policies(found)["files"].on_doubt is OnDoubt.STOP
    assert "a partition can give two holders" in report
    stuck = [e.split("`")[1] for e in report.splitlines() if "will not fail over" in e]
    assert sorted(stuck) == ["app", "db", "db-ip", "store"]


def test_bare_pair_without_ignore_is_told_how_to_fail_over() -> None:
    found, report = convert("stonith-enabled=false")

    assert not started_without_quorum(found)
    assert "`two_node: 1`" in report


@pytest.mark.parametrize(
    ("nodes", "expected"), [(2, OnDoubt.STOP), (3, OnDoubt.FREEZE)]
)
def test_ignore_with_a_fence_device_still_waits_for_the_node(nodes, expected) -> None:
    found, report = convert("no-quorum-policy=ignore", device("fence_apc"), nodes)

    assert lease_loss_policies(found)["ip"].on_doubt is expected
    assert "waits for fencing" in report


def test_ignore_is_kept_for_three_nodes_without_fencing() -> None:
    found, _ = convert(BARE, nodes=3)

    assert found.properties.no_quorum_policy is NoQuorumPolicy.IGNORE


@pytest.mark.parametrize("policy", ["stop", "ignore"])
def test_survivor_of_a_fenced_pair_is_not_told_to_stop(policy) -> None:
    found, _ = convert(f"no-quorum-policy={policy}", device("fence_apc"))

    assert found.resource_defaults.on_doubt is None
    assert "no-quorum-policy" not in write(found)


@pytest.mark.parametrize(
    "sbd",
    [
        device("fence_sbd", devices="/dev/a, /dev/b"),
        f'<clone id="c">{device("external/sbd", sbd_device="/dev/a;/dev/b")}</clone>',
    ],
)
def test_sbd_pair_gets_a_tiebreaker_on_the_first_disk(sbd) -> None:
    found, report = convert(
        "have-watchdog=true no-quorum-policy=ignore",
        sbd,
        constraints='<rsc_location id="l" rsc="f" node="n1" score="5"/>',
        more='<fencing-topology><fencing-level id="t" index="1" target="n1"'
        ' devices="f"/></fencing-topology>',
    )

    assert found.properties.tiebreaker == "/dev/a"
    assert [each.name for each in found.resources] == ["ip"]
    assert (found.constraints, found.fencing_levels) == ((), ())
    assert lease_loss_policies(found)["ip"].is_leased
    for step in (
        "disable sbd",
        "--watchdog",
        "of=/dev/a",
        "trust-vm-watchdog",
        "/dev/b",
    ):
        assert step in report
    assert "nothing fails over" not in report


def test_sbd_pair_without_a_path_is_told_what_to_set() -> None:
    found, report = convert("", device("external/sbd"))

    assert found.properties.tiebreaker is None
    assert "`tiebreaker` to the first path in SBD_DEVICE" in report


@pytest.mark.parametrize(
    ("properties", "resources", "nodes"),
    [
        ("no-quorum-policy=freeze", device("fence_sbd", devices="/dev/a"), 3),
        ("have-watchdog=true stonith-watchdog-timeout=10s", "", 3),
        ("stonith-watchdog-timeout=-1", device("fence_watchdog"), 2),
    ],
)
def test_watchdog_alone_replaces_sbd_without_a_pair_or_a_disk(
    properties, resources, nodes
) -> None:
    found, report = convert(properties, resources, nodes)

    assert (found.properties.tiebreaker, found.devices) == (None, ())
    assert "watchdog" not in write(found)
    assert lease_loss_policies(found)["ip"].is_leased
    assert "--watchdog" in report
    assert ("nothing fails over" in report) is (nodes == 2)


def test_sbd_device_that_fences_nothing_is_dropped() -> None:
    found, report = convert(BARE, device("fence_sbd", devices="/dev/a"))

    assert (found.properties.tiebreaker, found.devices) == (None, ())
    assert started_without_quorum(found) == {"ip"}
    assert "SBD device `f`" in report
