"""Measure a real guard that holds 1,000 addresses. Needs root.

Run as `python -m tests.bench.many_addresses`.
"""

import signal
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from tests.lab.guard_process import GuardProcess, report
from tests.lab.two_hosts import NIC, TwoHosts, boottime

COUNT, LEASE, HEARTBEAT = 1000, 3.0, 0.25


def measure(hosts, guard, pattern, prefix):
    def renew():
        started = boottime()
        daemon.lease(LEASE)
        daemon.wait_for_event("heard")
        return (boottime() - started) * 1000

    def in_server(*command):
        words = ["ip", "netns", "exec", hosts.server, *command]
        return subprocess.check_output(words, text=True)

    daemon, agent = guard.connect(), guard.connect()
    started = renewed = boottime()
    renew()
    for number in range(COUNT):
        ip = pattern.format(1 + number // 250, 1 + number % 250)
        request = {"resource": f"vip{number}", "address": ip, "prefix": prefix}
        assert agent.request(verb="hold", nic=NIC, **request)["ok"]
        if boottime() - renewed > HEARTBEAT:
            renewed = boottime()
            renew()
    report(f"  hold, one by one: {boottime() - started:.1f} s")

    renewals = []
    for _ in range(24):
        renewals.append(renew())
        time.sleep(max(0.0, HEARTBEAT - renewals[-1] / 1000))
    median = statistics.median(renewals)
    report(f"  renewal: median {median:.0f} ms, worst {max(renewals):.0f} ms")

    renew()
    in_server("nft", "flush", "ruleset")
    report(f"  renewal after a flush: {renew():.0f} ms")

    started = boottime()
    guard.signal(signal.SIGKILL)
    guard.start()
    daemon = guard.connect()
    renew()
    report(
        f"  from SIGKILL to a new guard's first renewal: {boottime() - started:.2f} s"
    )
    assert in_server("ip", "address").count("dynamic") == COUNT

    until = daemon.lease(1.0)
    released = daemon.wait_for_event("released")["at"]
    report(f"  all removed: {(released - until) * 1000:.0f} ms after the lease")
    assert "dynamic" not in in_server("ip", "address")


def main():
    for name, pattern, prefix in (
        ("IPv4", "10.88.{}.{}", 16),
        ("IPv6", "fd77::1:{}:{}", 64),
    ):
        report(name)
        with (
            tempfile.TemporaryDirectory(dir="/run") as directory,
            TwoHosts() as hosts,
            GuardProcess(hosts, Path(directory)) as guard,
        ):
            measure(hosts, guard, pattern, prefix)


if __name__ == "__main__":
    main()
