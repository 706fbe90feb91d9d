"""Execute the how-to that makes Debian's nginx highly available."""

import pytest

from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import debian_cluster, form_cluster
from tests.lab.howto.page import TIMEOUT, follow, section, shell

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.usefixtures("systemd")]

REQUEST = "curl -sm 2 --noproxy '*' http://127.0.0.1/"


def test_nginx_survives_a_crash_a_hang_a_move_and_a_power_cut(tmp_path):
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

        def recovered():
            cluster.end_measurement("nginx suspended")
            check_runs_once()
            n1 = cluster.hosts["n1"]
            assert "T" not in shell(n1, "ps -C nginx -o state=")
            assert "suspended by a signal" in shell(n1, "clusterctl history")

        def check_lost_quorum_ends_it():
            host = cluster.holder()
            assert "release class stop" not in shell(host, "clusterctl status -o wide")
            shell(host, REQUEST)
            host.cut_off()
            wait_until(
                "another holder",
                lambda: cluster.holders.now not in ((), (host.name,)),
                timeout=TIMEOUT,
            )
            shell(host, f"! {REQUEST}")
            host.reconnect()
            shell(cluster.holder(), f"clusterctl wait {host.name} --for online")
            shell(cluster.holder(), "clusterctl wait")
            measured("cut off")

        def cut_power():
            check_lost_quorum_ends_it()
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
            "recovered": recovered,
            "moved": lambda: measured("move"),
            "power-cut": cut_power,
        }
        follow(section("make-a-systemd-service-ha.md"), cluster.hosts, hooks)
