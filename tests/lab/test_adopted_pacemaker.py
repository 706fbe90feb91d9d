"""Common Pacemaker clusters are imported, and then behave as their comments expect.

    pytest tests/lab/test_adopted_pacemaker.py --adoption DIR --long

DIR has the files `p1-*.crm` to `p4-*.crm`. Addresses and devices are changed to the
lab's, and resources that need DRBD or LVM in the kernel are replaced or left out.
"""

import contextlib
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
import yaml

from clusterd.api.client import ApiError, LocalClient
from scripts.lab.bmc import Bmc
from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.forming import form_on_rack
from scripts.lab.host import LabError
from scripts.lab.rack import NETWORK, Host, Rack, call
from scripts.lab.switch import paths_among
from scripts.lab.topology import VIP, lab
from scripts.lab.waiting import wait_until
from tests.lab.crmsh import Crmsh
from tests.lab.debian import can_install_packages, download_repository

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_install_packages(), reason="needs root on Debian"),
]

TIMEOUT = 90.0
UNITS = "etc/systemd/system"
WATCHDOG = """\
[Service]
ExecStart=
ExecStart=/usr/bin/clusterd --cgroup --watchdog /lab/watchdog/%H
"""


@pytest.fixture(scope="module")
def imported(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory):
    """Return a function that imports a file: exit status, configuration and report."""
    directory = request.config.getoption("--adoption")
    if directory is None:
        pytest.skip("no --adoption given")
    crmsh = Crmsh.unpack(tmp_path_factory.mktemp("crmsh"))

    def run(name: str) -> tuple[int, dict, str]:
        (file,) = directory.resolve().glob(f"{name}-*.crm")
        code, text, report = crmsh.import_file(file)
        return code, yaml.safe_load(text.replace("192.0.2.10", VIP)), report

    return run


def read_proc(host, name: str) -> str:
    """Return a file of a host's process 1; empty if the host has no power."""
    try:
        return Path(f"/proc/{host.pid}/{name}").read_text()
    except OSError:
        return ""


def holders(hosts) -> list:
    return [each for each in hosts if f" {VIP}\n" in read_proc(each, "net/fib_trie")]


@contextlib.contextmanager
def sampled(observe) -> Iterator[set]:
    """Yield the set of values that `observe` has returned, every 20 ms."""
    seen, done = set(), threading.Event()

    def sample() -> None:
        while not done.wait(0.02):
            seen.add(observe())

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield seen
    finally:
        done.set()
        thread.join()


class Pair:
    """Two hosts with systemd and the packaged units."""

    def __init__(self, rack: Rack) -> None:
        self.rack = rack
        self.hosts = rack.hosts
        self.image = rack.shared / "image"
        shutil.copytree(ROOT / "packaging/systemd", self.image / UNITS)
        (rack.shared / "install").write_text(
            f"ln -sf {sys.prefix}/bin/clusterd {sys.prefix}/bin/clusterctl /usr/bin/\n"
            "systemctl --root=/ enable clusterd clusterd-drain\n"
        )
        call(*rack.on_switch, "ip", "address", "add", f"{NETWORK}.1/24", "dev", "br0")

    def form(self) -> None:
        for host in self.hosts:
            host.power_on()
        for host in self.hosts:
            host.await_boot()
        form_on_rack(self.hosts)

    def apply(self, configuration: dict) -> None:
        (self.rack.shared / "site.yaml").write_text(yaml.safe_dump(configuration))
        self.hosts[0].run("clusterctl", "config", "apply", "/lab/site.yaml", "--yes")
        self.await_settled()

    def status(self, host: Host) -> dict:
        try:
            return LocalClient(str(host.path("/run/clusterd/api.sock"))).request(
                "status"
            )
        except ApiError:
            return {"nodes": [], "problems": [], "activity": "no response"}

    def problems(self, host: Host) -> str:
        return "; ".join(each["text"] for each in self.status(host)["problems"])

    def wait(self, what: str, condition) -> None:
        def describe() -> str:
            return "\n".join(f"{e.name}: {self.problems(e)}" for e in self.hosts)

        wait_until(what, condition, timeout=TIMEOUT, interval=0.3, describe=describe)

    def await_settled(self) -> None:
        def is_settled(host: Host) -> bool:
            status = self.status(host)
            return (
                [each["state"] for each in status["nodes"]] == ["online"] * 2
                and status["activity"] == "stable"
                and all(e["running"] == e["expected"] for e in status["resources"])
            )

        self.wait("both nodes online", lambda: all(map(is_settled, self.hosts)))

    def await_web_server(self, host: Host) -> None:
        def responds() -> bool:
            with contextlib.suppress(LabError):
                curl = ("curl", "--silent", "--max-time", "1", f"http://{VIP}/")
                return "nginx" in call(*self.rack.on_switch, *curl)
            return False

        self.wait(
            f"{host.name} serves", lambda: holders(self.hosts) == [host] and responds()
        )

    def shut_down(self, host: Host) -> None:
        """Shut a host down in order, and keep the rack from booting it again."""
        resets = len(host.resets)
        with contextlib.suppress(LabError):  # The shutdown may end the command.
            host.run("systemctl", "poweroff")
        wait_until("the shutdown", lambda: len(host.resets) > resets, timeout=TIMEOUT)
        host.power_off()


@pytest.fixture
def pair(tmp_path: Path) -> Iterator[Pair]:
    with Rack(tmp_path, hosts=2, read_only=(ROOT, sys.prefix, sys.base_prefix)) as rack:
        yield Pair(rack)


def unpack_nginx(directory: Path, image: Path) -> None:
    directory.mkdir()
    for each in download_repository(directory, "nginx").glob("nginx*.deb"):
        subprocess.run(["dpkg-deb", "--extract", each, image], check=True)
    shutil.rmtree(image / "lib", ignore_errors=True)  # Only its systemd unit.
    (image / "etc/nginx/sites-enabled/default").symlink_to("../sites-available/default")


@pytest.mark.parametrize("fault", ["power-cut", "shutdown"])
def test_pair_without_fencing_survives_the_loss_of_either_host(
    imported, pair: Pair, tmp_path: Path, fault: str
) -> None:
    code, configuration, report = imported("p1")
    assert code == 0, report
    unpack_nginx(tmp_path / "nginx", pair.image)
    pair.form()
    pair.apply(configuration)
    n1, n2 = pair.hosts
    pair.await_web_server(n1)

    for lost, survivor in ((n1, n2), (n2, n1)):
        if fault == "shutdown":
            pair.shut_down(lost)
        else:
            lost.power_off()
        pair.await_web_server(survivor)
        survivor.run("pkill", "-KILL", "-x", "nginx")
        pair.await_web_server(survivor)

        server = survivor.run("cat", "/run/nginx.pid")
        with sampled(lambda: tuple(e.name for e in holders(pair.hosts))) as seen:
            lost.power_on()
            pair.await_settled()
        assert seen == {(survivor.name,)}, "the host that returned moved the address"
        assert survivor.run("cat", "/run/nginx.pid") == server


def test_sbd_pair_mounts_its_file_system_on_one_host(imported, pair: Pair) -> None:
    code, configuration, report = imported("p3")
    assert code == 0, report
    disk, data = pair.rack.add_loop_device(), pair.rack.add_loop_device()
    properties = configuration["cluster"]["properties"]
    erase = re.search("`(dd [^`]*)`", report)[1].replace(properties["tiebreaker"], disk)
    call(*erase.split())
    # Each host has its own name for the disk, so that one can lose it.
    properties |= {"tiebreaker": "/etc/tiebreaker", "trust-vm-watchdog": True}
    (pair.image / "etc/tiebreaker").symlink_to(disk)
    del configuration["resources"]["volume"]
    configuration["groups"]["store"]["members"].remove("volume")
    files = configuration["resources"]["files"]
    files["agent"] = "clusterd:Filesystem"  # That of ClusterLabs needs modprobe.
    files["params"] |= {"device": data, "fstype": "ext4", "create_directory": "yes"}
    (drop_ins := pair.image / UNITS / "clusterd.service.d").mkdir()
    (drop_ins / "watchdog.conf").write_text(WATCHDOG)
    for host in pair.hosts:
        host.watchdog_timeout = 5.0
    pair.form()

    def mounters() -> tuple[Host, ...]:
        return tuple(e for e in pair.hosts if " /srv/data " in read_proc(e, "mounts"))

    def await_failover(lost: Host) -> None:
        others = tuple(each for each in pair.hosts if each is not lost)
        pair.wait(
            "the failover", lambda: mounters() == (*holders(pair.hosts),) == others
        )

    def await_tiebreaker() -> None:
        pair.await_settled()
        pair.wait("no problem", lambda: not any(map(pair.problems, pair.hosts)))

    with sampled(lambda: len(mounters())) as counts:
        pair.apply(configuration)
        await_tiebreaker()

        (holder,) = mounters()
        with sampled(mounters) as seen:
            holder.run("rm", "/etc/tiebreaker")
            pair.wait("a warning", lambda: "tie" in pair.problems(holder))
            holder.run("ln", "-s", disk, "/etc/tiebreaker")
            await_tiebreaker()
        assert seen == {(holder,)}

        (idle,) = (each for each in pair.hosts if each is not holder)
        with sampled(lambda: (*holders(pair.hosts), *mounters())) as seen:
            idle.power_off()
            pair.wait("the loss", lambda: idle.name in pair.problems(holder))
            pair.wait("the takeover", lambda: pair.status(holder)["quorum"]["has"])
            idle.power_on()
            await_tiebreaker()
        assert seen == {(holder, holder)}, "the loss of the idle host had an effect"

        holder.run("systemctl", "kill", "--signal=STOP", "clusterd", "clusterd-guard")
        pair.wait("the watchdog", lambda: holder.resets)
        holder.power_off()
        await_failover(holder)
        holder.power_on()
        await_tiebreaker()

        # In a partition, either node may win the disk.
        (holder,) = mounters()
        holder.cut_off()

        def does_winner_serve() -> bool:
            quorums = {e: pair.status(e).get("quorum", {}) for e in pair.hosts}
            winners = tuple(e for e in pair.hosts if quorums[e].get("has"))
            return len(winners) == 1 and mounters() == winners

        pair.wait("the loss of contact", lambda: all(map(pair.problems, pair.hosts)))
        pair.wait("a winner that serves", does_winner_serve)
        holder.reconnect()
        await_tiebreaker()
    assert max(counts) == 1


def test_pair_with_power_switches_fences_the_right_host(imported) -> None:
    code, configuration, report = imported("p2")
    assert code == 0, report
    resources, switched = configuration["resources"], []
    for name, agent in (
        ("disk", "Stateful"),
        ("files", "Dummy"),
        ("database", "Dummy"),
    ):
        resources[name] |= {"agent": f"clusterd:{agent}", "params": {}}
    resources["files"]["meta"] = {"release": "fence"}
    with lab(nodes=2) as hosts, contextlib.ExitStack() as cleanup:
        cluster, (n1, n2) = Cluster(hosts), hosts.nodes
        cluster.start_all()
        cluster.form(timing="default")
        bmcs = {}
        for node in hosts.nodes:
            record = partial(lambda *event: switched.append(event), node.name)
            bmcs[node.name] = bmc = Bmc(cluster, node, record)
            bmc.can_power_on = False
            cleanup.callback(bmc.stop)
            resources[f"power-{node.name}"]["params"] |= bmc.device()["params"]
        (file := hosts.directory / "site.yaml").write_text(
            yaml.safe_dump(configuration)
        )
        cluster.apply(file)

        def bring_back(lost, survivor) -> None:
            cluster.wait(
                f"{survivor.name} serves alone",
                lambda: holders(hosts.nodes) == [survivor] and cluster.has_quorum(),
                TIMEOUT,
            )
            cluster.wait(
                "the fencing", lambda: cluster.status()["activity"] == "stable", TIMEOUT
            )
            bmcs[lost.name].power_on()
            cluster.wait(
                "both", lambda: cluster.is_converged(cluster.status()), TIMEOUT
            )

        heal = hosts.switch.drop_randomly(paths_among(hosts.nodes), 100)
        cluster.wait("a power-off", lambda: bool(switched), TIMEOUT)
        heal()
        bring_back(n2, n1)
        assert switched == [("n2", "off"), ("n2", "on")]

        with sampled(lambda: tuple(e.name for e in holders(hosts.nodes))) as seen:
            bmcs["n2"].power_off()
            cluster.wait("the loss", lambda: not cluster.has_quorum(), TIMEOUT)
            bring_back(n2, n1)
        assert seen == {("n1",)}, "the loss of the idle host interrupted the service"

        bmcs["n1"].power_off()
        bring_back(n1, n2)


def test_gfs2_cluster_is_refused_with_the_reason(imported) -> None:
    code, _, report = imported("p4")

    assert code == 64
    refused = re.findall(r"refused: `(\S+)` .*DLM, which needs Corosync", report)
    assert refused == ["locks", "volume-locks", "volume", "files"]
