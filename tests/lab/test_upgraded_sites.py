"""Upgrade a database cluster and pairs from the latest release, under traffic.

Neither the upgrade nor going back may disturb anything, and the new release's failover
must work afterwards.
"""

import time

import pytest

from clusterd import __version__
from tests.compat.release import LATEST, released_package
from tests.lab.databases import faults
from tests.lab.databases.kinds import KINDS
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import running_site
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.debian_cluster import running_versions, upgrade
from tests.lab.howto.page import shell
from tests.lab.packaged_pair import (
    PAST_THE_LEASE,
    packaged_pair,
    with_defaults,
    with_fence_devices,
    without_fencing,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

FINALIZE = (
    "clusterctl cluster upgrade finalize --yes --wait; clusterctl cluster upgrade"
)


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


def upgrade_after_going_back(rack, package):
    """Upgrade all hosts, take them back to the release, upgrade again and finalize."""
    for version, file in (
        (__version__, package),
        (LATEST.version, released_package(LATEST)),
        (__version__, package),
    ):
        upgrade(rack, file)
        assert running_versions(rack.hosts[0]) == {version}
    shell(rack.hosts[0], FINALIZE)


def upgrade_database(site, package):
    """Check that the upgrade keeps the servers and their replication sessions."""
    primary = site.primary()

    def processes():
        senders = "SELECT pid FROM pg_stat_replication ORDER BY pid"
        return site.hosts.on_all("pgrep -ox postgres"), faults.sql(primary, senders)

    before = processes()

    upgrade_after_going_back(site.hosts.rack, package)

    site.await_whole()
    print(f"upgrade: {(result := site.result())}")  # noqa: T201
    assert (site.primary(), processes(), result.lost) == (primary, before, 0)


def replace_primary(site):
    primary = site.primary()

    faults.power_cut(site)

    site.await_whole()
    print(f"power cut: {(result := site.result())}")  # noqa: T201
    assert (site.primary() is primary, result.lost) == (False, 0)
    site.await_copies()


@pytest.mark.databases
def test_postgresql_keeps_its_sessions_and_then_rejoins_a_primary(package, tmp_path):
    kind = KINDS["postgresql"]
    with running_site(tmp_path, kind, Clusterd(), released_package(LATEST)) as site:
        upgrade_database(site, package)
        replace_primary(site)


@pytest.mark.parametrize(
    ("configure", "has_witness", "fails_over"),
    [
        pytest.param(without_fencing, False, False, id="TestBare"),
        pytest.param(with_fence_devices, False, True, id="TestFenceDevice"),
        pytest.param(with_defaults, True, True, id="TestWitness"),
    ],
)
def test_pair_loses_no_request_and_then_outlasts_a_node(
    configure, has_witness, fails_over, package, tmp_path
):
    with packaged_pair(
        tmp_path, released_package(LATEST), configure, has_witness=has_witness
    ) as pair:
        holder, idle = pair.restore()
        proxy = shell(holder, "pgrep -ox haproxy")

        with pair.lossless("upgrade and going back"):
            upgrade_after_going_back(pair.rack, package)
            assert pair.restore() == (holder, idle)
        with pair.lossless("power cut of the idle node", may_fence=[idle.name]):
            idle.power_off()
            time.sleep(PAST_THE_LEASE)
            assert pair.restore() == (holder, idle)

        assert shell(holder, "pgrep -ox haproxy") == proxy
        if fails_over:
            with pair.measured("power cut of the holder"):
                holder.power_off()
            assert pair.holders() == [idle]
        assert pair.site.observer.duplicates() == []
