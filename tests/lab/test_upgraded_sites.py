"""Upgrade a database cluster and pairs from the latest release, under traffic.

The upgrade must disturb nothing, and the new release's failover must work afterwards.
"""

import time
from dataclasses import replace

import pytest
import yaml

from scripts.lab.cluster import ROOT
from tests.compat.release import LATEST, released_package, released_tree
from tests.lab import test_packaged_pairs as pairs
from tests.lab.databases import faults
from tests.lab.databases.kinds import EXAMPLE, KINDS
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import running_site
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.debian_cluster import upgrade
from tests.lab.howto.page import shell
from tests.lab.packaged_pair import packaged_pair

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


@pytest.mark.databases
def test_postgresql_keeps_its_sessions_and_then_rejoins_a_primary(package, tmp_path):
    example = released_tree(LATEST) / EXAMPLE.relative_to(ROOT)
    kind = replace(KINDS["pgsqlms"], configuration=yaml.safe_load(example.read_text()))
    with running_site(tmp_path, kind, Clusterd(), released_package(LATEST)) as site:
        primary = site.primary()

        def processes():
            senders = "SELECT pid FROM pg_stat_replication ORDER BY pid"
            return site.hosts.on_all("pgrep -ox postgres"), faults.sql(primary, senders)

        before = processes()

        upgrade(site.hosts.rack, package)
        shell(primary, FINALIZE)

        site.await_whole()
        print(f"upgrade: {(result := site.result())}")  # noqa: T201
        assert (site.primary(), processes(), result.lost) == (primary, before, 0)

        # The example's `bindir` restarts the servers.
        shell(primary, f"clusterctl config apply {EXAMPLE} --yes --wait")
        site.await_whole()
        faults.power_cut(site)

        site.await_whole()
        print(f"power cut: {(result := site.result())}")  # noqa: T201
        assert (site.primary() is primary, result.lost) == (False, 0)
        site.await_copies()


@pytest.mark.parametrize(
    "kind", [pairs.TestBare, pairs.TestFenceDevice, pairs.TestWitness]
)
def test_pair_loses_no_request_and_then_outlasts_a_node(kind, package, tmp_path):
    with packaged_pair(
        tmp_path, released_package(LATEST), kind.configure, has_witness=kind.has_witness
    ) as pair:
        holder, idle = pair.restore()
        proxy = shell(holder, "pgrep -ox haproxy")

        with pair.lossless("upgrade"):
            upgrade(pair.rack, package)
            shell(holder, FINALIZE)
            assert pair.restore() == (holder, idle)
        with pair.lossless("power cut of the idle node", may_fence=[idle.name]):
            idle.power_off()
            time.sleep(pairs.PAST_THE_LEASE)
            assert pair.restore() == (holder, idle)

        assert shell(holder, "pgrep -ox haproxy") == proxy
        if issubclass(kind, pairs.PairWithFailover):
            with pair.measured("power cut of the holder"):
                holder.power_off()
            assert pair.holders() == [idle]
        assert pair.site.observer.duplicates() == []
