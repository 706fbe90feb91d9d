"""A host with systemd as PID 1, on an overlay of this machine's root."""

import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from scripts.lab.cgroup import host_cgroup

BOOT_SECONDS = 30.0
SYSTEMD = Path("/lib/systemd/systemd")

_INIT = r"""
set -e
mount --make-rprivate /
mount --bind "$1" /mnt
shift
mkdir -p /mnt/upper /mnt/work /mnt/root
mount -t overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work o /mnt/root
cd /mnt/root
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t cgroup2 c sys/fs/cgroup
mount -t tmpfs run run -o mode=755
mount --rbind /dev dev
# Only what the tests write, and the file systems that the overlay does not show.
for path in "$@"; do mkdir -p ".$path"; mount --rbind "$path" ".$path"; done
if [ ! -e etc/systemd/system/lab.target ]; then
    rm -rf etc/systemd/system/*.wants
    printf '[Unit]\nRequires=basic.target\n' >etc/systemd/system/lab.target
fi
mkdir -p old
pivot_root . old
umount -l old
export container=lab
exec /lib/systemd/systemd --unit=lab.target --log-target=null
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class SystemdHost:
    """A booted host; `pid` is its systemd as seen from outside."""

    pid: int

    def run(self, *command: str, timeout: float = 60.0) -> tuple[int, str]:
        """Run a command on the host; return its exit code and combined output."""
        inside = ("nsenter", f"--target={self.pid}", "--all", "--", *command)
        done = subprocess.run(
            inside,
            check=False,
            timeout=timeout,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        return done.returncode, done.stdout

    def clusterctl(self, *words: str) -> tuple[int, str]:
        """Run `clusterctl agent ...` on the host."""
        return self.run(sys.executable, "-m", "clusterd.cli.main", "agent", *words)

    def add(self, units: Mapping[str, str]) -> None:
        """Write unit files and reload systemd."""
        for name, text in units.items():
            self.write(f"/etc/systemd/system/{name}", text)
        self.run("systemctl", "daemon-reload")

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        """Write a file on the host, creating its directories."""
        file = Path(f"/proc/{self.pid}/root{path}")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def wait_until(self, condition: str) -> None:
        """Wait until a shell command succeeds on the host."""
        loop = f"until {condition}; do sleep 0.05; done"
        code, output = self.run("timeout", "30", "sh", "-c", loop)
        assert code == 0, f"{condition}: {output[-2000:]}"

    def state(self, unit: str) -> str:
        """Return a unit's active state."""
        return self.run("systemctl", "is-active", unit)[1].strip()


@contextmanager
def host_disk() -> Iterator[Path]:
    """Provide the storage for what a host writes, so that it can be booted again."""
    with tempfile.TemporaryDirectory(prefix="clusterd-host-", dir="/dev/shm") as name:
        yield Path(name)


@contextmanager
def systemd_host(
    bind_mounts: Sequence[Path], disk: Path | None = None
) -> Iterator[SystemdHost]:
    """Boot a host that also sees `bind_mounts`; power it off afterwards.

    It boots into `lab.target`: `systemctl add-wants lab.target UNIT` enables a unit.
    """
    namespaces = ("--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup")
    words = [
        "unshare",
        *namespaces,
        "--fork",
        "--kill-child",
        "sh",
        "-c",
        _INIT,
        "init",
    ]
    with ExitStack() as stack:
        disk = disk or stack.enter_context(host_disk())
        cgroup = stack.enter_context(host_cgroup())
        join = ("sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', cgroup)
        outer = subprocess.Popen(
            [*join, *words, disk, *bind_mounts],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
        )
        try:
            host = SystemdHost(pid=_init_pid(outer))
            _await_boot(host)
            yield host
        finally:
            outer.send_signal(signal.SIGKILL)
            outer.communicate()


def can_boot_systemd() -> bool:
    """Return whether systemd and the required tools are installed."""
    tools = ("unshare", "nsenter", "dbus-daemon", "systemctl")
    return SYSTEMD.exists() and all(map(shutil.which, tools))


def _init_pid(outer: subprocess.Popen[bytes]) -> int:
    """Return the PID of the host's init process as seen from outside."""
    children = Path(f"/proc/{outer.pid}/task/{outer.pid}/children")
    deadline = time.monotonic() + BOOT_SECONDS
    while time.monotonic() < deadline and outer.poll() is None:
        found = children.read_text().split()
        if found and Path(f"/proc/{found[0]}/comm").read_text().strip() == "systemd":
            return int(found[0])
        time.sleep(0.02)
    raise AssertionError("systemd did not start")


def _await_boot(host: SystemdHost) -> None:
    deadline = time.monotonic() + BOOT_SECONDS
    while host.state("basic.target") != "active" or not _has_bus(host):
        assert time.monotonic() < deadline, "systemd did not boot"
        time.sleep(0.1)


def _has_bus(host: SystemdHost) -> bool:
    return host.run("test", "-S", "/run/dbus/system_bus_socket")[0] == 0
