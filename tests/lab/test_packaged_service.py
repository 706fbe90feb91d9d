"""The packaged unit files under a real systemd, with a cgroup per resource."""

import json
import os
import shlex
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.rack import STOP_WITHOUT_DRAIN
from scripts.lab.waiting import wait_until
from tests.lab.systemd_host import (
    BIND_MOUNTS,
    PROGRAMS,
    UNITS,
    SystemdHost,
    can_boot_systemd,
    ctl,
    host_disk,
    install,
    systemd_host,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(
        os.geteuid() != 0 or not can_boot_systemd(), reason="needs systemd"
    ),
]

TIMEOUT = 30.0
MASK = (
    "ln -sf /dev/null /etc/systemd/system/clusterd.service && systemctl daemon-reload"
)
CONFIGURATION = """\
cluster: {name: demo}
resources:
  job:
    agent: clusterd:Process
    params: {command: sh -c "env -i setsid sleep 1001 & exec sleep 1000"}
  web: {agent: systemd:web}
"""
"""One process leaves its session and environment; only its cgroup identifies it."""


@pytest.fixture
def host() -> Iterator[SystemdHost]:
    """Boot a host that runs the service as a one-node cluster."""
    with systemd_host(BIND_MOUNTS) as booted:
        install(booted)
        yield booted


def configure(host: SystemdHost) -> None:
    """Apply the configuration and wait for the transition."""
    host.run("sh", "-c", f"printf %s {shlex.quote(CONFIGURATION)} >/etc/demo.yaml")
    ctl(host, "config apply /etc/demo.yaml --yes --wait")


def processes(host: SystemdHost, name: str = "job") -> list[int]:
    """Return the PIDs that `resource show` reports for a resource."""
    (shown,) = json.loads(ctl(host, f"resource show {name} -o json"))["items"]
    return [pid for usage in shown["usage"] for pid in usage["pids"]]


@pytest.mark.in_gate
def test_lease_expiry_kills_unmarked_processes_and_units(host: SystemdHost) -> None:
    configure(host)
    before, unit = processes(host), processes(host, "web")
    assert len(before) == len(unit) == 2

    assert host.run("sh", "-c", STOP_WITHOUT_DRAIN)[0] == 0
    alive = " ".join(f"/proc/{pid}" for pid in (*before, *unit))
    deadline = time.monotonic() + TIMEOUT
    while host.run("sh", "-c", f"ls -d {alive} 2>&1 | grep -v cannot")[0] == 0:
        assert time.monotonic() < deadline, "the guard left processes running"
        time.sleep(0.1)

    # systemd can start the daemon although its child cgroups are in use.
    assert host.run("systemctl", "start", "clusterd")[0] == 0
    while len(after := processes(host)) != 2:
        assert time.monotonic() < deadline, "the resource was not restarted"
        time.sleep(0.1)
    assert not {*before} & {*after}


def test_reload_replaces_only_the_daemon_and_systemd_supervises_the_new_one(
    host: SystemdHost,
) -> None:
    configure(host)
    before, first = processes(host), main_process(host)

    assert host.run("systemctl", "reload", "clusterd")[0] == 0
    ctl(host, "wait")
    second = wait_for_new_main_process(host, first)
    ctl(host, "wait")
    assert processes(host) == before
    assert host.run("systemctl", "is-active", "clusterd")[0] == 0

    host.run("kill", "-KILL", str(second))
    wait_for_new_main_process(host, second)
    assert host.run("systemctl", "start", "clusterd")[0] == 0  # Waits for the restart.
    ctl(host, "wait")
    assert host.run("systemctl", "stop", "clusterd")[0] == 0
    assert host.run("pgrep", "-f", "bin/clusterd ")[0] == 1

    # The stop has drained the node, and the start ends that.
    assert host.run("pgrep", "sleep")[0] == 1
    assert host.run("systemctl", "start", "clusterd")[0] == 0
    wait_until("the unit's start", lambda: processes(host, "web"), timeout=TIMEOUT)
    history = ctl(host, "history")
    assert "stop web n1" in history
    assert "failed" not in history


def guard_process(host: SystemdHost, former: int = 0) -> int:
    """Wait until a guard other than `former` is in the guard's unit; return its PID."""
    members = "/sys/fs/cgroup/system.slice/clusterd-guard.service/cgroup.procs"
    script = f"pgrep -f 'm clusterd[.]guard' | grep -vx {former} | grep -xf {members}"
    host.wait_until(script)
    return int(host.run("sh", "-c", script)[1])


def test_every_guard_moves_to_its_unit_and_is_restarted_without_a_daemon(
    host: SystemdHost,
) -> None:
    configure(host)
    first = guard_process(host)
    options = host.run("cat", f"/proc/{first}/cmdline")[1]
    assert "--cgroup" in options

    ctl(host, "node reload --process guard")
    reloaded = guard_process(host, first)
    host.run("kill", "-STOP", str(reloaded))
    replaced = guard_process(host, reloaded)
    assert host.run("systemctl", "restart", "clusterd-guard")[0] == 0
    assert guard_process(host) == replaced

    ctl(host, "wait web --for started")
    host.wait_until("systemctl is-active web")
    before = processes(host, "web")
    host.run("sh", "-c", f"{MASK}; systemctl kill -s KILL clusterd clusterd-guard")
    restarted = guard_process(host, replaced)

    host.wait_until(f"! ls -d /proc/{before[0]}")
    assert host.run("cat", f"/proc/{restarted}/cmdline")[1] == options
    assert "SCHED_RR" in host.run("chrt", "-p", str(restarted))[1]
    assert host.run("grep", "^VmLck:.*[1-9]", f"/proc/{restarted}/status")[0] == 0


def test_health_names_the_units_that_a_reboot_or_a_kill_would_need(
    host: SystemdHost,
) -> None:
    def health():
        output = host.run(f"{PROGRAMS}/clusterctl", "cluster", "health")[1]
        return " ".join(output.split())

    assert "clusterd.service is not enabled on n1" in health()
    assert "is not running on n1" not in health()

    host.run("systemctl", "enable", "clusterd")
    host.run("systemctl", "stop", "clusterd-guard")

    assert "not enabled" not in health()
    assert "clusterd-guard.service is not running on n1" in health()


def test_status_shows_why_the_daemon_refused_to_start(host: SystemdHost) -> None:
    host.run("systemctl", "stop", "clusterd")
    host.run("chmod", "644", "/var/lib/clusterd/tls/node.key")
    assert host.run("systemctl", "start", "clusterd")[0] != 0
    host.run("journalctl", "--sync")

    output = host.run(f"{PROGRAMS}/clusterctl", "status")[1]

    assert "accessible to other users" in " ".join(output.split())


def main_process(host: SystemdHost) -> int:
    """Return the daemon's MainPID, or 0 if it has none."""
    return int(host.run("systemctl", "show", "-P", "MainPID", "clusterd")[1])


def wait_for_new_main_process(host: SystemdHost, former: int) -> int:
    """Wait until MainPID differs from `former`, and return it."""
    deadline = time.monotonic() + TIMEOUT
    while (found := main_process(host)) in (0, former):
        assert time.monotonic() < deadline, "no new main process"
        time.sleep(0.1)
    return found


def test_stopping_the_drain_unit_puts_the_node_in_standby_until_reboot(
    host: SystemdHost,
) -> None:
    """At shutdown, systemd stops this unit before the daemon and the network."""
    configure(host)

    assert host.run("systemctl", "stop", "clusterd-drain")[0] == 0

    status = json.loads(ctl(host, "status -o json"))
    assert {each["state"] for each in status["resources"]} == {"stopped"}
    (hold,) = status["holds"]
    assert (hold["kind"], hold["until_reboot"]) == ("standby", True)

    assert host.run("systemctl", "start", "clusterd-drain")[0] == 0  # A soft reboot.
    wait_until("its end", lambda: not json.loads(ctl(host, "status -o json"))["holds"])


def test_containers_and_sessions_stop_after_the_drain_unit(host: SystemdHost) -> None:
    """Units stop in reverse start order, hence `Before=`."""
    for engine in ("libpod", "docker", "session"):
        order, scope = f"{engine}-.scope.d/clusterd.conf", f"{engine}-5e12.scope"
        host.add({order: (UNITS / order).read_text()})
        words = ("systemd-run", "--scope", f"--unit={scope}", "systemctl", "show")

        code, output = host.run(*words, "--property=Before", scope)

        assert code == 0, output
        assert "clusterd-drain.service" in output


REBOOTED = """\
cluster: {name: demo}
resources:
  base: {agent: systemd:base}
  found: {agent: systemd:found}
  script: {agent: lsb:script}
  wrapper: {agent: systemd:wrapper}
groups:
  stack: {members: [base, found, script, wrapper]}
"""


def logging_unit(name, dependencies=""):
    """Return a service that logs its start, and its stop with the daemon's state."""
    return (
        f"[Unit]\n{dependencies}\n[Service]\nExecStart=/bin/sleep 1000\n"
        f"ExecStartPre=/bin/sh -c 'echo start {name} >>/var/log/units'\n"
        f"ExecStop=/bin/sh -c 'echo stop {name} $(systemctl is-active clusterd)"
        " >>/var/log/units'\n"
    )


def reboot(host: SystemdHost) -> None:
    """Run `systemctl reboot`, and wait until the host has ended."""
    host.run("systemctl", "reboot")
    deadline = time.monotonic() + TIMEOUT
    while Path(f"/proc/{host.pid}").exists():
        if time.monotonic() > deadline:
            diagnostics = "systemctl list-jobs; ps ax; journalctl -n 40"
            pytest.fail(host.run("sh", "-c", diagnostics)[1])
        time.sleep(0.1)


def test_guard_with_a_hanging_stop_does_not_delay_a_reboot(host: SystemdHost) -> None:
    """At the end of a shutdown, systemd waits 90 s for a process to obey SIGTERM."""
    commands = {"start_command": "true", "stop_command": "sleep 1003"}
    resources = {"hook": {"agent": "clusterd:Script", "params": commands}}
    host.write("/etc/demo.yaml", json.dumps({"resources": resources}))
    ctl(host, "config apply /etc/demo.yaml --yes --wait")
    assert host.run("sh", "-c", STOP_WITHOUT_DRAIN)[0] == 0
    host.wait_until("pgrep -f '^sleep 1003'")

    reboot(host)


def test_drain_of_a_masked_service_does_not_delay_a_reboot(host: SystemdHost) -> None:
    """The drain stops units over D-Bus, so the bus must outlive it."""
    host.write("/etc/demo.yaml", "resources: {web: {agent: systemd:web}}")
    ctl(host, "config apply /etc/demo.yaml --yes --wait")
    assert host.run("sh", "-c", MASK)[0] == 0

    reboot(host)


@pytest.mark.in_gate
def test_reboot_stops_units_in_order_and_enabled_units_stay_down_at_boot() -> None:
    """Covers a unit found running, an init script and a wrapper with a worker."""
    with host_disk() as disk:
        with systemd_host(BIND_MOUNTS, disk) as host:
            install(host)
            script = "#!/bin/sh\n. /lib/lsb/init-functions\nexit 1\n"
            host.write("/etc/init.d/script", script, 0o755)
            host.add(
                {
                    **{
                        f"{e}.service": logging_unit(e)
                        for e in ("base", "found", "script")
                    },
                    "worker.service": logging_unit("worker", "PartOf=wrapper.service"),
                    "wrapper.service": "[Unit]\nWants=worker.service\n[Service]\n"
                    "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
                    "nightly.timer": "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n"
                    "Unit=found.service\n",
                }
            )
            enabled = ("base", "wrapper", "nightly.timer", "clusterd")
            host.run("systemctl", "add-wants", "multi-user.target", *enabled)
            host.run("systemctl", "start", "base", "found")
            host.write("/etc/demo.yaml", REBOOTED)

            applied = ctl(host, "config apply /etc/demo.yaml --yes --wait")
            health = host.run(f"{PROGRAMS}/clusterctl", "cluster", "health")[1]

            for unit in ("base.service", "wrapper.service", "nightly.timer"):
                assert f"systemctl disable {unit}" in applied
                assert f"systemctl disable {unit}" in health
            assert "script.service" not in health
            host.wait_until("test -d /var/lib/clusterd/boot-blocks/worker.service.d")
            host.write("/var/log/units", "")
            reboot(host)

        with systemd_host(BIND_MOUNTS, disk) as host:
            host.wait_until("systemctl is-active clusterd")
            ctl(host, "wait")
            host.wait_until("systemctl is-active worker")
            # The last start has taken effect before its result is in the log.
            host.wait_until("journalctl -b -u clusterd | grep -q 'wrapper started on'")
            log = host.run("cat", "/var/log/units")[1].splitlines()
            journal = host.run("journalctl", "-b", "-u", "clusterd")[1]

    order = ["base", "found", "script", "worker"]
    assert log[:4] == [f"stop {each} active" for each in reversed(order)]
    assert log[4:] == [f"start {each}" for each in order]
    for each in ("base", "found", "script", "wrapper"):
        assert f"{each} started on" in journal, "the cluster started it, not systemd"
