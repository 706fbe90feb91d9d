"""After a network gap, the hosts are as after a move, with the package's defaults.

Twelve groups run at once. Where a member has a stop command, that fails unless the
member before it still works. The hosts are inspected without clusterd.
"""

import json
import time
from dataclasses import dataclass

import pytest

from scripts.lab.forming import form_on_rack
from scripts.lab.rack import NETWORK
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.debian_cluster import debian_hosts, use_package
from tests.lab.howto.page import shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

GROUPS = [
    ("unit", "oneshot"),
    ("address", "route", "unit"),
    ("address", "oneshot"),
    ("process", "script"),
    ("address", "process", "agent"),
    ("mount", "unit", "script"),
    ("agent", "unit", "oneshot"),
    ("ipaddr2", "route", "script"),
    ("process", "mount", "agent"),
    ("script", "address", "agent"),
    ("oneshot", "process"),
    ("route", "oneshot", "unit"),
]
HOOK, AGENT = "/usr/local/bin/hook", "/usr/lib/ocf/resource.d/site/Hook"
FILES = {
    HOOK: """\
#!/bin/sh
# usage: hook start|stop NAME
[ "$1" = stop ] || exec touch "/run/up-$2"
[ -e "/run/up-$2" ] || exit 0
sh "/etc/needs/$2" >/dev/null || { echo "$2 on $(hostname)" >>/lab/missed; exit 1; }
rm "/run/up-$2"
""",
    AGENT: f"""\
#!/bin/sh
case $1 in
start | stop) exec {HOOK} "$1" "$OCF_RESOURCE_INSTANCE" ;;
monitor) [ -e "/run/up-$OCF_RESOURCE_INSTANCE" ] || exit 7 ;;
meta-data) echo '<resource-agent name="Hook"><parameters/><actions>
    <action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>' ;;
esac
""",
}


@dataclass(frozen=True)
class Member:
    kind: str
    number: int
    before: "Member | None"

    @property
    def name(self):
        return f"{self.kind}{self.number}"

    @property
    def ip(self):
        return f"{NETWORK}.{20 + self.number}"

    @property
    def command(self):
        return f"sleep {1_000_000 + self.number}"

    @property
    def resource(self):
        hook = {f"{e}_command": f"{HOOK} {e} {self.name}" for e in ("start", "stop")}
        route = {"destination": f"198.51.100.{self.number}/32", "device": "eth0"}
        if self.before and self.before.kind in ("address", "ipaddr2"):
            route["source"] = self.before.ip
        mount = {"device": "none", "fstype": "tmpfs", "create_directory": True}
        agent, params = {
            "address": ("clusterd:VIP", {"ip": f"{self.ip}/24"}),
            "ipaddr2": ("ocf:heartbeat:IPaddr2", {"ip": self.ip, "cidr_netmask": "24"}),
            "route": ("ocf:heartbeat:Route", route),
            "mount": (
                "clusterd:Filesystem",
                {**mount, "directory": f"/mnt/{self.name}"},
            ),
            "process": ("clusterd:Process", {"command": self.command}),
            "script": ("clusterd:Script", hook),
            "agent": ("ocf:site:Hook", {}),
        }.get(self.kind, (f"systemd:{self.name}", {}))
        return {"agent": agent, "params": params}

    @property
    def is_present(self):
        """A shell command that succeeds if the host has any trace of it."""
        return {
            "address": f"ip -o address | grep -qF ' {self.ip}/'",
            "ipaddr2": f"ip -o address | grep -qF ' {self.ip}/'",
            "route": f"ip route show 198.51.100.{self.number}/32 | grep -q .",
            "mount": f"mountpoint -q /mnt/{self.name}",
            "process": f"pgrep -fx '.*{self.command}' >/dev/null",
            "unit": f"pgrep -fx '.*{self.command}' >/dev/null",
        }.get(self.kind, f"test -e /run/up-{self.name}")

    @property
    def files(self):
        needs = self.before.is_present if self.before else "true"
        if self.before and self.before.kind in ("address", "ipaddr2"):
            needs += f" && ping -c1 -W1 {self.before.ip}"
        found = {f"/etc/needs/{self.name}": needs}
        unit = f"/etc/systemd/system/{self.name}.service"
        if self.kind == "unit":
            found[unit] = f"[Service]\nExecStart={self.command}\n"
        elif self.kind == "oneshot":
            found[unit] = (
                "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
                f"ExecStart={HOOK} start {self.name}\n"
                f"ExecStop={HOOK} stop {self.name}\n"
            )
        return found


def numbered():
    groups, number = [], 0
    for kinds in GROUPS:
        members = []
        for kind in kinds:
            number += 1
            members.append(Member(kind, number, members[-1] if members else None))
        groups.append(members)
    return groups


MEMBERS = numbered()
EVERY = [each for group in MEMBERS for each in group]


@pytest.fixture(scope="module")
def rack(tmp_path_factory):
    directory = tmp_path_factory.mktemp("groups")
    package = clusterd_package(tmp_path_factory.mktemp("package"))

    def prepare(rack):
        use_package(rack, package)
        look = "".join(f"! {{ {e.is_present}; }} || echo {e.name}\n" for e in EVERY)
        (rack.shared / "look").write_text(look)
        files = {name: text for each in EVERY for name, text in each.files.items()}
        for name, text in {**FILES, **files}.items():
            file = rack.shared / "image" / name.lstrip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            file.chmod(0o755 if name in FILES else 0o644)

    with debian_hosts(directory, prepare=prepare) as booted:
        rack = booted.rack
        form_on_rack(rack.hosts)
        site = {
            "resources": {each.name: each.resource for each in EVERY},
            "groups": {
                f"group{number}": {"members": [each.name for each in group]}
                for number, group in enumerate(MEMBERS)
            },
        }
        (rack.shared / "site.yaml").write_text(json.dumps(site))
        shell(rack.hosts[0], "clusterctl config apply /lab/site.yaml --yes --wait")
        yield rack


def is_complete(rack):
    """Tell whether each group is on one host, and has left nothing on the others."""
    present = [set(shell(host, "sh /lab/look").split()) for host in rack.hosts]
    names = ({each.name for each in group} for group in MEMBERS)
    return all([own & e for e in present if own & e] == [own] for own in names)


def problems(host):
    status = json.loads(shell(host, "clusterctl status -o json || true"))
    return [e["text"] for e in status["problems"] if e["kind"] != "no-failover"]


@pytest.mark.parametrize("seconds", [5.0, pytest.param(40.0, marks=pytest.mark.long)])
def test_groups_run_again_after_a_gap_and_leave_nothing_behind(rack, seconds):
    assert is_complete(rack)

    rack.switch.start_gap(rack.hosts, seconds)
    time.sleep(seconds)

    assert not is_complete(rack)
    wait_until("the groups", lambda: is_complete(rack), timeout=120.0, interval=1.0)
    shell(rack.hosts[0], "clusterctl wait")
    assert not (rack.shared / "missed").exists()
    assert [each.resets for each in rack.hosts] == [[], [], []]
    assert problems(rack.hosts[0]) == []
