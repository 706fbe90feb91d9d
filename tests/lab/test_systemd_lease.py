"""Exclusive resources under a real systemd: nothing restarts them after the lease."""

import json
import os
import sys
from pathlib import Path

import pytest

from tests.lab.systemd_host import can_boot_systemd, systemd_host

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation_except_first,
    pytest.mark.skipif(
        os.geteuid() != 0 or not can_boot_systemd(), reason="needs systemd"
    ),
]
pytest.importorskip("jeepney")

TREE = Path(__file__).resolve().parents[2]
DAEMON = "[Service]\nExecStart=/bin/sleep 1000\n"
ONESHOT = "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
WRAPPER = f"{ONESHOT}ExecStart=/bin/true\n"
OVERRIDE = (
    "[Unit]\nAssertPathExists=\nConditionPathExists=\n"
    "[Service]\nRestart=always\nRestartSec=0\nRestartForceExitStatus=SIGKILL\n"
)
UNITS = {
    "edited.service": DAEMON,
    "edited.service.d/override.conf": OVERRIDE,
    "edited.service.d/~~~~~last.conf": OVERRIDE,
    "sliced.service": f"{DAEMON}Slice=machine.slice\nDelegate=yes\n",
    "busy.service": DAEMON,
    "busy.socket": "[Socket]\nListenStream=/run/busy.sock\n",
    # Its slow start lets the timer fire before `busy.socket` is started.
    "busy-slow.socket": "[Socket]\nListenStream=/run/busy-slow.sock\n"
    "Service=busy.service\nExecStartPost=/bin/sleep 0.3\n",
    "busy.timer": "[Timer]\nOnActiveSec=1ms\nOnUnitInactiveSec=0.1\nAccuracySec=1ms\n",
    "busy.path": "[Path]\nPathExists=/run/busy.flag\n",
    "upholder.service": f"[Unit]\nUpholds=busy.service\n{DAEMON}",
    "accept.socket": "[Socket]\nListenStream=/run/accept.sock\nAccept=yes\n",
    "accept@.service": DAEMON,
    "wrapper.service": f"{WRAPPER}[Unit]\n"
    "Wants=part.service only.service shared.service\n",
    "part.service": f"[Unit]\nPartOf=wrapper.service\n{DAEMON}Restart=always\n"
    "ExecStop=/bin/sleep 0.3\n",
    "only.service": f"{DAEMON}Restart=always\n",
    "shared.service": DAEMON,
    "other.service": f"[Unit]\nWants=shared.service\n{DAEMON}",
    "hollow.service": f"[Unit]\nWants=shared.service\n{WRAPPER}",
    "mounter.service": f"{ONESHOT}ExecStartPre=/bin/mkdir -p /run/disk\n"
    "ExecStart=/bin/mount -t tmpfs t /run/disk\nExecStop=/bin/umount /run/disk\n",
    "spare@.service": "[Service]\nExecStart=/bin/sh -c 'sleep 1003 & exec sleep 1003'\n"
    "KillMode=process\n",
    "steps.service": f"{DAEMON}ExecStartPre=-/bin/sleep 1004\n",
    "legacy.service": f"{DAEMON}Slice=machine.slice\n",
    "late.service": DAEMON,
    "undoing.service": f"{DAEMON}ExecStopPost=-/bin/umount /run/undone\n",
    "tidy.service": f"{DAEMON}ExecStopPost=/bin/rm -f /run/tidy.pid\n",
    "script.service": f"{DAEMON}Restart=always\n",
}
KILL = """
import sys, time
from clusterd.host.systemd.units import UnitLease
for unit in sys.argv[1:]:
    while not UnitLease(unit).kill():
        time.sleep(0.005)
"""
FACTS = """
import dataclasses, json, sys
from clusterd.host.systemd.units import UnitLease
print(json.dumps(dataclasses.asdict(UnitLease(sys.argv[1]).facts()), default=str))
"""
BLOCK_IDLE = """
import sys
from clusterd.host.systemd.unit_boot import block_idle_unit
print(*(block_idle_unit(f"{name}.service") for name in sys.argv[1:]))
"""
CONNECT = "import socket, sys; socket.socket(socket.AF_UNIX).connect(sys.argv[1])"


@pytest.fixture(scope="module")
def host():
    with systemd_host((TREE, Path(sys.prefix), Path(sys.base_prefix))) as booted:
        booted.add(UNITS)
        yield booted


def act(host, *words, expect=0):
    """Run the unit program as for an exclusive resource; return its output."""
    program = (sys.executable, "-m", "clusterd.runner.unit")
    leased = ("env", "CLUSTERD_GUARD=/run/guard", "CLUSTERD_TIMEOUT=40")
    code, output = host.run(*leased, *program, *words)
    assert code == expect, output
    return output


def end_lease(host, *units):
    """Repeat kill passes until nothing is left, as the guard does."""
    assert host.run(sys.executable, "-c", KILL, *units, timeout=20) == (0, "")


def facts(host, unit):
    return json.loads(host.run(sys.executable, "-c", FACTS, unit)[1])


def assert_blocked(host, *units):
    for unit in units:
        host.wait_until(f"systemctl is-active {unit} | grep -qx -e inactive -e failed")
        assert host.run("systemctl", "start", unit)[0] != 0, unit
        assert host.run("systemctl", "show", "-P", "AssertResult", unit)[1] == "no\n"


@pytest.mark.parametrize("unit", ["edited.service", "sliced.service"])
def test_unit_stays_down_whatever_its_settings(host, unit):
    act(host, unit, "start")
    assert facts(host, unit)["has_processes"]

    end_lease(host, unit)

    assert_blocked(host, unit)


def test_monitor_adopts_a_running_unit_and_outsorts_a_later_drop_in(host):
    host.run("systemctl", "start", "late")
    act(host, "late", "status")
    host.add({"late.service.d/~~~~~.conf": OVERRIDE})
    act(host, "late", "status")

    end_lease(host, "late.service")

    assert_blocked(host, "late")


def test_start_fails_if_no_drop_in_can_sort_last(host):
    longest = f"stubborn.service.d/{'~' * 250}.conf"
    host.add({"stubborn.service": DAEMON, longest: OVERRIDE})

    output = act(host, "stubborn", "start", expect=1)

    assert "cannot put stubborn.service under cluster control" in output
    assert host.state("stubborn") == "inactive"


def test_triggers_cannot_revive_a_unit_and_work_again_after_a_start(host):
    triggers = ("busy-slow.socket", "busy.socket", "busy.timer", "busy.path")
    host.run("systemctl", "start", *triggers, "upholder")
    act(host, "busy", "start")

    end_lease(host, "busy.service")
    act(host, "busy", "stop")
    host.run("touch", "/run/busy.flag")
    for each in ("busy", "busy-slow"):
        host.run(sys.executable, "-c", CONNECT, f"/run/{each}.sock")
        host.wait_until(f"systemctl is-failed {each}.socket")
    host.wait_until("systemctl is-failed busy.path")
    assert_blocked(host, "busy")

    host.run("systemctl", "stop", "upholder")
    act(host, "busy", "start")
    assert [host.state(each) for each in triggers] == ["active"] * 4
    host.run("sh", "-c", "rm /run/busy.flag; systemctl kill busy")
    host.wait_until(
        "systemctl show -P SubState busy.timer | grep -qx -e waiting -e running"
    )
    act(host, "busy", "stop")
    assert_blocked(host, "busy")


def test_instances_of_an_accepting_socket_end_with_it(host):
    act(host, "accept.socket", "start")
    running = "systemctl list-units --state=running 'accept@*' | grep -q accept@"
    for end in (end_lease, lambda *_: act(host, "accept.socket", "stop")):
        host.run(sys.executable, "-c", CONNECT, "/run/accept.sock")
        host.wait_until(running)

        end(host, "accept.socket")

        host.wait_until(f"! {running}")
        assert_blocked(host, "accept@1")
        act(host, "accept.socket", "start")


def test_wrapper_covers_its_workers_but_not_shared_services(host):
    host.run("systemctl", "start", "other")
    act(host, "wrapper", "start")
    assert facts(host, "wrapper.service")["has_processes"]
    end_lease(host, "wrapper.service")
    assert_blocked(host, "part", "only")

    act(host, "wrapper", "start")
    host.run("systemctl", "kill", "--signal=KILL", "only")
    host.wait_until("systemctl is-failed only")
    assert "only.service is failed" in act(host, "wrapper", "status", expect=4)

    act(host, "wrapper", "stop")
    assert host.state("part") == "inactive"
    assert host.state("shared") == "active"
    assert "add `PartOf=hollow.service`" in act(host, "hollow", "start", expect=1)


@pytest.mark.parametrize(("unit", "is_killable"), [("undoing", False), ("tidy", True)])
def test_daemon_that_cleans_up_after_itself_needs_its_stop(host, unit, is_killable):
    act(host, unit, "start")

    assert facts(host, f"{unit}.service")["has_processes"] == is_killable


def test_oneshot_with_a_stop_command_is_not_ended_by_killing(host):
    act(host, "mounter", "start")
    found = facts(host, "mounter.service")
    assert not found["has_processes"]
    assert "/run/disk" in found["paths"]

    act(host, "mounter", "stop")

    assert host.run("mountpoint", "-q", "/run/disk")[0] != 0
    assert_blocked(host, "mounter")


def test_stop_ends_processes_that_kill_mode_spares(host):
    act(host, "spare@1", "start")
    host.run("systemctl", "stop", "spare@1")
    assert "processes are still running" in act(host, "spare@1", "status", expect=4)

    act(host, "spare@1", "stop")

    assert host.run("pgrep", "-f", "sleep 1003")[0] == 1


def test_kill_follows_a_start_through_its_commands(host):
    start = "CLUSTERD_GUARD=/run/guard $0 -m clusterd.runner.unit steps start"
    host.run("setsid", "-f", "sh", "-c", f"exec >&- 2>&-; {start}", sys.executable)
    host.wait_until("pgrep -f '^/bin/sleep 1004'")

    end_lease(host, "steps.service")

    assert_blocked(host, "steps")


def test_unit_without_a_record_is_killed_and_a_broken_record_is_no_proof(host):
    host.run("systemctl", "start", "legacy")
    end_lease(host, "legacy.service")
    host.wait_until("systemctl is-failed legacy")

    host.write("/run/systemd/system/legacy.service.d/clusterd-record.json", "{")
    once = (
        "from clusterd.host.systemd.units import *\n"
        "print(UnitLease('legacy.service').kill())"
    )
    assert host.run(sys.executable, "-c", once) == (0, "False\n")


def test_without_cgroups_a_unit_is_released_once_it_has_stopped(host):
    once = (
        "from clusterd.host.systemd.units import *\n"
        "print(UnitLease('tidy.service').kill())"
    )
    hidden = ("unshare", "--mount", "sh", "-c", 'umount -l /sys/fs/cgroup && "$@"', "-")
    act(host, "tidy.service", "start")

    assert host.run(*hidden, sys.executable, "-c", once) == (0, "False\n")
    host.run("systemctl", "stop", "tidy")
    assert host.run(*hidden, sys.executable, "-c", once) == (0, "True\n")


def test_operator_is_led_from_the_assertion_to_a_manual_start(host):
    act(host, "sliced", "stop")
    host.run("systemctl", "start", "sliced")
    status = host.run("systemctl", "status", "--full", "sliced")[1]
    instructions = host.run("cat", status.partition(" file:")[2].split()[0])[1]
    remove, start, give_back = (e for e in instructions.splitlines() if e[:1] == " ")

    assert host.run("sh", "-c", f"{remove} && {start}") == (0, "")

    assert host.clusterctl(*give_back.split()[2:])[0] == 0
    assert host.run("systemctl", "show", "-P", "DropInPaths", "sliced")[1].strip() == ""


def test_unit_without_a_record_is_blocked_on_a_standby_unless_it_runs(host):
    host.add({"idle.service": DAEMON, "manual.service": DAEMON})
    host.run("systemctl", "start", "manual")

    blocked = host.run(sys.executable, "-c", BLOCK_IDLE, "idle", "manual", "absent")
    host.run("systemctl", "daemon-reload")

    assert blocked == (0, "True False False\n")
    assert_blocked(host, "idle")
    act(host, "idle", "start")


def test_init_script_that_redirects_to_systemctl_is_its_unit(host):
    text = "#!/bin/sh\n. /lib/lsb/init-functions\nexit 1\n"
    host.write("/etc/init.d/script", text, 0o755)
    assert host.clusterctl("run", "lsb:script", "start")[0] == 0
    script = ("/etc/init.d/script", "script.service")
    act(host, *script, "status")

    end_lease(host, "script.service")

    assert_blocked(host, "script")
    act(host, *script, "status", expect=3)
    act(host, *script, "start")
    act(host, *script, "stop")
    assert_blocked(host, "script")


def test_init_script_that_does_not_use_its_unit_keeps_its_exit_codes(host):
    text = (
        "#!/bin/sh\nSYSTEMCTL_SKIP_REDIRECT=1\n. /lib/lsb/init-functions\ncase $1 in\n"
        "start) touch /run/own;; stop) rm /run/own;;\n"
        "*) test -e /run/own || exit 2;; esac\n"
    )
    host.write("/etc/init.d/own", text, 0o755)

    for action, code in (("start", 0), ("status", 0), ("stop", 0), ("status", 2)):
        act(host, "/etc/init.d/own", "own.service", action, expect=code)


@pytest.mark.skipif(
    not any(Path("/etc/postgresql").glob("*/main")), reason="needs Debian's postgresql"
)
def test_debian_postgresql_ends_with_the_lease(host):
    (version,) = (each.name for each in Path("/etc/postgresql").iterdir())
    worker = f"postgresql@{version}-main.service"
    act(host, "postgresql", "start")
    assert host.run("pg_isready")[0] == 0
    assert facts(host, "postgresql.service")["has_processes"]

    end_lease(host, "postgresql.service")

    assert_blocked(host, worker)
    assert host.run("pg_isready")[0] != 0
    assert worker in act(host, "postgresql", "status", expect=3)
    act(host, "postgresql", "stop")
    act(host, "postgresql", "start")
    assert host.run("pg_isready")[0] == 0
    act(host, "postgresql", "stop")
    assert host.run("pgrep", "postgres")[0] == 1


@pytest.mark.long
def test_timer_that_elapsed_while_blocked_fires_again_after_a_start(host):
    timer = "[Timer]\nOnCalendar=*:*:*\nAccuracySec=1ms\n"
    host.add({"ticked.service": DAEMON, "ticked.timer": timer})
    act(host, "ticked", "stop")
    host.run("systemctl", "start", "ticked.timer")
    host.wait_until("systemctl show -P AssertTimestamp ticked | grep -q .")
    assert host.state("ticked") == "inactive"

    act(host, "ticked", "start")
    first = host.run("systemctl", "show", "-P", "MainPID", "ticked")[1].strip()
    host.run("kill", first)

    host.wait_until(f"systemctl show -P MainPID ticked | grep -qvx -e 0 -e {first}")
    host.run("systemctl", "stop", "ticked.timer")


def test_mount_unit_is_blocked_after_its_stop(host):
    unit = r"run-my\x2ddisk.mount"
    host.add({unit: "[Mount]\nWhat=tmpfs\nWhere=/run/my-disk\nType=tmpfs\n"})
    act(host, unit, "start")
    found = facts(host, unit)
    assert (found["has_processes"], found["paths"]) == (False, ["/run/my-disk"])

    act(host, unit, "stop")

    assert_blocked(host, unit)


def test_api_service_monitor_puts_its_unit_under_the_lease(host):
    host.add({"served.service": DAEMON})
    host.run("systemctl", "start", "served")
    variables = (
        "CLUSTERD_GUARD=/run/guard",
        "OCF_RESKEY_unit=served",
        "HA_RSCTMP=/run",
    )
    agent = (sys.executable, str(TREE / "resource_agents/ApiService"))
    monitor = ("env", *variables, "OCF_RESOURCE_INSTANCE=api", *agent, "monitor")
    assert host.run(*monitor) == (0, "")
    host.add({"served.service.d/~~~~~.conf": OVERRIDE})
    assert host.run(*monitor) == (0, "")

    end_lease(host, "served.service")

    assert_blocked(host, "served")
