"""`clusterd:Redis` under a writing client; `--redis DIR` selects the server."""

import copy
from dataclasses import replace

import pytest

from tests.lab.databases import faults
from tests.lab.databases.howto_kinds import REDIS
from tests.lab.databases.kinds import ALL
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.redis_lag import stalled_replicas
from tests.lab.databases.site import running_site
from tests.lab.howto.page import shell
from tests.redis_programs import redis_server

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.usefixtures("systemd")]


def kind(request, settings=""):
    configuration = copy.deepcopy(REDIS.configuration)
    configuration["resources"]["redis"]["params"]["binary"] = redis_server(request)
    setup = [*REDIS.setup, (ALL, f"echo '{settings}' >>/etc/redis/redis.conf")]
    return replace(REDIS, configuration=configuration, setup=setup)


@pytest.mark.light
def test_three_members_survive_a_power_cut_and_a_partition(request, tmp_path):
    with running_site(tmp_path, kind(request), Clusterd()) as site:
        program = shell(site.primary(), "readlink /proc/[0-9]*/exe || true")
        assert str(request.config.getoption("--redis")) in program

        for fault in (faults.power_cut, faults.isolation):
            former, replicated = site.primary(), site.await_copies()
            fault(site)
            site.await_whole()

            assert site.primary() is not former
            assert site.result().lost <= 5  # Those that were in transit.
            assert replicated < site.await_copies()


@pytest.mark.light
def test_planned_work_loses_no_write_without_persistence(request, tmp_path):
    settings = 'appendonly no\nsave ""'
    with running_site(tmp_path, kind(request, settings), Clusterd()) as site:
        with stalled_replicas(site) as primary:
            standby = f"clusterctl standby {primary.name} --override last-home"
            output = " ".join(shell(primary, f"! {standby} --yes --wait 2>&1").split())
            assert f"clusterctl online {primary.name}" in output
            assert "--override outdated" in output
            shell(primary, f"clusterctl online {primary.name}")
            assert site.result().lost == 0
        site.await_whole()

        name = site.kind.configuration["clones"]["db"]["resource"]
        shell(primary, "clusterctl resource stop db --wait")
        shell(primary, f"clusterctl resource rename {name} renamed --yes --wait")
        shell(primary, "clusterctl resource start db --wait")
        site.await_whole()
        shell(primary, "clusterctl move db --yes --wait")

        assert site.result().lost == 0
        site.await_copies()
