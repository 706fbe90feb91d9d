"""Resets keep their reason on a full disk, and a loop of them ends by itself."""

import json
import time

import pytest

from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.page import shell
from tests.lab.self_reset_site import AGENT, OWN_AGENT, packaged_site

pytestmark = [
    pytest.mark.lab,
    pytest.mark.light,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

DATA = "/var/lib/clusterd"
WRONG_FIREWALL = f"""\
#!/bin/sh
{AGENT} start
touch /run/stop-fails
nft add table inet wrong
nft add chain inet wrong entry '{{ type filter hook input priority 0; }}'
nft add rule inet wrong entry iif != lo drop
"""
QUIET_SECONDS = 45.0
"""Longer than a start, a lost lease, a reset and a failover."""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    package = clusterd_package(tmp_path_factory.mktemp("package"))
    with packaged_site(tmp_path_factory.mktemp("three"), package, 3) as made:
        yield made


def problems(host):
    status = json.loads(shell(host, "clusterctl status -o json || true") or "{}")
    return {each["kind"]: each for each in status.get("problems", ())}


@pytest.mark.long
def test_reason_and_error_survive_a_full_disk(site):
    holder, device = site.holder, site.rack.add_loop_device()
    shell(holder, f"systemctl stop clusterd; rm -r {DATA}/reserve; mv {DATA} /srv/data")
    shell(holder, f"mkdir {DATA}; systemctl disable clusterd; sync -f /srv")
    holder.power_off()
    holder.power_on()
    holder.reconnect()
    holder.await_boot()
    drop_in = "/etc/systemd/system/clusterd.service.d"  # A container ignores fstab.
    mount = (
        f'[Service]\nExecStartPre=sh -c "mountpoint {DATA} || mount {device} {DATA}"'
    )
    shell(holder, f"mkdir -p {drop_in}; echo '{mount}' >{drop_in}/disk.conf")
    shell(holder, f"mount {device} {DATA}; cp -a /srv/data/. {DATA}")
    shell(holder, "systemctl daemon-reload; systemctl enable --now clusterd")
    site.await_holder()
    site.deploy(OWN_AGENT)
    shell(holder, f"touch /run/stop-fails; ! cat /dev/zero >{DATA}/filler")

    holder.cut_off()
    site.wait("the reset", lambda: holder.resets)
    holder.await_boot()
    site.wait("the mount", holder.path(f"{DATA}/filler").exists)
    shell(holder, f"rm {DATA}/filler")
    holder.reconnect()

    site.wait("the report", lambda: "caused-reset" in problems(site.first))
    assert "exit code 1" in problems(site.first)["caused-reset"]["cause"]
    assert "syncing the disks" in shell(holder, "journalctl -b -1")


def test_resource_that_cuts_off_each_of_its_nodes_stays_stopped(site):
    hosts, script = site.rack.hosts, site.rack.shared / "wrong-firewall"
    site.deploy(OWN_AGENT)
    script.write_text(WRONG_FIREWALL)
    script.chmod(0o755)
    commands = {"start_command": "/lab/wrong-firewall", "stop_command": f"{AGENT} stop"}
    resource = {"agent": "clusterd:Script", "params": commands}
    text = {
        "resources": {"wall": {**resource, "operations": {"stop": {"timeout": "6s"}}}}
    }
    (site.rack.shared / "wall.yaml").write_text(json.dumps(text))

    shell(site.first, "clusterctl config apply /lab/wall.yaml --yes --no-wait")

    def resets():
        return sum(len(each.resets) for each in hosts)

    site.wait("two resets", lambda: resets() >= 2)
    time.sleep(QUIET_SECONDS)
    count = resets()
    time.sleep(QUIET_SECONDS)
    assert resets() == count <= 3
    assert problems(site.first)["caused-reset"]["severity"] == "error"
    assert not any(each.path("/run/announced").exists() for each in hosts)
