"""The guard on a real kernel: holding, renewing and releasing at lease expiry.

In the reports, T is the expiry time of the lease.
"""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from clusterd.host.resources.stop_records import StopRecord, StopRecords
from clusterd.netlink.nftables import GUARDED_AFTER_LEASE
from clusterd.runner.settings import Settings
from clusterd.safety.timing import BOUNDS
from scripts.lab.waiting import wait_until
from tests.lab.guard_process import (
    GuardProcess,
    count_marked,
    marked_process,
    own_cgroups,
    report,
    wait_for_exit,
)
from tests.lab.two_hosts import NIC, Frame, TwoHosts, boottime, inside

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation_except_first,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root for namespaces"),
]

VIP, VIP6 = "10.77.0.9", "fd77::9"
BOTH = pytest.mark.parametrize("ip", [VIP, VIP6])


@pytest.fixture
def hosts() -> Iterator[TwoHosts]:
    with TwoHosts() as hosts:
        yield hosts


@pytest.fixture
def guard(hosts: TwoHosts, tmp_path: Path) -> Iterator[GuardProcess]:
    """Start a guard in the server namespace."""
    with GuardProcess(hosts, tmp_path) as guard:
        yield guard


def _responds_to_ping(hosts: TwoHosts, ip: str) -> bool:
    command = ["ip", "netns", "exec", hosts.client, "ping", "-c1", "-W1", ip]
    return subprocess.run(command, check=False, capture_output=True).returncode == 0


@BOTH
def test_hold_adds_the_address_and_release_removes_it(
    hosts: TwoHosts, guard: GuardProcess, ip: str
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3)
    daemon.wait_for_event("attached")

    held = agent.hold(ip)
    there, reached = hosts.has(ip), _responds_to_ping(hosts, ip)
    released = agent.release(ip)

    assert held == {"ok": True}
    assert there
    assert reached
    assert released == {"ok": True}
    assert not hosts.has(ip)


@BOTH
def test_renewal_preserves_address_options(
    hosts: TwoHosts, guard: GuardProcess, ip: str
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3)
    daemon.wait_for_event("heard")
    usage = {"metric": 77, "preferred": False, "noprefixroute": True}
    wanted = {"address": ip, "prefix": 64 if ":" in ip else 24, "nic": NIC}

    held = agent.request(verb="hold", resource="vip", **wanted, **usage)
    daemon.lease(30)
    daemon.wait_for_event("heard")
    with inside(hosts.server):
        shown = subprocess.check_output(["ip", "-j", "addr", "show", "dev", NIC])
    (found,) = (e for e in json.loads(shown)[0]["addr_info"] if e["local"] == ip)

    assert held == {"ok": True}
    assert (found["metric"], found["preferred_life_time"]) == (77, 0)
    assert found["noprefixroute"]
    assert found["valid_life_time"] > 20


def test_release_of_an_absent_address_succeeds(guard: GuardProcess) -> None:
    """An agent's `stop` must be idempotent."""
    agent = guard.connect()

    assert agent.release(VIP) == {"ok": True}


def test_hold_without_a_lease_is_refused_with_a_reason(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    agent = guard.connect()

    refused = agent.hold(VIP)

    assert refused == {
        "ok": False,
        "reason": (
            "this node may not add the address: it has no lease (permission to run"
            " resources) yet"
        ),
    }
    assert not hosts.has(VIP)


def test_hold_on_a_missing_interface_is_refused_and_leaves_nothing(
    guard: GuardProcess,
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3)
    daemon.wait_for_event("attached")

    refused = agent.request(
        verb="hold", resource="vip", address=VIP, prefix=24, nic="no0", label=""
    )

    assert not refused["ok"]
    assert "network interface `no0` does not exist" in refused["reason"]
    assert agent.request(verb="status")["held"] == []


def test_renewal_keeps_an_address_beyond_its_first_lease(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    first = daemon.lease(0.6)
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    with hosts.watch(VIP) as seen:
        while boottime() < first + 2.0:
            daemon.lease(0.6)
            time.sleep(0.1)
        last = boottime()

    status = agent.request(verb="status")
    gaps = [b.at - a.at for a, b in pairwise(seen)]
    report(f"longest silence while renewed: {max(gaps) * 1000:.0f} ms; {status}")
    assert seen[-1].at > last - 0.2
    assert max(gaps) < 0.5
    assert status["late_renewals"] == 0


@BOTH
def test_guard_removes_the_address_at_lease_expiry_and_reports_when(
    hosts: TwoHosts, guard: GuardProcess, ip: str
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    with hosts.watch(ip) as seen:
        until = daemon.lease(1.7, vip="kernel")
        daemon.wait_for_event("attached")
        agent.hold(ip)

        released = daemon.wait_for_event("released")

        gone = hosts.gone_at(ip, timeout=1)
        time.sleep(0.3)  # Any later answer must have time to show.
        assert not _responds_to_ping(hosts, ip)
    late = (released["at"] - until) * 1000
    report(f"{ip}: released {late:.1f} ms after T, {_last_frames(seen, until)}")
    # A late report only delays a failover. The last frame is what must be in time.
    assert until <= released["at"] < until + 0.3
    assert gone < until + 0.3
    assert seen[-1].at > until - 0.1
    assert seen[-1].at < until + 0.02


@BOTH
def test_kernel_expires_the_address_if_the_guard_is_frozen(
    hosts: TwoHosts, guard: GuardProcess, ip: str
) -> None:
    """Packets stop within 20 ms of lease expiry; the address goes within 1.3 s."""
    daemon, agent = guard.connect(), guard.connect()
    with hosts.watch(ip) as seen:
        until = daemon.lease(1.5)
        daemon.wait_for_event("attached")
        agent.hold(ip)

        guard.signal(signal.SIGSTOP)

        gone = hosts.gone_at(ip, timeout=4)
    report(
        f"{ip}: frozen guard: {_last_frames(seen, until)},"
        f" address gone {(gone - until) * 1000:.0f} ms after T"
    )
    assert seen[-1].at < until + 0.02
    assert seen[-1].at > until - 0.8, "it answered until then"
    assert gone <= until + 1.3


def test_kernel_expires_the_address_if_the_guard_is_killed(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    with hosts.watch(VIP) as seen:
        until = daemon.lease(1.5)
        daemon.wait_for_event("attached")
        agent.hold(VIP)

        guard.signal(signal.SIGKILL)

        gone = hosts.gone_at(VIP, timeout=4)
    report(f"killed guard: {_last_frames(seen, until)}, gone {gone - until:.3f} s")
    assert seen[-1].at < until + 0.02
    assert gone <= until + 1.3


def test_guard_restart_within_the_lease_does_not_interrupt_the_address(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3, vip="kernel")
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    with hosts.watch(VIP) as seen:
        guard.signal(signal.SIGKILL)
        guard.start()
        daemon, agent = guard.connect(), guard.connect()
        until = daemon.lease(2, vip="kernel")
        for _ in range(20):
            time.sleep(0.2)
            until = daemon.lease(2, vip="kernel")

    status = agent.request(verb="status")
    gaps = [b.at - a.at for a, b in pairwise(seen)]
    report(f"longest silence across the restart: {max(gaps) * 1000:.0f} ms")
    assert [each["address"] for each in status["held"]] == [VIP]
    assert seen[-1].at > until - 2.1
    assert max(gaps) < 0.5


def test_restarted_guard_without_renewal_releases_at_the_old_deadline(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    until = daemon.lease(2.5, vip="kernel", db="process")
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    with marked_process("db") as process:
        guard.signal(signal.SIGKILL)
        guard.start()

        killed = wait_for_exit(process, timeout=4)

    gone = hosts.gone_at(VIP, timeout=1)
    report(f"after a restart: killed {killed - until:.3f} s, gone {gone - until:.3f} s")
    assert until <= killed < until + 0.5
    assert gone < until + 0.5


def test_expired_lease_releases_immediately(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    """The daemon sends one to give up its lease at shutdown or eviction."""
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(10, vip="kernel")
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    daemon.lease(-1, vip="kernel")

    daemon.wait_for_event("released")
    assert not hosts.has(VIP)
    assert not agent.hold(VIP)["ok"]


def test_lease_expiry_kills_only_resources_of_class_process(
    guard: GuardProcess,
) -> None:
    daemon = guard.connect()
    with marked_process("db") as victim, marked_process("web") as spared:
        until = daemon.lease(0.5, db="process", web="fence")

        killed = wait_for_exit(victim, timeout=3)
        daemon.wait_for_event("released")

        left = count_marked("db")
        assert until <= killed < until + 0.5
        assert left == 0
        assert spared.poll() is None


def test_lease_expiry_kills_unmarked_processes_in_the_cgroup(
    hosts: TwoHosts, tmp_path: Path
) -> None:
    with own_cgroups() as cgroups:
        group = cgroups / "db:1"
        group.mkdir()
        with (
            GuardProcess(hosts, tmp_path, "--cgroup", str(cgroups)) as guard,
            marked_process("other") as victim,
        ):
            daemon = guard.connect()
            (group / "cgroup.procs").write_text(str(victim.pid))
            until = daemon.lease(0.4, 1, **{"db:1": "process"})

            killed = wait_for_exit(victim, timeout=3)

            assert daemon.wait_for_event("released")["at"] < until + 0.5
    report(f"cgroup: killed {(killed - until) * 1000:.1f} ms after T")
    assert until <= killed < until + 0.3


def test_renewal_does_not_restore_an_externally_removed_address(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3)
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    command = ["ip", "-n", hosts.server, "address", "del", f"{VIP}/24", "dev", NIC]
    subprocess.run(command, check=True)
    daemon.lease(3)

    lost = daemon.wait_for_event("lost")
    assert lost == {"event": "lost", "resource": "vip", "address": VIP}
    assert not hosts.has(VIP)


def test_renewal_restores_flushed_nftables_rules(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    """A firewall reload flushes every table, including the guard's."""
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3)
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    nft = ["ip", "netns", "exec", hosts.server, "nft"]
    subprocess.run([*nft, "flush", "ruleset"], check=True)
    daemon.lease(3)
    agent.request(verb="status")

    shown = subprocess.run(
        [*nft, "-j", "list", "set", "ip", "clusterd", "leased"],
        check=True,
        capture_output=True,
        text=True,
    ).stdout
    assert VIP in json.dumps(json.loads(shown))


def test_superseded_daemon_cannot_end_the_lease_of_its_successor(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    former, daemon, agent = guard.connect(), guard.connect(), guard.connect()
    former.lease(3)
    former.wait_for_event("attached")
    daemon.lease(3)
    daemon.wait_for_event("attached")
    agent.hold(VIP)

    former.lease(-5)

    former.wait_for_event("superseded")
    assert hosts.has(VIP)


def test_rapid_renewals_keep_every_address(
    hosts: TwoHosts, guard: GuardProcess
) -> None:
    """Five addresses, IPv4 and IPv6, 200 renewals. The cost is only reported."""
    addresses = (VIP, VIP6, "10.77.0.10", "10.77.0.11", "fd77::a")
    daemon, agent = guard.connect(), guard.connect()
    daemon.lease(3)
    daemon.wait_for_event("attached")
    for ip in addresses:
        assert agent.hold(ip) == {"ok": True}

    costs = []
    for _ in range(200):
        started = boottime()
        daemon.lease(3)
        daemon.request(verb="status")
        costs.append(boottime() - started)

    costs.sort()
    report(f"renewal and status, both ways: p50 {costs[100] * 1e6:.0f} us")
    report(str(agent.request(verb="status")))
    assert [ip for ip in addresses if not hosts.has(ip)] == []


def _last_frames(seen: list[Frame], until: float) -> str:
    words = {}
    for each in seen:
        words[each.kind] = f"{(each.at - until) * 1000:+.1f} ms"
    return f"last frames relative to T: {words}"


def test_guard_without_clients_releases_everything_and_exits(
    hosts: TwoHosts, tmp_path: Path
) -> None:
    with GuardProcess(hosts, tmp_path, "--patience", "0.3") as guard:
        daemon, agent = guard.connect(), guard.connect()
        until = daemon.lease(1)
        daemon.wait_for_event("attached")
        agent.hold(VIP)
        daemon.close()
        agent.close()

        status = guard.wait(10)

    assert status == 0
    assert boottime() >= until + 0.3
    assert not hosts.has(VIP)


@pytest.mark.variation
@BOTH
def test_address_that_a_stop_needs_answers_only_its_own_host(
    hosts: TwoHosts, guard: GuardProcess, ip: str, tmp_path: Path
) -> None:
    gate = tmp_path / "gate"
    settings = Settings(socket=tmp_path / "runner.sock", scratch=tmp_path / "scratch")
    settings.create_directories()
    settings.save()
    stop = ("/bin/sh", "-c", f"touch {gate}; while [ -e {gate} ]; do sleep 0.1; done")
    records = StopRecords.beside(guard.path)
    records.write(StopRecord(instance="hook", command=stop, environment={}))
    daemon, until = guard.connect(), boottime() + 1.0
    stops = {"hook": [0, 60, 0, 60], "vip": [1, 20, 0, 80, "", 60]}
    rules = {"hook": "stop", "vip": "kernel"}
    daemon.send(verb="lease", session=1, until=until, exclusive=rules, stops=stops)
    daemon.wait_for_event("heard")
    assert guard.connect().hold(ip) == {"ok": True}
    own_ping = ["ip", "netns", "exec", hosts.server, "ping", "-c1", "-W1", ip]

    with hosts.watch(ip) as seen:
        wait_until("the stop", gate.exists)
        assert not _responds_to_ping(hosts, ip)
        time.sleep(GUARDED_AFTER_LEASE)
        subprocess.run(own_ping, check=True, capture_output=True)
        gate.unlink()

    daemon.wait_for_event("released")
    assert not hosts.has(ip)
    assert all(each.at < until + BOUNDS.kernel_filter for each in seen)
