"""Execute the how-to that takes a VIP over from Pacemaker and from keepalived."""

import contextlib
import shlex
import sys

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.traffic import outage
from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import (
    COROSYNC_UP,
    corosync_setup,
    debian_cluster,
    form_cluster,
)
from tests.lab.howto.page import TIMEOUT, follow, section, shell

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.usefixtures("systemd")]

KEEPALIVED = """\
vrrp_script web {{
    script "/bin/bash -c '</dev/tcp/127.0.0.1/80'"
    interval 2
    timeout 20
}}
vrrp_instance web {{
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {address}/24
    }}
    track_script {{
        web
    }}
    notify_master "/bin/touch /run/master"
    notify_backup "/bin/touch /run/backup"
}}
"""
RESOURCE = f"""\
<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
  <instance_attributes id="vip-params">
    <nvpair id="vip-ip" name="ip" value="{VIP}"/>
    <nvpair id="vip-netmask" name="cidr_netmask" value="24"/>
  </instance_attributes>
  <operations><op id="vip-monitor" name="monitor" interval="10s"/></operations>
</primitive>
"""
SERVICE = f"""\
[Service]
ExecStart={sys.executable} {ROOT}/examples/api/server.py --port 80
[Install]
WantedBy=multi-user.target
"""


def _write(path, text):
    return f"printf %s {shlex.quote(text)} >{path}\n"


@contextlib.contextmanager
def _web_servers(directory, packages, count=3):
    with debian_cluster(directory, packages, count) as cluster:
        unit = _write("/etc/systemd/system/web.service", SERVICE)
        cluster.on_all(f"{unit}systemctl enable --now web")
        cluster.on_all(
            f"DEBIAN_FRONTEND=noninteractive apt-get install -y {' '.join(packages)}"
        )
        yield cluster


def _follow(cluster, title):
    """Follow the section; return the seconds in which no host had the address."""
    cluster.begin_measurement()
    form_cluster(cluster)
    cluster.begin_measurement()
    hosts = {"n3": cluster.hosts["n2"], **cluster.hosts}  # A pair has one backup.
    follow(section("take-over-a-vip.md", title), hosts, {})
    return cluster.end_measurement(title)


def _take_over(cluster, title, old_units):
    """Follow the section, then check that only clusterd moves the address."""
    vacant = _follow(cluster, title)
    shell(cluster.hosts["n1"], "clusterctl status --check")
    host = cluster.holder()
    host.cut_off()  # Unlike a power cut, this needs the address to be under the lease.
    cluster.end_measurement("holder cut off")
    cluster.power_off(host)
    cluster.power_on(host)
    if old_units == "keepalived":  # It preempts by default, and so does its import.
        wait_until(
            "failback", lambda: cluster.holders.now == (host.name,), timeout=TIMEOUT
        )
        assert cluster.end_measurement("return of the node") < 1, "one planned move"
    else:
        assert cluster.end_measurement("return of the node") == 0
    cluster.on_all(f"! systemctl is-active {old_units}")
    return vacant


def _start_keepalived(cluster):
    for host, priority in zip(cluster.hosts.values(), (150, 100, 50), strict=False):
        text = KEEPALIVED.format(priority=priority, address=VIP)
        script = _write("/etc/keepalived/keepalived.conf", text)
        shell(host, f"{script}systemctl enable --now keepalived")
    wait_until("n1 is master", lambda: cluster.holders.now == ("n1",), timeout=TIMEOUT)


def test_address_of_pacemaker_is_taken_over_in_place(tmp_path):
    packages = ["pacemaker", "pacemaker-cli-utils", "resource-agents"]
    with _web_servers(tmp_path, packages) as cluster:
        cluster.on_all(corosync_setup(cluster))
        shell(
            cluster.hosts["n1"],
            f"{COROSYNC_UP}\n"
            "crm_attribute --name stonith-enabled --update false\n"
            f"cibadmin --create --scope resources --xml-text {shlex.quote(RESOURCE)}",
        )

        assert _take_over(cluster, "From Pacemaker", "pacemaker corosync") == 0


def test_address_of_keepalived_is_taken_over_in_place(tmp_path):
    with _web_servers(tmp_path, ["keepalived"]) as cluster:
        _start_keepalived(cluster)

        assert _take_over(cluster, "From keepalived", "keepalived") == 0


def test_address_of_a_bare_pair_is_taken_over_without_a_lost_request(tmp_path):
    with _web_servers(tmp_path, ["keepalived"], count=2) as cluster:
        _start_keepalived(cluster)
        cluster.begin_measurement()
        cluster.on_all("rm -f /run/master /run/backup")
        since = boot_now()

        assert _follow(cluster, "From keepalived") == 0

        assert outage(cluster.traffic.since(since)).failed == 0
        assert cluster.on_all("ls /run | grep -xE 'master|backup'") == [
            "master\n",
            "backup\n",
        ]
        cluster.power_off(cluster.hosts["n1"])
        cluster.end_measurement("power cut of the holder")
        assert cluster.holders.now == ("n2",)


def test_keepalived_gets_its_address_back(tmp_path):
    with _web_servers(tmp_path, ["keepalived"], count=2) as cluster:
        _start_keepalived(cluster)
        _follow(cluster, "From keepalived")
        hosts = {"n3": cluster.hosts["n2"], **cluster.hosts}

        follow(section("take-over-a-vip.md", "Back to keepalived"), hosts, {})

        cluster.end_measurement("back to keepalived")
        assert cluster.holders.now == ("n1",)
        cluster.on_all(
            "systemctl is-active keepalived && ! systemctl is-active clusterd"
        )


def test_address_of_keepalived_is_taken_over_after_a_clean_stop(tmp_path):
    with _web_servers(tmp_path, ["keepalived"]) as cluster:
        _start_keepalived(cluster)

        title = "From keepalived, with a clean stop"
        assert _take_over(cluster, title, "keepalived") > 0
