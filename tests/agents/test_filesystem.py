"""The Filesystem agent, in a mount namespace of its own."""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource

DEAD_SERVER = Path(__file__).with_name("dead_server.py")

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
    pytest.mark.skipif(os.getuid() != 0, reason="only root may mount"),
]


@pytest.fixture
def mounted(tmp_path: Path) -> Iterator[Resource]:
    """Describe a file system in memory, where no mount reaches this machine."""
    keeper = subprocess.Popen(
        ["unshare", "--mount", "sh", "-c", "echo up; exec sleep 600"],
        stdout=subprocess.PIPE,
    )
    try:
        assert keeper.stdout is not None
        with keeper.stdout as pipe:
            assert pipe.readline() == b"up\n"
        (tmp_path / "a b").mkdir()
        yield Resource(
            agent=AGENTS / "Filesystem",
            directory=tmp_path / "run",
            parameters={
                "device": "tmpfs",
                "fstype": "tmpfs",
                "directory": str(tmp_path / "a b"),
                "signal_delay": "200ms",
            },
            inside=("nsenter", f"--mount=/proc/{keeper.pid}/ns/mnt"),
        )
    finally:
        keeper.kill()
        keeper.wait()


def inside(resource: Resource, *command: str) -> str:
    """Run a command where the resource is; return what it prints."""
    return subprocess.check_output([*resource.inside, *command], text=True)


def use(resource: Resource, script: str) -> subprocess.Popen[bytes]:
    """Run a shell in the mounted directory; return when it is there."""
    inside = f"cd '{resource.parameters['directory']}' && echo here; {script}"
    process = subprocess.Popen(
        [*resource.inside, "sh", "-c", inside], stdout=subprocess.PIPE
    )
    assert process.stdout is not None
    with process.stdout as pipe:
        assert pipe.readline() == b"here\n"
    return process


def test_lifecycle_with_read_and_write_checks(mounted: Resource) -> None:
    codes = [mounted.run(a).code for a in ("monitor", "stop", "start", "start")]
    codes += [mounted.run("monitor", level=level).code for level in (0, 10, 20)]
    codes += [mounted.run(action).code for action in ("stop", "stop", "monitor")]

    assert codes == [7, 0, 0, 0, 0, 0, 0, 0, 0, 7]


ODD_MOUNTS = {
    "empty source": ("", "plain"),
    "form feed": ("tmpfs", "form\ffeed"),
    "carriage return": ("tmpfs", "carriage\rreturn"),
    "no-break space": ("- -", "no\xa0break"),
    "not UTF-8": ("caf\udce9", "caf\udce9"),
}
"""The source and the name of the mount point."""


@pytest.mark.parametrize(("source", "name"), ODD_MOUNTS.values(), ids=ODD_MOUNTS)
def test_lifecycle_beside_and_above_an_odd_mount(
    mounted: Resource, tmp_path: Path, source: str, name: str
) -> None:
    def mount_in(parent: str | Path) -> None:
        inside(mounted, "mkdir", f"{parent}/{name}")
        inside(mounted, "mount", "-t", "tmpfs", "--", source, f"{parent}/{name}")

    mount_in(tmp_path)
    codes = [mounted.run(action).code for action in ("monitor", "start", "monitor")]
    assert codes == [7, 0, 0]

    mount_in(mounted.parameters["directory"])
    codes = [mounted.run(action).code for action in ("monitor", "stop", "monitor")]

    assert codes == [0, 0, 7]
    inside(mounted, "umount", f"{tmp_path}/{name}")  # The stop has left it.


def test_start_warns_of_an_fstab_entry_beside_odd_ones(
    mounted: Resource, tmp_path: Path
) -> None:
    own = mounted.parameters["directory"].replace(" ", "\\040")
    (tmp_path / "fstab").write_bytes(
        b"//nas/a /mnt/a\\b cifs defaults\nnas:/b /mnt/caf\xe9 nfs defaults\n"
        + f"tmpfs\t{own}/ tmpfs\n".encode()
    )
    inside(mounted, "mount", "--bind", str(tmp_path / "fstab"), "/etc/fstab")

    started = mounted.run("start")

    assert started.code == 0
    assert "add `noauto` to that entry" in started.stderr


def test_stop_kills_blocking_processes(mounted: Resource) -> None:
    mounted.run("start")
    user = use(mounted, "trap '' TERM; while :; do sleep 0.1; done")

    refused = mounted.having(users="fail").run("stop")
    stopped = mounted.run("stop")
    user.wait()

    assert refused.code == 1
    assert "used by process" in refused.reason
    assert stopped.code == 0
    assert mounted.run("monitor").code == 7


@pytest.mark.parametrize(
    "hold",
    [
        "s = socket.socket(socket.AF_UNIX); s.bind(f'{place}/s')",
        "ctypes.CDLL(None).unshare(0x200); os.chdir(place)",  # CLONE_FS
    ],
    ids=["bound socket", "directory of a thread"],
)
def test_stop_kills_a_user_without_an_open_file(mounted: Resource, hold: str) -> None:
    mounted.run("start")
    script = (
        "import ctypes, os, socket, sys, threading, time\n"
        f"def hold(place): {hold}; print('here', flush=True); time.sleep(600)\n"
        "threading.Thread(target=hold, args=sys.argv[1:]).start()"
    )
    command = [sys.executable, "-c", script, mounted.parameters["directory"]]
    with subprocess.Popen([*mounted.inside, *command], stdout=subprocess.PIPE) as user:
        assert user.stdout is not None
        assert user.stdout.readline() == b"here\n"
        stopped = mounted.run("stop")
        user.kill()

    assert (stopped.code, user.returncode) == (0, -signal.SIGTERM)


def test_stop_spares_a_container_with_another_mount_at_the_same_path(
    mounted: Resource,
) -> None:
    mounted.run("start")
    directory = mounted.parameters["directory"]
    other = f"mount -t ramfs other '{directory}' && cd '{directory}' && echo here"
    container = subprocess.Popen(
        [*mounted.inside, "unshare", "-m", "sh", "-c", f"{other}; exec sleep 600"],
        stdout=subprocess.PIPE,
    )
    assert container.stdout is not None
    with container.stdout as pipe:
        assert pipe.readline() == b"here\n"
    user = use(mounted, "exec sleep 600")

    stopped = mounted.run("stop")
    user.wait()
    is_alive = container.poll() is None
    container.kill()
    container.wait()

    assert stopped.code == 0
    assert is_alive


def test_respawning_user_does_not_prevent_unmount(mounted: Resource) -> None:
    mounted.run("start")
    user = f"cd '{mounted.parameters['directory']}' && echo here; exec sleep 600"
    keep = f"while :; do ({user}); sleep 0.1; done"
    keeper = subprocess.Popen(
        [*mounted.inside, "sh", "-c", keep], stdout=subprocess.PIPE, process_group=0
    )
    assert keeper.stdout is not None
    with keeper.stdout as pipe:
        assert pipe.readline() == b"here\n"
        stopped = mounted.run("stop")
        os.killpg(keeper.pid, signal.SIGKILL)
        keeper.wait()

    assert stopped.code == 0


def test_submounts_are_unmounted_first(mounted: Resource) -> None:
    mounted.run("start")
    below = f"{mounted.parameters['directory']}/below"
    inside(mounted, "mkdir", below)
    inside(mounted, "mount", "-t", "tmpfs", "tmpfs", below)

    assert mounted.run("stop").code == 0
    assert mounted.run("monitor").code == 7


def test_foreign_mount_fails_monitor_and_survives_stop(mounted: Resource) -> None:
    mounted.run("start")
    other = mounted.having(device="/dev/sdz")
    (mounted.directory / "r1.mount").unlink()

    monitored, stopped = other.run("monitor", interval=10), other.run("stop")

    assert (monitored.code, stopped.code) == (1, 0)
    assert monitored.reason.startswith("tmpfs is mounted on")
    assert monitored.reason.endswith("instead of /dev/sdz")
    assert mounted.run("monitor").code == 0


def test_stop_leaves_mounts_below_an_unmounted_directory(mounted: Resource) -> None:
    below = f"{mounted.parameters['directory']}/below"
    inside(mounted, "mkdir", below)
    inside(mounted, "mount", "-t", "tmpfs", "tmpfs", below)

    assert mounted.run("stop").code == 0
    assert below.replace(" ", "\\040") in inside(mounted, "cat", "/proc/mounts")


def test_stop_fails_and_names_a_mount_on_top_of_ours(mounted: Resource) -> None:
    mounted.run("start")
    directory = mounted.parameters["directory"]
    inside(mounted, "mount", "-t", "ramfs", "other", directory)

    stopped = mounted.run("stop")

    assert stopped.code == 1
    assert "other is mounted on top of tmpfs" in stopped.reason


def test_stop_can_wait_for_users_instead_of_killing_them(mounted: Resource) -> None:
    mounted.run("start")
    user = use(mounted, "exec sleep 1")

    stopped = mounted.having(users="wait").run("stop")

    assert stopped.code == 0
    assert user.wait() == 0


def test_kernel_users_are_named_in_the_reason(mounted: Resource) -> None:
    mounted.run("start")
    file = f"{mounted.parameters['directory']}/disk"
    inside(mounted, "truncate", "--size=1M", file)
    loop = inside(mounted, "losetup", "--find", "--show", file).strip()
    try:
        stopped = mounted.run("stop", timeout=4)
    finally:
        inside(mounted, "losetup", "--detach", loop)

    assert stopped.code == 1
    assert f"used by {loop}" in stopped.reason
    assert mounted.run("stop").code == 0


def test_file_system_that_became_read_only_fails_monitor(mounted: Resource) -> None:
    mounted.run("start")
    inside(mounted, "mount", "-o", "remount,ro", mounted.parameters["directory"])

    failed = mounted.run("monitor", interval=10)
    tolerated = mounted.having(fail_readonly="no").run("monitor", interval=10)

    assert (failed.code, tolerated.code) == (1, 190)
    assert "read-only" in failed.reason


def test_bind_mount_is_identified_by_its_source_directory(
    mounted: Resource, tmp_path: Path
) -> None:
    folder = tmp_path / "data"
    folder.mkdir()
    (tmp_path / "link").symlink_to(folder)
    bound = mounted.having(device=str(tmp_path / "link"), fstype="none", options="bind")
    user = use(bound.having(directory=str(folder)), "exec sleep 600")

    codes = [bound.run(a).code for a in ("monitor", "start", "start", "monitor")]
    (mounted.directory / "r1.mount").unlink()
    codes += [bound.run(a).code for a in ("monitor", "stop", "monitor")]
    is_alive = user.poll() is None
    user.kill()
    user.wait()

    assert codes == [7, 0, 0, 0, 0, 0, 7]
    assert is_alive


def test_symlinked_mount_point_is_rejected_with_its_real_path(
    mounted: Resource, tmp_path: Path
) -> None:
    (tmp_path / "link").symlink_to(tmp_path / "a b")

    outcome = mounted.having(directory=str(tmp_path / "link")).run("start")

    assert outcome.code == 2
    assert f"use {tmp_path}/a b instead" in outcome.reason


@pytest.mark.parametrize(
    ("changes", "code", "says"),
    [
        pytest.param({"fstype": "ext4"}, 6, "ext4", id="of one node"),
        pytest.param({"fstype": "ext4", "force_clones": "yes"}, 0, "", id="forced"),
        pytest.param({"fstype": "", "device": "nas:/shop"}, 0, "", id="served"),
        pytest.param({"fstype": "", "options": "bind"}, 0, "", id="a folder"),
    ],
)
def test_only_shared_file_systems_can_be_cloned(
    mounted: Resource, changes: dict[str, str], code: int, says: str
) -> None:
    copied = mounted.having(CRM_meta_clone_max="2", **changes)

    outcome = copied.run("validate-all")

    assert (outcome.code, says in outcome.reason) == (code, True)


def test_unknown_signal_is_rejected(mounted: Resource) -> None:
    outcome = mounted.having(kill_signals="TERM KILLL").run("validate-all")

    assert outcome.code == 6
    assert "`KILLL`" in outcome.reason


@pytest.fixture
def dead(mounted: Resource) -> Iterator[Resource]:
    """Describe a file system whose server never answers; it is mounted."""
    directory = mounted.parameters["directory"]
    command = [*mounted.inside, sys.executable, str(DEAD_SERVER), "nas", directory]
    server = subprocess.Popen(command, stdout=subprocess.PIPE)
    assert server.stdout is not None
    try:
        with server.stdout as pipe:
            assert pipe.readline() == b"mounted\n"
        yield mounted.having(device="nas", fstype="fuse")
    finally:
        server.kill()
        server.wait()


def test_dead_server_does_not_hang_monitor(dead: Resource) -> None:
    asked = [dead.run("monitor", interval=10, timeout=4) for _ in range(2)]
    read = [
        dead.having(failures="2").run("monitor", interval=60, timeout=4)
        for _ in range(2)
    ]

    assert [each.code for each in asked] == [190, 190]
    assert asked[0].reason.startswith("in progress: the file system of")
    assert "clusterctl move" in asked[1].reason
    assert asked[1].reason.startswith("not serving: the file system of")
    assert [each.code for each in read] == [190, 1]
    assert "timed out after" in read[0].reason


def test_mount_of_a_dead_server_can_be_stopped(dead: Resource) -> None:
    looks = ["ls", dead.parameters["directory"]]
    user = subprocess.Popen([*dead.inside, *looks], stderr=subprocess.DEVNULL)

    stopped = dead.run("stop")
    user.wait()

    assert stopped.code == 0
    assert dead.run("monitor").code == 7


@pytest.fixture
def disk(mounted: Resource, tmp_path: Path) -> Resource:
    """Describe an ext4 file system on a loop device."""
    image = tmp_path / "disk"
    with image.open("wb") as file:
        file.truncate(8 << 20)
    subprocess.run(["mkfs.ext4", "-q", str(image)], check=True)
    return mounted.having(device=str(image), fstype="ext4", options="loop")


def test_block_device_lifecycle(disk: Resource) -> None:
    codes = [disk.run(a).code for a in ("monitor", "start", "start", "monitor")]
    codes += [disk.run("monitor", level=level).code for level in (10, 20)]
    codes += [disk.run(action).code for action in ("stop", "stop", "monitor")]

    assert codes == [7, 0, 0, 0, 0, 0, 0, 0, 7]


def test_nearly_full_disk_is_a_warning(disk: Resource) -> None:
    disk.run("start")
    fill = f"cat /dev/zero >'{disk.parameters['directory']}/full' || true"
    assert disk.run("monitor", interval=10).code == 0

    inside(disk, "sh", "-c", fill)
    full = disk.run("monitor", interval=10)

    assert (full.code, full.reason.endswith("is nearly full")) == (190, True)
    assert disk.run("stop").code == 0


def test_ext4_that_an_error_made_read_only_fails_monitor(disk: Resource) -> None:
    disk = disk.having(options="loop,errors=remount-ro")
    disk.run("start")
    source = inside(disk, "findmnt", "-no", "SOURCE", disk.parameters["directory"])
    device = Path(source.strip()).name

    Path(f"/sys/fs/ext4/{device}/trigger_fs_error").write_text("test")
    failed = disk.run("monitor", interval=10)

    assert (failed.code, "read-only" in failed.reason) == (1, True)
    assert disk.run("stop").code == 0


@pytest.mark.parametrize("fstype", ["xfs", "ext4", "btrfs"])
def test_file_system_whose_disk_is_gone_fails_monitor_and_stops(
    mounted: Resource, tmp_path: Path, fstype: str
) -> None:
    if shutil.which(f"mkfs.{fstype}") is None:
        pytest.skip(f"needs mkfs.{fstype}")
    image = tmp_path / "disk"
    with image.open("wb") as file:
        file.truncate(300 << 20)
    subprocess.run([f"mkfs.{fstype}", "-q", str(image)], check=True)
    disk = mounted.having(device=str(image), fstype=fstype, options="loop", fsck="no")
    assert [disk.run(e, interval=10).code for e in ("start", "monitor")] == [0, 0]
    device = inside(disk, "findmnt", "-no", "SOURCE", disk.parameters["directory"])

    os.truncate(image, 512)
    subprocess.run(["losetup", "--set-capacity", device.strip()], check=True)
    codes = [disk.run("monitor", interval=10).code for _ in range(2)]

    assert codes[-1] == 1
    assert [disk.run(action).code for action in ("stop", "monitor")] == [0, 7]


def test_frozen_file_system_is_only_reported(disk: Resource) -> None:
    directory = disk.parameters["directory"]
    disk.run("start")

    inside(disk, "fsfreeze", "--freeze", directory)
    try:
        frozen = [disk.run("monitor", interval=10, timeout=4) for _ in range(3)]
    finally:
        inside(disk, "fsfreeze", "--unfreeze", directory)

    assert [each.code for each in frozen] == [190] * 3
    assert frozen[-1].reason.startswith("not serving: the file system of")
    wait_until("a passed monitor", lambda: disk.run("monitor", interval=10).code == 0)
    assert inside(disk, "ls", "-A", directory).split() == ["lost+found"]
    assert disk.run("stop").code == 0


def test_start_repairs_a_file_system_marked_with_errors(disk: Resource) -> None:
    image = disk.parameters["device"]

    def state() -> str:
        head = subprocess.check_output(["dumpe2fs", "-h", image], stderr=-3, text=True)
        return head.partition("Filesystem state:")[2].partition("\n")[0].strip()

    states = []
    for fsck in ("no", "auto"):
        change = "set_super_value state 2"
        subprocess.run(["debugfs", "-w", "-R", change, image], check=True, stderr=-3)
        repaired = disk.having(fsck=fsck)
        assert repaired.run("start").code == 0
        assert repaired.run("stop").code == 0
        states.append(state())

    assert states == ["not clean with errors", "clean"]


def test_unrepairable_file_system_is_not_mounted(disk: Resource) -> None:
    image = disk.parameters["device"]
    subprocess.run(["debugfs", "-w", "-R", "clri <2>", image], check=True, stderr=-3)

    outcome = disk.having(fsck="force").run("start")

    assert outcome.code == 1
    assert "RUN fsck MANUALLY" in outcome.reason
    assert disk.run("monitor").code == 7


@pytest.mark.parametrize(("missing", "code"), [("fsck", 5), ("fsck.ext4", 1)])
def test_forced_check_that_cannot_run_fails_the_start(
    disk: Resource, missing: str, code: int
) -> None:
    inside(disk, "mount", "--bind", "/dev/null", f"/usr/sbin/{missing}")

    outcome = disk.having(fsck="force").run("start")

    assert outcome.code == code
    assert missing in outcome.reason
    assert disk.run("monitor").code == 7


def test_stop_succeeds_only_when_the_device_is_free(disk: Resource) -> None:
    disk.run("start")
    apart = ["unshare", "--mount", "--propagation=private"]
    command = [*disk.inside, *apart, "sh", "-c", "echo up; exec sleep 600"]
    container = subprocess.Popen(command, stdout=subprocess.PIPE)
    assert container.stdout is not None
    with container.stdout as pipe:
        assert pipe.readline() == b"up\n"

    refused = [disk.having(users="fail").run("stop", timeout=8) for _ in range(2)]
    is_there = disk.run("monitor")
    stopped = disk.run("stop")
    container.wait()

    assert [each.code for each in refused] == [1, 1]
    assert (is_there.code, stopped.code) == (7, 0)
    assert f"still in use by process {container.pid}" in refused[1].reason


@pytest.mark.parametrize("part", ["", "/lost+found"], ids=["whole", "part"])
def test_stop_unmounts_a_bind_mount_that_is_no_resource(
    disk: Resource, tmp_path: Path, part: str
) -> None:
    disk.run("start")
    (other := tmp_path / "other").mkdir()
    inside(disk, "mount", "--bind", disk.parameters["directory"] + part, str(other))

    assert disk.run("stop").code == 0
    assert "/other " not in inside(disk, "cat", "/proc/mounts")


@pytest.mark.parametrize("owner", ["started", "probed", "earlier"])
def test_another_owners_mount_of_the_same_device_is_left_alone(
    disk: Resource, tmp_path: Path, owner: str
) -> None:
    (tmp_path / "other").mkdir()
    other = replace(disk.having(directory=str(tmp_path / "other")), instance="r2")
    mount = ("mount", "-o", "loop", disk.parameters["device"], str(tmp_path / "other"))
    if owner == "earlier":
        inside(disk, *mount)
    assert disk.having(fsck="no").run("start").code == 0
    if owner == "probed":
        inside(disk, *mount)
        assert other.run("monitor").code == 0
    elif owner == "started":
        assert other.having(fsck="no").run("start").code == 0

    stopped = disk.run("stop")

    assert stopped.code == 0
    assert stopped.reason.endswith(f"is still mounted on {tmp_path}/other")
    assert "/other " in inside(disk, "cat", "/proc/mounts")
