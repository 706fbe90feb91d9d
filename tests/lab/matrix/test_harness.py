"""The observer detects a double run, and a lab host cannot change this machine."""

import contextlib
from pathlib import Path

import pytest

from scripts.lab.host import LabError
from scripts.lab.rack import call
from scripts.lab.waiting import wait_until
from tests.lab.matrix.kinds import KINDS
from tests.lab.matrix.scenario import booted

pytestmark = [pytest.mark.lab, pytest.mark.variation]

ONE_PER_PROBE = (
    "unit-plain",
    "ocf-no-process",
    "vip-ipv4",
    "vip-ipv6",
    "filesystem",
    "postgresql",
)


@pytest.fixture(scope="module")
def scenario(prerequisites, tmp_path_factory):
    kinds = [kind for kind in KINDS if kind.name in ONE_PER_PROBE]
    with booted(tmp_path_factory.mktemp("harness"), kinds) as running:
        yield running


def test_observer_reports_double_run_on_a_host_that_is_cut_off(scenario):
    scenario.victim.cut_off()
    scenario.start_by_hand(scenario.victim)
    assert not scenario.evaluate().failed

    scenario.start_by_hand(scenario.first_host)
    scenario.await_active(scenario.kinds, [scenario.victim], "has ended")

    problems = scenario.evaluate().problems
    for name in ONE_PER_PROBE:
        assert problems[name], name
        assert all(each.startswith("overlap") for each in problems[name]), problems


def test_host_has_no_access_to_machine_wide_state(scenario):
    host = scenario.first_host
    writable = ("find", "/proc/sys", "/sys/kernel", "/sys/power", "-type", "f")
    found = host.run("sh", "-c", '"$@" -writable 2>/dev/null || true', "-", *writable)

    assert found
    assert all(each.startswith("/proc/sys/net/") for each in found.split())
    assert host.run("find", "/dev", "-type", "b").split() == scenario.rack.devices
    cgroup = Path(f"/proc/{host.pid}/cgroup").read_text()
    assert f"{scenario.rack.cgroup.name}/{host.name}/" in cgroup


def test_reboot_keeps_the_disk_and_leaves_this_machine_alone(scenario):
    host = scenario.rack.hosts[-1]
    boot_id = ("cat", "/proc/sys/kernel/random/boot_id")
    first_boot, mounts = host.run(*boot_id), Path("/proc/mounts").read_text()
    host.run("touch", "/etc/lab-kept", "/run/lab-lost")

    with contextlib.suppress(LabError):  # The reboot may end the command.
        host.run("systemctl", "reboot")
    wait_until("the reboot", lambda: host.resets == ["reboot"], timeout=60)
    host.await_boot()

    assert host.run(*boot_id) != first_boot
    assert host.path("/etc/lab-kept").exists()
    assert not host.path("/run/lab-lost").exists()
    assert not Path("/etc/lab-kept").exists()
    assert Path("/proc/mounts").read_text() == mounts
    assert "loop0.img" in call("losetup", *scenario.rack.devices)
