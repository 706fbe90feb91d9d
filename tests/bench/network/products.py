"""Set up and query each product, with its default timing and without fencing."""

import re
import secrets
import shlex

from clusterd.api.client import ApiError, LocalClient
from scripts.lab.cluster import API_SOCKET
from scripts.lab.topology import VIP
from tests.bench.keepalived import PRIORITIES
from tests.lab.databases import managers
from tests.lab.howto.debian_cluster import COROSYNC_UP, corosync_setup
from tests.lab.howto.page import shell

UNIT = "web"
"""The systemd unit of the HTTP server."""
CHANGE_TIMEOUT = 10
_INSTALL = (
    "systemctl disable --now clusterd clusterd-drain\n"
    "DEBIAN_FRONTEND=noninteractive apt-get install -y {}\n"
)
_ADDRESS = f"""\
<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
  <instance_attributes id="vip-params">
    <nvpair id="vip-ip" name="ip" value="{VIP}"/>
    <nvpair id="vip-netmask" name="cidr_netmask" value="24"/>
  </instance_attributes>
  <operations><op id="vip-monitor" name="monitor" interval="10s"/></operations>
</primitive>
"""
_PROCESS = f"""\
<primitive id="app" class="systemd" type="{UNIT}">
  <operations><op id="app-monitor" name="monitor" interval="10s"/></operations>
</primitive>
"""
_COLOCATION = '<rsc_colocation id="with" rsc="app" with-rsc="vip" score="INFINITY"/>'
_KEEPALIVED = """\
vrrp_instance web {{
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority {priority}
    virtual_ipaddress {{
        {address}/24
    }}
}}
"""


class Clusterd:
    """The installed clusterd under its packaged units, with the profile `default`."""

    packages = ()
    database_manager = managers.Clusterd

    def start(self, hosts, *, manages_process):
        address = {"agent": "clusterd:VIP", "params": {"ip": VIP, "prefix": 24}}
        configuration = {"resources": {"vip": address}}
        if manages_process:
            configuration["resources"]["app"] = {"agent": f"systemd:{UNIT}"}
            colocation = {"resource": "app", "with": "vip"}
            configuration["constraints"] = {"colocation": [colocation]}
        else:
            hosts.on_all(f"systemctl enable --now {UNIT}")
        managers.Clusterd().start(hosts, configuration)

    def coordinator(self, host):
        return self._request(host, "status")["coordinator"]

    def is_settled(self, host):
        """Tell whether all nodes are members, and nothing remains to be done."""
        try:
            status = self._request(host, "status")
        except ApiError:
            return False
        states = {each["state"] for each in status["nodes"]}
        return states == {"online"} and status["activity"] == "stable"

    def move(self, host, resource):
        shell(host, f"clusterctl move {resource} {host.name} --yes --wait")

    def has_lost_node(self, hosts, since_wall):
        wanted = {"since_wall": since_wall, "limit": 500}
        answers = (self._request(each, "history", wanted) for each in hosts)
        return any(e["kind"] == "node-lost" for a in answers for e in a["entries"])

    def change(self, host, size):
        """Replicate `size` bytes to all nodes; tell whether the command succeeded."""
        host.path("/srv/change").write_text(secrets.token_urlsafe(size)[:size])
        return _succeeds(host, "clusterctl file install change /etc/change --yes")

    def _request(self, host, method, args=None):
        return LocalClient(str(host.path(f"/{API_SOCKET}"))).request(method, args)


class Pacemaker:
    """Debian's Pacemaker and Corosync. Resources are sticky, as in clusterd."""

    packages = (*managers.Pacemaker.packages, "resource-agents")
    database_manager = managers.Pacemaker

    def start(self, hosts, *, manages_process):
        hosts.on_all(_INSTALL.format(" ".join(self.packages)) + corosync_setup(hosts))
        if not manages_process:
            hosts.on_all(f"systemctl enable --now {UNIT}")
        cib = (
            f"<configuration><resources>{_ADDRESS}{_PROCESS * manages_process}"
            f"</resources><constraints>{_COLOCATION * manages_process}</constraints>"
            "</configuration>"
        )
        shell(
            hosts.hosts["n1"],
            f"{COROSYNC_UP}\ncrm_attribute --name stonith-enabled --update false\n"
            "crm_attribute -t rsc_defaults --name resource-stickiness --update 100\n"
            f"cibadmin --modify --allow-create --xml-text {shlex.quote(cib)}",
        )

    def coordinator(self, host):
        return re.search(r"Current DC: (\w+)", shell(host, "crm_mon -1"))[1]

    def is_settled(self, host):
        is_whole = "Online: [ n1 n2 n3 ]" in shell(host, "crm_mon -1 || true")
        return is_whole and _succeeds(host, "crm_resource --wait")

    def move(self, host, resource):
        which = f"--resource {resource} {'--promoted' * (resource == 'db')}"
        shell(
            host,
            f"crm_resource --move {which} --node {host.name}; crm_resource --wait\n"
            f"crm_resource --clear --resource {resource}",
        )

    def has_lost_node(self, hosts, since_wall):
        return _has_logged(hosts, "pacemaker", since_wall, "state is now lost")

    def change(self, host, size):
        value = "x" + secrets.token_urlsafe(size)[: size - 1]
        return _succeeds(host, f"crm_attribute --name change --update {value}")


class Keepalived:
    """Debian's keepalived. It manages no process, so the server runs on all hosts."""

    packages = ("keepalived",)
    database_manager = None

    def start(self, hosts, *, manages_process):
        hosts.on_all(_INSTALL.format(" ".join(self.packages)))
        for host, priority in zip(hosts.rack.hosts, PRIORITIES, strict=True):
            text = _KEEPALIVED.format(priority=priority, address=VIP)
            host.path("/etc/keepalived/keepalived.conf").write_text(text)
            host.run("systemctl", "enable", "--now", UNIT, "keepalived")

    def coordinator(self, host):
        return None

    def is_settled(self, host):
        """Tell whether the host with the highest priority has the address back."""
        return host.name == "n1"

    def has_lost_node(self, hosts, since_wall):
        """Tell whether a backup has given up on the master; VRRP has no membership."""
        return _has_logged(hosts, "keepalived", since_wall, "Entering MASTER STATE")

    def change(self, host, size):
        """Do nothing: keepalived replicates no configuration."""
        return True


def _succeeds(host, command):
    script = f"timeout {CHANGE_TIMEOUT} {command} >&2 && echo yes || true"
    return shell(host, script) == "yes\n"


def _has_logged(hosts, unit, since_wall, text):
    command = ("journalctl", f"--unit={unit}", f"--since=@{since_wall:.3f}", "-ocat")
    return any(text in each.run(*command) for each in hosts)


PRODUCTS = {"clusterd": Clusterd, "pacemaker": Pacemaker, "keepalived": Keepalived}
