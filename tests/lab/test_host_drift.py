"""Other programs and an administrator change the hosts of a packaged pair.

With `-s`, the tests print what the clients have seen.
"""

import itertools
import subprocess
import sys
import time
from dataclasses import replace

import pytest

from clusterd.views.incident_rules import GATHER, HOLD
from clusterd.views.incidents import incidents
from scripts.lab.rack import NETWORK
from scripts.lab.storm import schedule
from scripts.lab.storm.administrator import ACTS, BLOCK_FILE, WITH_EVENT, administrator
from scripts.lab.storm.alerts import ALERT, INCIDENT_ALERT, Alerts
from scripts.lab.storm.commands import apply_step, default_commands
from scripts.lab.storm.inspection import current_placement
from scripts.lab.storm.pair import PairRunner
from scripts.lab.storm.rounds import RoundRunner
from scripts.lab.storm.schedule import Injection
from scripts.lab.storm.site import running_site
from scripts.lab.storm.workload import DEPOT_UNIT
from scripts.lab.testbed import wall_now
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.packaged_pair import ADDRESS, packaged_pair

pytestmark = [
    pytest.mark.lab,
    pytest.mark.light,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

INTERRUPTIONS = ("slow reboot", "restart", "reboot")
COMMANDS_PER_INTERRUPTION = 2
FIRMWARE_SECONDS = 25.0
SLOW_SERVER = "sh -c 'sleep 5; exec python3 -m http.server 8081'"
NETWORK_MANAGERS = {
    "NetworkManager": (
        """
        printf '[keyfile]\\nunmanaged-devices=none\\n[device]\\nmanaged=1\\n' \
            >/etc/NetworkManager/conf.d/lab.conf
        systemctl restart NetworkManager
        nmcli connection add type ethernet con-name lab ifname eth0 \
            ipv4.method manual ipv4.addresses {address}/24 ipv6.method ignore
        nmcli connection up lab
        """,
        ("nmcli device reapply eth0", "nmcli connection up lab"),
    ),
    "networkd": (
        """
        printf '[Match]\\nName=eth0\\n[Network]\\nAddress={address}/24\\n' \
            >/etc/systemd/network/lab.network
        ip address flush dev eth0 to {address} # networkd 252 may fail to adopt it.
        systemctl restart systemd-networkd
        /lib/systemd/systemd-networkd-wait-online --interface=eth0 --timeout=30
        """,
        ("networkctl reload; networkctl reconfigure eth0",),
    ),
}


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


def storm_site(directory, package, pair):
    return running_site(
        directory, package, timing="", has_fencing=False, has_postgres=False, pair=pair
    )


def report(text):
    sys.stdout.write(f"{text}\n")


def assert_standby_refuses_a_manual_start(site):
    """Start the unit on the node where it has never run."""
    state = ("systemctl", "show", "--value", "-p", "ActiveState", DEPOT_UNIT)
    hosts = (site.hosts[each] for each in site.voters)
    (idle,) = (each for each in hosts if each.run(*state).strip() == "inactive")
    loaded = f"systemctl show -p Documentation {DEPOT_UNIT}"
    wait_until("the block", lambda: BLOCK_FILE in idle.run("sh", "-c", loaded))

    answer = idle.run("sh", "-c", f"! systemctl start {DEPOT_UNIT} 2>&1")

    assert "Assertion failed" in answer


def test_each_act_is_repaired_or_reported_and_cleanup_hides_nothing(package, tmp_path):
    """The storm has the acts without an event, and all times of the cleanup."""
    with storm_site(tmp_path, package, "storage") as site:
        runner = PairRunner(site, 90.0, report)
        runner.await_recovery("in the new cluster")
        with administrator(runner) as acting:
            assert_standby_refuses_a_manual_start(site)
            for name in (e for e, act in ACTS.items() if act.limit == WITH_EVENT):
                acting.perform(name, cleanup_after=4.0 if name == "mount" else None)
            site.ctl("resource reload depot-server --yes --wait")
            reloaded = [e.path("/run/depot-reloaded") for e in site.hosts.values()]
            assert sum(each.exists() for each in reloaded) == 1

        kinds = [each["kind"] for each in site.read("history", limit=500)["entries"]]
        assert kinds.count("repaired") == 2


def interrupt(runner, node, kind):
    """Reboot a node or restart its service, as an administrator would."""
    site, host = runner.site, runner.site.hosts[node]
    if kind != "restart":
        reboot = Injection(fault="reboot", node=node, peer=node, delay=0, duration=None)
        runner.inject(reboot)()
        if kind == "slow reboot":  # A lab host boots before it is missed.
            host.power_off()
            time.sleep(FIRMWARE_SECONDS)
            host.power_on()
    else:
        report(f"{node}: systemctl restart clusterd")
        site.impaired.add(node)
        host.run("systemctl", "restart", "clusterd", timeout=120.0)
        site.impaired.discard(node)
    runner.await_recovery(f"after the return of {node}", hold=1.0)


@pytest.mark.long
@pytest.mark.parametrize("pair", ["", "storage"])
def test_planned_work_sends_no_alert_of_a_problem(package, tmp_path, pair, request):
    with storm_site(tmp_path, package, pair) as site:
        runner = (PairRunner if pair else RoundRunner)(site, 90.0, report)
        runner.await_recovery("in the new cluster")
        alerts, began = Alerts(site.rack.shared), wall_now()
        on_call = Alerts(site.rack.shared, "incidents")
        end = time.monotonic() + request.config.getoption("--planned-seconds")
        added = {"config/resources/pager": ALERT}
        added["config/resources/on-call"] = INCIDENT_ALERT
        runner.run_step(apply_step(site.committed(), added), "n1")
        commands = itertools.cycle(default_commands(has_postgres=False))
        interruptions = itertools.cycle(itertools.product(site.hosts, INTERRUPTIONS))
        for number, command in enumerate(commands):
            if time.monotonic() > end:
                break
            choices = ([command], ["reboot"])
            plan = schedule.draw(
                1, number, current_placement(site), *choices, nodes=tuple(site.hosts)
            )
            runner.run(replace(plan, injections=()), f"v{number}")
            if number % COMMANDS_PER_INTERRUPTION == 0:
                interrupt(runner, *next(interruptions))
            report(f"{command}: {len(alerts.of_kind('problem', 'failover'))} alerts")
        time.sleep(HOLD + GATHER + 5.0)  # An incident's message is due after these.
        site.ctl("alert test on-call")

        entries = site.read("history", since_wall=began, limit=500)["entries"]
        report(site.ctl("history --limit 500"))
        assert alerts.of_kind("coordinator", "configured") != []
        assert [each["text"] for each in on_call.of_kind("problem", "resolved")] == []
        assert len(on_call.of_kind("test")) == 1
        assert [each["text"] for each in alerts.of_kind("problem", "failover")] == []
        assert [e["what"] for e in incidents(entries) if e["severity"]] == []


def with_packages(directory, package, *names):
    """Return a pair whose hosts have these Debian packages, not enabled."""

    def configure(rack):
        archive = rack.shared / "archive"
        (archive / "partial").mkdir(parents=True)
        download = ("apt-get", "-qq", "install", "--download-only", "--reinstall")
        options = ("--no-install-recommends", f"-oDir::Cache::archives={archive}")
        if names:
            subprocess.run(
                [*download, *options, "-oDebug::NoLocking=1", *names], check=True
            )
        return {"cluster": {"properties": {"fencing": False}}}

    return packaged_pair(directory, package, configure)


def install(pair, units):
    script = f"""
        export DEBIAN_FRONTEND=noninteractive
        printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
        chmod +x /usr/sbin/policy-rc.d
        dpkg --install --force-unsafe-io --auto-deconfigure /lab/archive/*.deb
        rm /usr/sbin/policy-rc.d; systemctl daemon-reload; systemctl disable {units}
    """
    for node in pair.nodes:
        node.run("setsid", "--wait", "sh", "-ec", script, timeout=300.0)


def history(pair, since):
    return pair.site.read("history", since_wall=since, limit=500)["entries"]


@pytest.mark.long
@pytest.mark.parametrize("manager", NETWORK_MANAGERS)
def test_reapplied_network_settings_restart_nothing(package, tmp_path, manager):
    setup, commands = NETWORK_MANAGERS[manager]
    names = ["network-manager"] * (manager == "NetworkManager")
    with with_packages(tmp_path, package, *names) as pair:
        if names:
            install(pair, "NetworkManager")
        for node in pair.nodes:
            node.run("sh", "-ec", setup.format(address=node.address))
        server = {"command": SLOW_SERVER, "check": "tcp:8081"}
        follows = {"resource": "app", "with": "web"}
        pair.apply(
            {
                "resources": {"app": {"agent": "clusterd:Process", "params": server}},
                "constraints": {
                    "colocation": [follows],
                    "order": [{"first": "web", "then": "app"}],
                },
            }
        )
        pair.site.ctl("cleanup --yes --wait")
        holder, _ = pair.restore()
        began = wall_now()

        for command in itertools.islice(itertools.cycle(commands), 5):
            with pair.measured(command):
                holder.run("sh", "-ec", command)
                time.sleep(6.0)

        kinds = [each["kind"] for each in history(pair, began)]
        assert (set(kinds), pair.holders()) == ({"repaired"}, [holder])
        assert pair.status(holder)["health"] == "OK"


@pytest.mark.long
def test_host_address_that_returns_after_the_repair_is_the_source(package, tmp_path):
    with with_packages(tmp_path, package) as pair:
        holder, _ = pair.restore()
        began = wall_now()
        script = f"""
            ip -4 address flush dev eth0
            until ip -o address | grep -q ' {ADDRESS}/'; do sleep 0.02; done
            ip address add {holder.address}/24 dev eth0
        """

        holder.run("sh", "-ec", script)

        route = ("ip", "route", "get", f"{NETWORK}.1")
        pair.wait("the source", lambda: f"src {holder.address} " in holder.run(*route))
        time.sleep(WITH_EVENT)
        kinds = [each["kind"] for each in history(pair, began)]
        assert (kinds, pair.holders()) == (["repaired"], [holder])
        assert pair.is_served()


@pytest.mark.long
class TestDebianServices:
    @pytest.fixture(scope="class")
    @classmethod
    def pair(cls, package, tmp_path_factory):
        directory = tmp_path_factory.mktemp("services")
        names = ("postfix", "nginx", "keepalived")
        with with_packages(directory, package, *names) as made:
            install(made, " ".join(names))
            for node in made.nodes:
                site = "/etc/nginx/sites-enabled/default"
                node.run("sed", "-i", "/listen/s/80/8088/", site)
            units = {e: {"agent": f"systemd:{e}"} for e in ("postfix", "nginx")}
            made.apply({"resources": units})
            yield made

    @staticmethod
    def holder(pair, unit):
        pair.site.ctl("cleanup --yes --wait")
        pair.restore()
        resources = pair.status(pair.nodes[0])["resources"]
        (name,) = next(each["nodes"] for each in resources if each["name"] == unit)
        return pair.site.hosts[name]

    @staticmethod
    def shown(pair, kind):
        problems = pair.status(pair.nodes[0])["problems"]
        return next((each for each in problems if each["kind"] == kind), None)

    def test_killed_postfix_is_noticed_before_its_next_monitor(self, pair):
        holder, began = self.holder(pair, "postfix"), wall_now()

        holder.run("pkill", "-9", "-x", "master")
        pair.wait("the failure", lambda: self.shown(pair, "earlier-failure"))

        failed = next(each for each in history(pair, began) if each["kind"] == "failed")
        report(f"noticed after {failed['at_wall'] - began:.1f} s")
        assert failed["at_wall"] < began + WITH_EVENT

    @pytest.mark.parametrize(
        ("unit", "start", "stop", "message"),
        [
            ("nginx", "nginx", "nginx -s stop", "bind()"),
            ("postfix", "postfix start", "postfix stop", "already running"),
        ],
    )
    def test_service_outside_its_unit_is_named_until_it_ends(
        self, pair, unit, start, stop, message
    ):
        holder = self.holder(pair, unit)
        time.sleep(2.0)

        # Otherwise the recovery may be faster than the manual start.
        pair.site.ctl(f"maintenance on --resource {unit} --yes --wait")
        holder.run("sh", "-c", f"{stop}; sleep 3; {start}")
        pair.site.ctl(f"maintenance off --resource {unit} --yes --no-wait")
        pair.wait("the finding", lambda: self.shown(pair, "host-unexpected"))
        pair.wait("the move", lambda: pair.status(holder)["activity"] == "stable")
        failures = pair.status(holder)["failures"]
        pair.site.ctl("cleanup --yes --wait")
        time.sleep(3.0)

        found = self.shown(pair, "host-unexpected")
        assert (found["what"], found["nodes"]) == (unit, [holder.name])
        assert any(message in each["reason"] for each in failures), failures
        holder.run("kill", found["cause"].split()[1])
        pair.wait("its end", lambda: not self.shown(pair, "host-unexpected"))

    def test_unit_is_reloaded_and_a_refusal_has_its_message(self, pair):
        holder, typo = self.holder(pair, "nginx"), "/etc/nginx/conf.d/typo.conf"
        pid = holder.run("cat", "/run/nginx.pid")
        workers = holder.run("pgrep", "-P", pid.strip())

        pair.site.ctl("resource reload nginx --yes --wait")
        pair.wait(
            "new workers", lambda: holder.run("pgrep", "-P", pid.strip()) != workers
        )
        holder.path(typo).write_text("lisen 80;\n")
        pair.site.ctl("resource reload nginx --yes --wait", may_fail=True)
        holder.path(typo).unlink()

        assert "lisen" in self.shown(pair, "reload-failed")["cause"]
        assert holder.run("cat", "/run/nginx.pid") == pid

    def test_unit_that_is_masked_on_the_standby_prevents_a_planned_outage(self, pair):
        holder = self.holder(pair, "nginx")
        (idle,) = (each for each in pair.nodes if each.name != holder.name)
        pid = holder.run("cat", "/run/nginx.pid")

        idle.run("systemctl", "mask", "nginx")
        pair.wait("the problem", lambda: self.shown(pair, "no-failover"))
        found = self.shown(pair, "no-failover")
        for command in (f"standby {holder.name}", "move nginx"):
            pair.site.ctl(f"{command} --yes --wait", may_fail=True)
        undisturbed = holder.run("cat", "/run/nginx.pid") == pid
        idle.run("systemctl", "unmask", "nginx")
        pair.site.ctl("move nginx --yes --wait")

        cause = f"nginx cannot start on {idle.name}: nginx.service is masked"
        assert (found["what"], found["cause"], undisturbed) == ("nginx", cause, True)
        assert not self.shown(pair, "no-failover")
        assert self.holder(pair, "nginx").name == idle.name

    def test_keepalived_with_the_same_address_is_named_by_its_node(self, pair):
        self.holder(pair, "nginx")
        _, idle = pair.restore()
        idle.path("/etc/keepalived/keepalived.conf").write_text(
            "vrrp_instance web {\ninterface eth0\nvirtual_router_id 7\n"
            f"virtual_ipaddress {{\n{ADDRESS}/24\n}}\n}}\n"
        )

        idle.run("systemctl", "start", "keepalived")
        pair.wait("the finding", lambda: self.shown(pair, "host-unexpected"))
        found = self.shown(pair, "host-unexpected")
        pair.site.ctl("cleanup --yes --wait")
        time.sleep(WITH_EVENT)

        assert (found["nodes"], found["severity"]) == ([idle.name], "error")
        assert len(pair.holders()) == 1 or self.shown(pair, "host-unexpected")
        idle.run("systemctl", "stop", "keepalived")
        pair.wait("its end", lambda: not self.shown(pair, "host-unexpected"))
