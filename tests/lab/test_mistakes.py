"""Resources with a wrong parameter or a missing program harm nothing else.

The hosts run the package with its default settings, and serve a load balancer. Clients
on the switch judge that service, and the rack counts resets and power cuts. No mistake
names an address outside the rack. With `-s`, the tests print what the clients saw.
"""

import contextlib
import sys
import time
from pathlib import Path

import pytest
import yaml

from scripts.lab.cluster import ROOT
from scripts.lab.rack import NETWORK
from scripts.lab.storm.commands import INPUT
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.packaged_pair import TIMEOUT, packaged_pair

pytestmark = [
    pytest.mark.lab,
    pytest.mark.light,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
    pytest.mark.skipif(
        not Path("/usr/lib/ocf/resource.d/heartbeat/iface-vlan").exists(),
        reason="needs the package resource-agents",
    ),
]

PROGRAM, FILE, NIC = "/opt/missing/bin/server", "/opt/missing/server.conf", "eht0"
DIRECTORY = "/opt/missing"
SHIPPED = {
    "Alert": {"command": PROGRAM},
    "ApiService": {"command": PROGRAM, "url": "http://127.0.0.1:8099/"},
    "Check": {"command": "true", "user": "nobdy"},
    "Container": {"image": "localhost/missing", "pull": "never"},
    "Dummy": {"state": f"{DIRECTORY}/state"},
    "Filesystem": {"device": "/dev/missing", "directory": "/srv/a", "fstype": "ext4"},
    "Galera": {"members": "n1 n2", "binary": PROGRAM},
    "HAProxy": {"config": FILE},
    "NovaRecovery": {
        "auth_url": "https://127.0.0.1:8099/v3",
        "username": "user",
        "password": "wrong",
        "ca_file": FILE,
    },
    "Ping": {"hosts": f"{NETWORK}.254"},
    "PostgreSQL": {
        "members": "n1 n2",
        "source": "n1",
        "password": "wrong",
        "bindir": DIRECTORY,
    },
    "Process": {"command": PROGRAM},
    "RabbitMQ": {"members": "n1 n2", "programs": DIRECTORY},
    "Redis": {"members": "n1 n2", "password": "wrong", "config": FILE},
    "Route": {"routes": f"198.51.100.0/24 dev {NIC}"},
    "Script": {"start_command": PROGRAM, "stop_command": PROGRAM},
    "Stateful": {"state": f"{DIRECTORY}/role"},
    "Tiebreaker": {"location": DIRECTORY},
    "VIP": {"ip": f"{NETWORK}.61/24", "nic": NIC},
}
THIRD_PARTY = {
    "iface-vlan": {"vlan_interface": NIC, "vlan_id": "10"},
    "iface-bridge": {"bridge_name": "br9", "bridge_slaves": NIC},
    "IPaddr2": {"ip": f"{NETWORK}.62", "nic": NIC, "cidr_netmask": "24"},
    "IPv6addr": {"ipv6addr": "2001:db8:9::62", "nic": NIC, "cidr_netmask": "64"},
    "Route": {"destination": "198.51.100.0/24", "device": NIC},
    "Filesystem": {"device": "/dev/absent", "directory": "/srv/b", "fstype": "ext4"},
    "anything": {"binfile": PROGRAM},
    "apache": {"configfile": FILE},
    "nginx": {"configfile": FILE},
    "mysql": {"config": FILE},
    "pgsql": {"pgdata": DIRECTORY},
    "redis": {"config": FILE},
    "postfix": {"binary": PROGRAM},
    "rsyncd": {"binpath": PROGRAM, "conffile": FILE},
    "rsyslog": {"configfile": FILE},
    "slapd": {"config": FILE},
    "Squid": {"squid_exe": PROGRAM, "squid_conf": FILE, "squid_port": "3128"},
    "tomcat": {"java_home": DIRECTORY, "catalina_home": DIRECTORY},
    "dhcpd": {"config": FILE},
    "symlink": {"link": f"{DIRECTORY}/link", "target": FILE},
}
UNIT = f"""\
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart={PROGRAM} start
ExecStop={PROGRAM} stop
ExecStopPost={PROGRAM} clean
"""
OWN_AGENT = f"""\
#!/bin/sh
case $1 in
start | stop) {PROGRAM} "$1" || exit 1 ;;
monitor) exit 7 ;;
meta-data) echo '<resource-agent name="Legacy"><parameters/><actions>
    <action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>' ;;
esac
"""
"""Its probe says "not running", and then both its start and its stop fail."""
MISTAKES = {
    **{f"clusterd:{name}": params for name, params in SHIPPED.items()},
    **{f"ocf:heartbeat:{name}": params for name, params in THIRD_PARTY.items()},
    "ocf:site:Legacy": {},
    "systemd:legacy": {},
    "systemd:missing": {},
}
CLONES = {
    "clusterd:Galera": {"promotable": True},
    "clusterd:PostgreSQL": {"promotable": True},
    "clusterd:RabbitMQ": {},
    "clusterd:Redis": {"promotable": True},
    "clusterd:Stateful": {"promotable": True},
}
REFUSED = {"clusterd:Tiebreaker", "systemd:missing"}
"""`config apply` finds these mistakes."""
FENCE_DEVICES = {
    "cluster": {"properties": {"fencing-action": "off"}},
    "resources": {
        "power": {
            "agent": "fence:fence_lab",
            "params": {
                "switch": "/lab/power",
                "feed": "mains",
                "pcmk_host_list": "n1 n2",
            },
        }
    },
}
APPLY = f"config apply {INPUT} --yes --no-wait"
RESET_MARGIN = 10.0
"""Seconds; a host resets itself less than this after a stop timeout in a gap."""
RECOVERY = 15.0
"""Seconds after a gap in which the service returns if it waits for no mistake."""


def resource_name(agent):
    return agent.removeprefix("ocf:").replace(":", "-").lower()


class Trial:
    """The steps of a trial. Each one checks the service, the resets and the fencing."""

    def __init__(self, cluster, stop_timeout):
        self._cluster = cluster
        self._stop_timeout = stop_timeout
        self._good_version = cluster.site.read("config-show")["version"]

    def _configuration_with(self, agents):
        document = yaml.safe_load(self._cluster.site.read("config-show")["text"])
        # Some agents advise minutes, and each gap would have to outlast that.
        operations = {"stop": {"timeout": f"{self._stop_timeout}s"}}
        document.setdefault("resources", {}).update(
            {
                resource_name(agent): {
                    "agent": agent,
                    "params": MISTAKES[agent],
                    "operations": operations,
                }
                for agent in agents
            }
        )
        for agent in CLONES.keys() & set(agents):
            name = resource_name(agent)
            clone = {"resource": name, **CLONES[agent]}
            document.setdefault("clones", {})[f"{name}-clone"] = clone
        return yaml.safe_dump(document)

    def check_refusal(self, agent):
        text = self._configuration_with([agent])
        output = self._cluster.site.ctl(APPLY, text, may_fail=True)
        assert "nothing was changed" in output

    def apply(self, agents):
        """Add these mistakes, and wait until `status` has reported each of them."""
        names = set(map(resource_name, agents))

        def unreported():
            problems = self._status().get("problems", ())
            return names - {each["what"].removesuffix("-clone") for each in problems}

        with self._harmless("apply"):
            self._cluster.site.ctl(APPLY, self._configuration_with(agents))
            wait_until(
                "a problem for each mistake",
                lambda: not unreported(),
                timeout=TIMEOUT,
                interval=1.0,
                describe=unreported,
            )
            # A stop that first fails in a gap rightly resets its host. Failed starts
            # are repeated, so there is no stable state to wait for.
            time.sleep(self._stop_timeout / 2)
            self._cluster.wait(
                "the failed stop",
                lambda: "site-legacy is blocked" in str(self._status()),
            )

    def gap(self):
        """Drop all frames, also those to the fence device, until a reset is overdue."""
        cluster = self._cluster
        cluster.can_fence = False
        for node in cluster.nodes:
            node.cut_off()
        self._outlast_reset()
        for node in cluster.nodes:
            node.reconnect()
        began = time.monotonic()
        cluster.await_service()
        recovery = time.monotonic() - began
        sys.stdout.write(f"\ngap: served {recovery:.1f} s after its end\n")
        assert recovery < RECOVERY
        cluster.wait("all nodes", lambda: all(map(self._sees_all, cluster.nodes)))
        cluster.can_fence = True
        if any(each["name"] == "power" for each in self._status()["resources"]):
            # The gap may have failed the monitor of the fence device.
            cluster.site.ctl("cleanup power --yes --no-wait")

    def roll_back(self):
        with self._harmless("rollback"):
            self._cluster.site.ctl(f"config rollback {self._good_version} --yes")
            self._cluster.restore()
        status = self._status()
        assert status["health"] == "OK", status["problems"]

    def stop_service(self):
        """Stop clusterd on the node that serves the clients."""
        holder, _ = self._cluster.restore()
        with self._harmless("systemctl stop"):
            holder.run("systemctl", "stop", "clusterd")
            self._outlast_reset()

    def _status(self):
        return self._cluster.status(self._cluster.nodes[0])

    def _outlast_reset(self):
        time.sleep(self._stop_timeout + RESET_MARGIN)
        self._check_hosts()

    def _sees_all(self, node):
        states = [each["state"] for each in self._cluster.status(node).get("nodes", ())]
        return set(states) == {"online"}

    def _check_hosts(self):
        cluster = self._cluster
        assert {e.name: e.resets for e in cluster.nodes if e.resets} == {}
        assert cluster.site.fenced == []
        assert cluster.site.observer.duplicates() == []

    @contextlib.contextmanager
    def _harmless(self, what):
        self._check_hosts()
        with self._cluster.lossless(what):
            yield
        self._check_hosts()


@contextlib.contextmanager
def trial(directory, package, *, nodes, stop_timeout):
    def configure(rack):
        files = {
            "etc/systemd/system/legacy.service": UNIT,
            "usr/lib/ocf/resource.d/site/Legacy": OWN_AGENT,
        }
        for name, text in files.items():
            file = rack.shared / "image" / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            file.chmod(0o755 if text.startswith("#!") else 0o644)
        return FENCE_DEVICES if nodes == 2 else {}

    with packaged_pair(directory, package, configure, nodes=nodes) as cluster:
        cluster.restore()
        yield Trial(cluster, stop_timeout)


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


def test_mistyped_resources_reset_no_host_and_can_be_rolled_back(package, tmp_path):
    with trial(tmp_path, package, nodes=3, stop_timeout=3) as steps:
        steps.apply(["ocf:heartbeat:iface-vlan", "ocf:site:Legacy"])
        steps.gap()
        steps.roll_back()
        steps.stop_service()


@pytest.mark.long
@pytest.mark.parametrize("nodes", [3, 2], ids=["three-nodes", "pair-with-fencing"])
def test_mistake_with_each_agent_harms_nothing_else(package, tmp_path, nodes):
    agents = {each.name for each in (ROOT / "resource_agents").glob("[A-Z]*")}
    assert set(SHIPPED) == agents - {"README.md"}

    with trial(tmp_path, package, nodes=nodes, stop_timeout=20) as steps:
        for agent in sorted(REFUSED):
            steps.check_refusal(agent)
        steps.apply([each for each in MISTAKES if each not in REFUSED])
        steps.gap()
        steps.roll_back()
        steps.gap()
        steps.stop_service()
