"""A lab host that boots systemd from an overlay of a Debian root directory."""

import os
import subprocess
import sys
import uuid
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

from scripts.lab.cgroup import host_cgroup
from scripts.lab.cluster import ROOT
from scripts.lab.host import Host, LabError
from scripts.lab.waiting import wait_until

# As in systemd-nspawn, /sys and /proc/sys are read-only except for the network
# settings, so that no unit can reconfigure the machine's kernel.
_INIT = r"""
set -e
echo 0 >"$CGROUP/cgroup.procs"
exec unshare --fork --kill-child=SIGKILL --pid --mount --net --uts --ipc --cgroup \
    sh -ec '
cd "$DISK"
mkdir -p work root
mount -t overlay -o "lowerdir=$IMAGE,upperdir=upper,workdir=work" overlay root
cd root
mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
[ ! -e proc/sysrq-trigger ] || mount --bind -o ro proc/sysrq-trigger proc/sysrq-trigger
mount --bind "$DISK/boot_id" proc/sys/kernel/random/boot_id
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
ln -s pts/ptmx dev/ptmx
for pair in "$@"; do
    mkdir -p ".${pair#*:}"
    mount --bind "${pair%%:*}" ".${pair#*:}"
done
mkdir -p old
pivot_root . old
umount -l old
hostname "$NAME"
exec env -i container=lab /lib/systemd/systemd
' init "$@"
"""


@dataclass
class ImageHost(Host):
    """A host whose root file system is `image`; its changes are kept in `disk`.

    It sees this checkout and its Python at their usual paths. `mounts` maps further
    paths on the host to directories of the machine.
    """

    image: Path = Path()
    mounts: dict[Path, Path] = field(default_factory=dict)
    _cgroup: ExitStack = field(default_factory=ExitStack)

    def power_on(self) -> None:
        """Start systemd and connect the host to the switch."""
        machine_id = self.disk / "upper/etc/machine-id"
        if not machine_id.exists():
            machine_id.parent.mkdir(parents=True)
            machine_id.write_text(f"{uuid.uuid4().hex}\n")
        (self.disk / "boot_id").write_text(f"{uuid.uuid4()}\n")
        programs = {ROOT, Path(sys.prefix), Path(sys.base_prefix)} - {Path("/usr")}
        mounts = {each: each for each in sorted(programs)} | self.mounts
        outer = self._outer = subprocess.Popen(
            ["sh", "-c", _INIT, "init", *(f"{v}:{k}" for k, v in mounts.items())],
            env={
                **os.environ,
                "CGROUP": str(self._cgroup.enter_context(host_cgroup())),
                "DISK": str(self.disk),
                "IMAGE": str(self.image),
                "NAME": self.name,
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            start_new_session=True,
        )
        self.pid = wait_until(
            f"systemd on {self.name}", lambda: _systemd_pid(outer), error=LabError
        )
        self._wire()

    def kill(self) -> None:
        """Kill every process of the host and keep its disk."""
        super().kill()
        self._cgroup.close()

    def nsenter_command(self) -> list[str]:
        """Return the command prefix that enters the host, in its root directory."""
        # `--wd=/` would be the machine's root, which the host cannot see.
        return [word.removesuffix("=/") for word in super().nsenter_command()]

    def write(self, path: str, text: str) -> None:
        """Write a file on the running host; an existing one keeps its owner."""
        self.path(path).parent.mkdir(parents=True, exist_ok=True)
        self.path(path).write_text(text)

    def await_boot(self) -> None:
        """Wait until systemd has started all enabled units."""
        command = ["systemctl", "is-active", "multi-user.target"]
        wait_until(
            f"multi-user.target on {self.name}",
            lambda: self.run(command, check=False).returncode == 0,
            interval=0.2,
            error=LabError,
        )


def _systemd_pid(outer: subprocess.Popen[bytes]) -> int | None:
    if outer.poll() is not None:
        raise LabError("a host did not boot; it needs root, overlayfs and cgroup v2")
    for child in (
        Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text().split()
    ):
        if Path(f"/proc/{child}/comm").read_text().strip() == "systemd":
            return int(child)
    return None
