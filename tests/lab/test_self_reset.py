"""A host that cannot stop a resource resets itself, with the package's defaults.

The resource is a flag in /run, which only its stop or a boot removes. A service that
clusterd does not know logs the host's name for as long as the flag exists.
"""

import contextlib
import itertools
import json
import time
from pathlib import Path

import pytest

from scripts.lab.forming import form_on_rack
from scripts.lab.rack import NETWORK, STOP_WITHOUT_DRAIN
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.debian_cluster import debian_hosts, use_package
from tests.lab.howto.page import shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

AGENT = "/usr/lib/ocf/resource.d/site/Announce"
FILES = {
    AGENT: """\
#!/bin/sh
case $1 in
start)
    touch /run/announced
    [ -z "$OCF_RESKEY_ip" ] || ip address add "$OCF_RESKEY_ip/24" dev eth0 ;;
stop)
    echo stop >>/lab/stops
    while [ -e /run/stop-hangs ]; do sleep 1; done
    [ ! -e /run/stop-fails ] && rm -f /run/announced ;;
monitor) [ -e /run/announced ] || exit 7 ;;
meta-data) echo '<resource-agent name="Announce"><parameters>
    <parameter name="ip"><content type="string"/></parameter></parameters><actions>
    <action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>' ;;
esac
""",
    "/etc/systemd/system/announcer.service": """\
[Service]
ExecStart=sh -c 'while sleep 0.1; do [ -e /run/announced ] && echo %H >>/lab/work; done'
[Install]
WantedBy=multi-user.target
""",
    "/etc/systemd/system/announce.service": f"""\
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart={AGENT} start
ExecStop=sh -c 'sleep 2; {AGENT} stop'
""",
}
UNIT = {"agent": "systemd:announce"}
OWN_AGENT = {"agent": "ocf:site:Announce"}
COMMANDS = {"start_command": f"{AGENT} start", "stop_command": f"{AGENT} stop"}
SCRIPT = {"agent": "clusterd:Script", "params": COMMANDS}
RESTART_PAST_THE_LEASE = """\
mkdir -p /run/systemd/system/clusterd.service.d
cd /run/systemd/system/clusterd.service.d
printf '[Service]\\nExecStartPre=/bin/sleep 4\\n' >slow.conf
systemctl daemon-reload; systemctl restart clusterd
rm slow.conf; systemctl daemon-reload
"""
PAST_THE_BOUND = 16.0
"""Seconds; more than the lease, the stop timeout of 6 s and the time for a reset."""


class Site:
    """A cluster whose resource prefers the last host."""

    def __init__(self, rack):
        self.rack, self.first, self.holder = rack, rack.hosts[0], rack.hosts[-1]

    def deploy(self, resource, **properties):
        """Replace the resource, and return the output of `config apply`."""
        if self.lines("work"):
            shell(self.holder, "rm -f /run/stop-*")
            self.await_holder()
            self._apply({"resources": {}}, "--no-wait")
            shell(self.first, "clusterctl cleanup --yes --no-wait")
            self.wait("the removal", self._is_removed)
        self.holder.resets.clear()
        for name in ("work", "stops"):
            (self.rack.shared / name).write_text("")
        location = {"resource": "announce", "prefers": self.holder.name}
        operations = {"stop": {"timeout": "6s"}}
        output = self._apply(
            {
                "cluster": {"properties": properties},
                "resources": {"announce": {**resource, "operations": operations}},
                "constraints": {"location": [location]},
            }
        )
        self.wait("the start", lambda: self.workers() == [self.holder.name])
        return " ".join(output.split())

    def _apply(self, configuration, wait="--wait"):
        (self.rack.shared / "site.yaml").write_text(json.dumps(configuration))
        return shell(
            self.first, f"clusterctl config apply /lab/site.yaml --yes {wait} 2>&1"
        )

    def _is_removed(self):
        flags = (each.path("/run/announced") for each in self.rack.hosts)
        if any(each.exists() for each in flags):
            return False
        return "announce" not in shell(self.first, "clusterctl status || true")

    def lines(self, name):
        file = self.rack.shared / name
        return file.read_text().split() if file.exists() else []

    def workers(self):
        """Return the hosts in the order of their work; an overlap repeats them."""
        return [name for name, _ in itertools.groupby(self.lines("work"))]

    def protection(self):
        """Return the basis of each release class, which shows a maintenance."""
        status = json.loads(shell(self.first, "clusterctl status -o json || true"))
        return [each["basis"] for each in status["protection"]]

    def wait(self, what, condition):
        wait_until(what, condition, timeout=120.0, interval=0.5)

    def await_holder(self):
        shell(self.first, f"clusterctl wait {self.holder.name} --for online")

    def signal_daemon(self, name):
        shell(self.holder, f"systemctl kill --kill-who=main -s {name} clusterd")

    def check_reset_before_failover(self):
        self.wait("the failover", lambda: len(self.workers()) > 1)
        self.wait("the reset", lambda: self.holder.resets)
        assert len(self.workers()) == 2
        self.holder.await_boot()
        self.holder.reconnect()
        self.await_reason()

    def await_reason(self):
        file = self.holder.path("/var/lib/clusterd/reset.json")
        self.wait("the report", lambda: "announce" not in file.read_text())
        history = " ".join(shell(self.first, "clusterctl history").split())
        assert f"{self.holder.name} reset itself: announce did not stop" in history
        assert "stop of announce " in history
        assert [e for host in self.rack.hosts for e in host.resets] == ["reboot"]

    def check_waiting_without_reset(self):
        time.sleep(PAST_THE_BOUND)
        assert self.holder.resets == []
        assert self.workers() == [self.holder.name]


@contextlib.contextmanager
def packaged_site(directory, package, voters, remotes=0):
    def prepare(rack):
        use_package(rack, package)
        with (rack.shared / "install").open("a") as script:
            script.write("systemctl --root=/ enable announcer\n")
        for name, text in FILES.items():
            file = rack.shared / "image" / name.lstrip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            file.chmod(0o755 if name == AGENT else 0o644)

    with debian_hosts(directory, count=voters + remotes, prepare=prepare) as booted:
        hosts = booted.rack.hosts
        for host in hosts:
            script = "readlink /proc/$(systemctl show -P MainPID clusterd)/ns/pid"
            namespace = host.run("sh", "-c", script).strip()
            assert namespace != str(Path("/proc/self/ns/pid").readlink())
        form_on_rack(hosts[:voters], remotes=hosts[voters:])
        yield Site(booted.rack)


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


class TestThreeVoters:
    @pytest.fixture(scope="class")
    @classmethod
    def site(cls, package, tmp_path_factory):
        with packaged_site(tmp_path_factory.mktemp("three"), package, 3) as made:
            yield made

    @pytest.mark.parametrize(
        ("resource", "fault"),
        [(OWN_AGENT, "fails"), pytest.param(SCRIPT, "hangs", marks=pytest.mark.long)],
    )
    def test_isolated_host_resets_before_the_successor_starts(
        self, site, resource, fault
    ):
        assert "the node resets itself" in site.deploy(resource)
        shell(site.holder, f"touch /run/stop-{fault}")

        site.holder.cut_off()

        site.check_reset_before_failover()

    @pytest.mark.parametrize(
        "command",
        [
            "systemctl mask --now clusterd",
            pytest.param(
                "systemctl mask clusterd; systemctl kill --kill-who=main -s9 clusterd",
                marks=pytest.mark.long,
            ),
        ],
        ids=["stopped", "crashed"],
    )
    def test_masked_service_stops_the_resource_before_the_successor_starts(
        self, site, command
    ):
        """A masked unit has no drain, and all its processes get SIGTERM."""
        site.deploy(OWN_AGENT)

        shell(site.holder, command)

        site.wait("the failover", lambda: len(site.workers()) > 1)
        assert not site.holder.path("/run/announced").exists()
        assert (len(site.workers()), site.holder.resets) == (2, [])
        shell(site.holder, "systemctl unmask clusterd; systemctl start clusterd")

    def test_service_that_is_killed_during_its_drain_leaves_the_guard(self, site):
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-hangs; systemctl stop --no-block clusterd")
        site.wait("the stop", lambda: site.lines("stops"))

        shell(site.holder, "systemctl kill -s KILL clusterd")

        site.check_reset_before_failover()
        history = " ".join(shell(site.first, "clusterctl history").split())
        assert "its daemon ended before its resources had stopped" in history
        assert "lease lost" in shell(site.holder, "journalctl -u clusterd-guard")

    def test_node_in_maintenance_keeps_its_unit_in_a_restart_but_not_in_a_stop(
        self, site
    ):
        """The stop of the service ends only after the guard's slow stop of the unit."""
        site.deploy(UNIT)
        where = f"--node {site.holder.name}"
        shell(site.first, f"clusterctl maintenance on {where} --wait")

        shell(site.holder, RESTART_PAST_THE_LEASE)

        site.wait("its return", lambda: site.protection() == ["evidence"])
        assert (site.lines("stops"), site.workers()) == ([], [site.holder.name])

        shell(site.holder, "systemctl stop clusterd")

        assert not site.holder.path("/run/announced").exists()
        shell(site.holder, "systemctl start clusterd")
        shell(site.first, f"clusterctl maintenance off {where}")
        assert site.holder.resets == []

    @pytest.mark.long
    def test_stop_of_the_service_does_not_return_before_a_reset(self, site):
        site.deploy(OWN_AGENT)
        where = f"--node {site.holder.name}"
        shell(site.first, f"clusterctl maintenance on {where} --wait")
        stop = "systemctl stop clusterd; echo $? >/lab/returned"

        shell(site.holder, f"touch /run/stop-fails; systemd-run sh -c '{stop}'")

        site.check_reset_before_failover()
        shell(site.first, f"clusterctl maintenance off {where}")
        assert site.lines("returned") != ["0"]  # The end of a lab host can give 1.

    @pytest.mark.long
    @pytest.mark.parametrize("fault", ["fails", "hangs"])
    def test_host_that_returns_in_time_is_awaited_and_not_reset(self, site, fault):
        site.deploy(OWN_AGENT)
        shell(site.holder, f"touch /run/stop-{fault}")

        site.holder.cut_off()
        site.wait("the stop", lambda: site.lines("stops"))
        site.holder.reconnect()

        site.check_waiting_without_reset()

    @pytest.mark.long
    def test_maintenance_causes_no_reset(self, site):
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails; clusterctl maintenance on --wait")

        site.holder.cut_off()

        site.check_waiting_without_reset()
        site.holder.reconnect()
        site.await_holder()
        shell(site.first, "clusterctl maintenance off --wait")

    @pytest.mark.long
    @pytest.mark.parametrize("is_hook", [False, True])
    def test_no_reset_with_the_property_off_or_for_a_lenient_hook(self, site, is_hook):
        if is_hook:
            hook = {**SCRIPT, "params": {**COMMANDS, "ignore_errors": True}}
            assert "resets itself" not in site.deploy(hook)
        else:
            assert "can run twice" in site.deploy(OWN_AGENT, **{"self-reset": False})
        shell(site.holder, "touch /run/stop-hangs")

        site.holder.cut_off()

        site.wait("two holders", lambda: len(site.workers()) > 50)
        assert site.holder.resets == []
        shell(site.holder, "rm /run/stop-hangs /run/announced")
        site.holder.reconnect()

    @pytest.mark.long
    def test_owned_address_is_removed_without_a_reset(self, site):
        address = f"{NETWORK}.70"
        site.deploy({**OWN_AGENT, "params": {"ip": address}})
        shell(site.holder, "touch /run/stop-fails")

        site.holder.cut_off()

        site.wait("the failover", lambda: len(site.workers()) > 50)
        assert address not in site.holder.run("ip", "address")
        assert site.holder.resets == []


@pytest.mark.long
def test_one_of_two_nodes_resets_only_after_giving_up_its_vote(package, tmp_path):
    with packaged_site(tmp_path, package, 2) as site:
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails")
        site.signal_daemon("STOP")
        site.check_waiting_without_reset()
        assert len(site.lines("stops")) > 2
        site.signal_daemon("CONT")
        site.check_waiting_without_reset()

        site.deploy(OWN_AGENT)
        shell(site.holder, f"touch /run/stop-fails; {STOP_WITHOUT_DRAIN}")
        site.holder.cut_off()

        site.check_reset_before_failover()


@pytest.mark.long
def test_guard_outlives_the_stop_timeout_of_a_masked_service(package, tmp_path):
    """At that timeout, systemd kills what is left in the service."""
    with packaged_site(tmp_path, package, 2) as site:
        site.deploy(OWN_AGENT)
        shell(
            site.holder,
            "echo DefaultTimeoutStopSec=2s >>/etc/systemd/system.conf\n"
            "touch /run/stop-hangs; systemctl mask --now clusterd",
        )

        site.wait("the failover", lambda: len(site.workers()) > 1)
        site.wait("the reset", lambda: site.holder.resets or len(site.workers()) > 2)
        assert (len(site.workers()), site.holder.resets) == (2, ["reboot"])
        status = json.loads(shell(site.first, "clusterctl status -o json || true"))
        (down,) = (each for each in status["problems"] if each["kind"] == "node-down")
        assert (down["severity"], down.get("planned")) == ("error", None)


@pytest.mark.long
def test_remote_member_resets_only_if_the_voters_do_not_wait(package, tmp_path):
    with packaged_site(tmp_path, package, 1, remotes=1) as site:
        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails")
        site.signal_daemon("STOP")
        site.wait("the stop", lambda: site.lines("stops"))
        site.signal_daemon("CONT")
        site.check_waiting_without_reset()

        site.deploy(OWN_AGENT)
        shell(site.holder, "touch /run/stop-fails")
        site.holder.cut_off()

        site.check_reset_before_failover()


@pytest.mark.long
def test_drain_of_a_remote_member_does_not_wait_for_a_failed_stop(package, tmp_path):
    with packaged_site(tmp_path, package, 1, remotes=1) as site:
        site.deploy(OWN_AGENT)

        shell(site.holder, "touch /run/stop-fails; timeout 100 systemctl stop clusterd")

        journal = shell(site.holder, "journalctl --sync; journalctl -u clusterd")
        assert "the drain is incomplete: the stop of announce failed" in journal
        site.check_waiting_without_reset()
