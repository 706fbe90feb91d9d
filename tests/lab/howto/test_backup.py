"""Execute the backup how-to: restore a cluster onto three fresh hosts."""

import json
import shutil

import pytest

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import SECRETS, Cluster
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP, lab
from scripts.lab.waiting import wait_until
from tests.lab.howto.page import TIMEOUT, follow, section, shell

pytestmark = [pytest.mark.lab, pytest.mark.long]

SITE = f"""\
cluster: {{name: prod}}
resources:
  page:
    agent: clusterd:Process
    params:
      command: python3 -m http.server 8080 --directory /srv
      check: tcp:8080
clones:
  page-clone: {{resource: page}}
load-balancers:
  web:
    address: {VIP}
    listeners:
      http:
        port: 80
        members: [{{resource: page-clone, port: 8080}}]
"""
SETUP = """\
clusterctl config apply site.yaml --yes --wait
clusterctl constraint set ticket ticket=payroll page-clone --yes
clusterctl ticket grant payroll --yes
echo swordfish | clusterctl secret set ipmi
clusterctl user create alice --role operate >alice.access
clusterctl node attr set n2 rack b
clusterctl resource ban web n1 --yes
clusterctl wait
clusterctl lb drain web n3:8080 --yes --wait
"""


def _settings(host):
    """Return what an operator sees of the saved state."""

    def ask(words):
        return json.loads(shell(host, f"clusterctl {words} -o json"))

    return {
        "configuration": shell(host, "clusterctl config show"),
        "attributes": shell(host, "clusterctl node attr list n2"),
        "tickets": ask("ticket list"),
        "holds": ask("status")["holds"],
        "users": [(e["name"], e["role"]) for e in ask("user list")["items"]],
    }


def test_backup_is_restored_onto_three_fresh_hosts():
    with lab(nodes=3) as built:
        cluster, first = Cluster(built), built.nodes[0]
        new = [built.add_host(f"new{number}") for number in (1, 2, 3)]
        hosts = {each.name: each for each in (*built.nodes, *new)}
        for host in hosts.values():
            (host.disk / "srv/host").write_text(host.name)
        cluster.start_all()
        cluster.form(timing="default")
        (first.disk / "srv/site.yaml").write_text(SITE)
        shell(first, SETUP)
        before, log = _settings(first), shell(first, "clusterctl config log -o json")
        holders, since = AddressObserver(VIP), boot_now()
        for host in hosts.values():
            holders.watch(host.name, host.pid)

        def copy_backup():
            cluster.start_all(new)
            for name in ("prod.backup", "passphrase"):
                shutil.copy(first.disk / "srv" / name, new[0].disk / "srv")

        def power_off_old_hosts():
            assert shell(new[0], "clusterctl config log -o json") == log
            for host in new:
                assert shell(host, "ss -Hltnp sport = :80 or sport = :8080") == ""
            for host in built.nodes:
                holders.unwatch(host.name)
                host.power_off()

        def check_service():
            script = f"for _ in 1 2 3 4; do curl -sm1 {VIP}/host || :; echo; done"
            wait_until(
                "responses from the members that are not drained",
                lambda: set(shell(built.client, script).split()) == {"new1", "new2"},
                timeout=TIMEOUT,
            )
            assert holders.now in (("new2",), ("new3",))
            assert _settings(new[1]) == before
            for host in new:
                assert shell(host, f"cat {SECRETS}/ipmi") == "swordfish"

        def boot_old_host():
            first.power_on()
            holders.watch(first.name, first.pid)
            cluster.start(first)

        hooks = {
            "copy-backup": copy_backup,
            "power-off-old-hosts": power_off_old_hosts,
            "service-runs": check_service,
            "boot-old-host": boot_old_host,
        }
        try:
            follow(section("back-up-and-restore.md"), hosts, hooks)
        finally:
            holders.stop()
        assert holders.overlap_seconds(since) == 0
