"""Execute the how-to that makes Debian's nginx highly available."""

import pytest

from tests.lab.howto.debian_cluster import debian_cluster, form_cluster
from tests.lab.howto.page import follow, section, shell

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.usefixtures("systemd")]


def test_nginx_survives_a_crash_a_move_and_a_power_cut(tmp_path):
    with debian_cluster(tmp_path, ["nginx"]) as cluster:
        form_cluster(cluster)

        def check_runs_once():
            states = cluster.on_all("systemctl is-active nginx || true")
            pairs = zip(cluster.hosts, states, strict=True)
            active = tuple(name for name, state in pairs if state.strip() == "active")
            assert active == cluster.holders.now

        def measured(what):
            cluster.end_measurement(what)
            check_runs_once()

        def cut_power():
            host = cluster.holder()
            cluster.power_off(host)
            cluster.end_measurement("power cut")
            cluster.power_on(host)
            assert cluster.end_measurement("return of the node") == 0
            check_runs_once()
            shell(cluster.hosts[host.name], "! systemctl start nginx")

        hooks = {
            "serves": cluster.begin_measurement,
            "restarted": lambda: measured("nginx killed"),
            "moved": lambda: measured("move"),
            "power-cut": cut_power,
        }
        follow(section("make-a-systemd-service-ha.md"), cluster.hosts, hooks)
