"""systemd units as resources, run through the executor and the runner."""

import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.systemd_host import SystemdHost, can_boot_systemd, systemd_host

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation_except_first,
    pytest.mark.skipif(
        os.geteuid() != 0 or not can_boot_systemd(), reason="needs systemd"
    ),
]
pytest.importorskip("jeepney")

TREE = Path(__file__).resolve().parents[2]
UNITS = {
    "web.service": "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\n",
    "slow.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
    "ExecStart=/bin/sleep 1\nExecStop=/bin/sleep 0.5\n",
    "stack.service": "[Unit]\nRequires=engine.service\nAfter=engine.service\n"
    "[Service]\nExecStart=/bin/sleep 1000\n",
    "engine.service": "[Service]\nExecStart=/bin/sleep 1000\n"
    "ExecStartPre=/bin/sh -c 'while test -e /run/held; do sleep 0.1; done'\n",
    "never.service": "[Service]\nType=notify\nExecStart=/bin/sleep 1000\n",
    "bad.service": "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'exit 4'\n",
    "typo.service": "[Service]\nExecStart=/bin/sleep 1000\n"
    "ExecStartPre=/bin/sh -c 'echo unknown directive >&2; exit 3'\n",
    "api.service": "[Service]\nWorkingDirectory=/srv\nRestart=always\n"
    f"ExecStart={sys.executable} -m http.server 8081 --bind 127.0.0.1\n",
    "many@.service": "[Service]\nExecStart=/bin/sleep 10%i\n",
    "gate.service": "[Service]\nType=oneshot\nExecStart=/bin/cat /run/gate\n",
    "queued.service": "[Unit]\nWants=gate.service\nAfter=gate.service\n"
    "[Service]\nExecStart=/bin/sleep 1000\n",
}
KILL_PASSES = """
import sys, time
from pathlib import Path
from clusterd.host.resources.owned_objects import OwnedObjects
from clusterd.host.resources.killing import kill_pass
owned = OwnedObjects(Path("/run/belongings"))
owned.record_call("it", ["clusterd.runner.unit", sys.argv[1], "start"], {})
while kill_pass(["it"], None, owned):
    time.sleep(0.005)
"""


@pytest.fixture(scope="module")
def host() -> Iterator[SystemdHost]:
    """Boot a host with these units."""
    with systemd_host((TREE, Path(sys.prefix), Path(sys.base_prefix))) as booted:
        booted.add(UNITS)
        yield booted


def test_start_and_stop_are_idempotent(host: SystemdHost) -> None:
    """Exit status 2 means "not running"."""
    actions = ("monitor", "start", "start", "monitor", "stop", "stop", "monitor")
    codes = [host.clusterctl("run", "systemd:web", each)[0] for each in actions]

    assert codes == [2, 0, 0, 0, 0, 0, 2]


def test_restart_setting_is_disabled_between_start_and_stop(host: SystemdHost) -> None:
    host.clusterctl("run", "systemd:web", "start")
    during = host.run("systemctl", "show", "-P", "Restart", "web")[1].strip()
    host.clusterctl("run", "systemd:web", "stop")
    after = host.run("systemctl", "show", "-P", "Restart", "web")[1].strip()

    assert (during, after) == ("no", "always")


@pytest.mark.variation
def test_start_and_stop_wait_for_the_job_to_finish(host: SystemdHost) -> None:
    began = time.monotonic()
    code, _ = host.clusterctl("run", "systemd:slow", "start")

    assert code == 0
    assert time.monotonic() - began >= 1.0
    assert host.state("slow") == "active"
    assert host.clusterctl("run", "systemd:slow", "stop")[0] == 0
    assert host.state("slow") == "inactive"


@pytest.mark.variation
def test_monitor_waits_for_an_activating_unit(host: SystemdHost) -> None:
    host.run("systemctl", "start", "--no-block", "slow")

    assert host.clusterctl("run", "systemd:slow", "monitor")[0] == 0
    host.clusterctl("run", "systemd:slow", "stop")


@pytest.mark.variation
def test_monitor_waits_briefly_for_the_restart_of_a_required_unit(host):
    host.clusterctl("run", "systemd:stack", "start")
    host.run("sh", "-c", "touch /run/held; systemctl restart --no-block engine")
    host.wait_until("! systemctl is-active stack")

    stuck, _ = host.clusterctl("run", "systemd:stack", "monitor", "--timeout", "4s")
    host.run("systemd-run", "sh", "-c", "sleep 2; rm /run/held")
    restarted, _ = host.clusterctl("run", "systemd:stack", "monitor")
    host.clusterctl("run", "systemd:stack", "stop")
    host.run("systemctl", "stop", "engine")

    assert (stuck, restarted) == (2, 0)


def test_start_timeout_cancels_the_job(host: SystemdHost) -> None:
    code, text = host.clusterctl("run", "systemd:never", "start", "--timeout", "1500ms")

    assert code == 124, text
    assert host.run("systemctl", "list-jobs")[1].startswith("No jobs")
    assert host.clusterctl("run", "systemd:never", "stop")[0] == 0
    assert host.state("never") == "inactive"


@pytest.mark.parametrize(
    "then", ["monitor", "start", pytest.param("stop", marks=pytest.mark.long)]
)
def test_queued_start_is_blocked_at_lease_expiry(host: SystemdHost, then: str) -> None:
    """There is no process to kill yet. A start or a stop lifts the block."""
    start = "CLUSTERD_RESOURCE=it $0 -m clusterd.runner.unit queued start"
    host.run("mkfifo", "/run/gate")
    host.run(
        "setsid", "-f", "sh", "-c", f"exec >/dev/null 2>&1; {start}", sys.executable
    )
    host.wait_until("systemctl list-jobs | grep -q queued")

    assert host.run(sys.executable, "-c", KILL_PASSES, "queued") == (0, "")
    host.run("sh", "-c", "systemctl daemon-reload; echo >/run/gate")
    host.wait_until("! systemctl list-jobs | grep -q queued")

    assert host.state("queued") == "inactive"
    host.run("sh", "-c", "rm /run/gate; systemctl reset-failed")
    code, text = host.clusterctl("run", "systemd:queued", then)
    assert code == (2 if then == "monitor" else 0), text
    is_blocked = host.run("systemctl", "restart", "queued")[0] != 0
    assert is_blocked == (then == "monitor")
    host.clusterctl("run", "systemd:queued", "stop")


@pytest.mark.parametrize(
    ("name", "unit"),
    [
        pytest.param("web", "web", marks=pytest.mark.long),
        ("www", "web"),
        ("lots@7", "many@7"),
    ],
)
def test_unit_configured_by_alias_is_killed_at_lease_expiry(
    host: SystemdHost, name: str, unit: str
) -> None:
    """For example, `mysql` is an alias of `mariadb`, and only that has a cgroup."""
    links = "ln -sf web.service www.service; ln -sf many@.service lots@.service"
    host.run("sh", "-c", f"cd /etc/systemd/system; {links}; systemctl daemon-reload")
    assert host.clusterctl("run", f"systemd:{name}", "start")[0] == 0

    assert host.run(sys.executable, "-c", KILL_PASSES, name) == (0, "")

    host.wait_until(f"systemctl is-failed {unit}")
    assert "Assertion failed" in host.run("systemctl", "restart", unit)[1]
    host.clusterctl("run", f"systemd:{name}", "stop")


@pytest.mark.parametrize(("guard", "restart"), [("/run/g", "no"), ("", "always")])
def test_probe_disables_restart_only_for_a_leased_unit(
    host: SystemdHost, guard: str, restart: str
) -> None:
    host.run("sh", "-c", "systemctl reset-failed; systemctl start web")
    probe = (sys.executable, "-m", "clusterd.runner.unit", "web", "status")

    assert host.run("env", f"CLUSTERD_GUARD={guard}", *probe) == (0, "")

    assert host.run("systemctl", "show", "-P", "Restart", "web")[1].strip() == restart
    host.clusterctl("run", "systemd:web", "stop")


@pytest.mark.variation
def test_failed_job_reports_its_result_and_exit_status(host: SystemdHost) -> None:
    code, text = host.clusterctl("run", "systemd:bad", "start")

    assert code == 1
    assert "bad.service: start job failed with result `failed`" in text
    assert "exit status 4" in host.clusterctl("run", "systemd:bad", "monitor")[1]


@pytest.mark.variation
def test_failed_start_has_the_message_and_status_of_the_command_that_failed(host):
    start, monitor = (
        host.clusterctl("run", "systemd:typo", each)[1] for each in ("start", "monitor")
    )

    assert "result `failed`: unknown directive" in start
    assert "exit status 3 of ExecStartPre=" in monitor


@pytest.mark.variation
def test_template_instance_starts_and_stops(host: SystemdHost) -> None:
    assert host.clusterctl("run", "systemd:many@7", "start")[0] == 0
    assert host.state("many@7") == "active"
    assert host.clusterctl("run", "service:many@7", "stop")[0] == 0


def test_unknown_unit_is_not_installed_and_a_similar_name_is_suggested(
    host: SystemdHost,
) -> None:
    code, text = host.clusterctl("run", "systemd:wep", "start")

    assert code == 5
    assert "Did you mean systemd:web?" in text


@pytest.mark.variation
def test_monitor_survives_a_restart_of_systemd_and_dbus(host: SystemdHost) -> None:
    host.clusterctl("run", "systemd:web", "start")
    again = "systemctl daemon-reexec & systemctl restart dbus.service & wait"
    host.run("sh", "-c", f"({again}) >/dev/null 2>&1 &")

    codes = [host.clusterctl("run", "systemd:web", "monitor")[0] for _ in range(3)]

    assert codes == [0, 0, 0]
    host.clusterctl("run", "systemd:web", "stop")


def test_start_reports_the_main_pid_to_watch(host: SystemdHost) -> None:
    program = "CLUSTERD_WATCH=/run/watched exec $0 -m clusterd.runner.unit web start"
    code, text = host.run("sh", "-c", program, sys.executable)

    assert code == 0, text
    main_pid = host.run("systemctl", "show", "-P", "MainPID", "web")[1]
    assert host.run("cat", "/run/watched")[1] == main_pid
    host.clusterctl("run", "systemd:web", "stop")


@pytest.mark.long
def test_api_service_monitor_fails_if_its_active_unit_hangs(host: SystemdHost) -> None:

    def run(action: str, *more: str) -> int:
        words = ("unit=api", "url=http://127.0.0.1:8081/", "timeout=500ms", *more)
        return host.clusterctl("run", "clusterd:ApiService", action, *words)[0]

    assert [run(each) for each in ("monitor", "start", "start", "monitor")] == [
        2,
        0,
        0,
        0,
    ]
    assert host.run("systemctl", "show", "-P", "Restart", "api")[1].strip() == "no"

    assert host.run("systemctl", "kill", "--signal=STOP", "api")[0] == 0
    assert run("monitor", "failures=1") == 1
    assert [run(each) for each in ("stop", "monitor", "start", "monitor")] == [
        0,
        2,
        0,
        0,
    ]

    # A unit that was restarted externally is recognized as running.
    assert host.run("systemctl", "restart", "api")[0] == 0
    assert run("monitor") == 0
    assert run("stop") == 0
    assert host.state("api") in ("inactive", "failed")


@pytest.mark.variation
def test_process_agent_logs_to_the_journal_with_tag_and_priority(
    host: SystemdHost,
) -> None:

    def run(action: str, program: str) -> tuple[int, str]:
        words = (f"command=sh -c '{program}'", "log_file=journal", "--instance", "shop")
        return host.clusterctl("run", "clusterd:Process", action, *words)

    program = 'echo up; echo "<3>down" >&2; exec sleep 600'
    assert run("start", program)[0] == 0
    host.run("journalctl", "--sync")
    logged = [
        host.run("journalctl", "-t", "shop", "-o", "cat", "-p", priority)[1].split()
        for priority in ("info", "err")
    ]

    assert logged == [["up", "down"], ["down"]]
    assert run("stop", program)[0] == 0
    assert "see `journalctl -t shop`" in run("start", "exit 3")[1]
