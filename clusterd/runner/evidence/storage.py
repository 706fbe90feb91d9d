"""Detect a resource's mounts and block devices, to decide if it needs fencing.

The formats of the /proc files are described in proc(5).

Nothing here accesses a path outside /dev, /proc and /etc: a dead NFS server would
block the runner.
"""

import os
import stat
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from clusterd.host.mounts import unescape

_NETWORK_OR_POOL = frozenset(
    {
        *("nfs", "nfs4", "cifs", "smb3", "ceph", "lustre", "gpfs", "beegfs", "afs"),
        *("9p", "virtiofs", "orangefs", "pvfs2", "zfs", "fuse.glusterfs"),
        *("fuse.ceph", "fuse.ceph-fuse", "fuse.sshfs", "fuse.s3fs", "fuse.juicefs"),
    }
)
"""Persistent storage that /proc/filesystems does not list as needing a device."""
_IMAGES = frozenset({"squashfs", "erofs", "iso9660", "cramfs"})
"""Formats that cannot be written. snapd mounts them at any time."""


@dataclass(frozen=True, slots=True)
class Mount:
    """A block-backed or network file system in the runner's mount namespace."""

    device: str
    """`MAJOR:MINOR`, which its bind mounts share."""
    point: str
    fstype: str
    source: str

    def __str__(self) -> str:
        """Describe it without the source, which can contain credentials."""
        return f"{self.fstype} mounted on {self.point}"


def storage_mounts() -> tuple[Mount, ...]:
    """Return the block-backed and network file systems. Raises OSError."""
    return parse_mounts(_read("/proc/self/mountinfo"))


@lru_cache(maxsize=1)
def parse_mounts(mountinfo: str) -> tuple[Mount, ...]:
    """Return the block-backed and network file systems in a `mountinfo` text."""
    lines = _read("/proc/filesystems").splitlines()
    block_backed = {line.strip() for line in lines if not line.startswith("nodev")}
    types = (block_backed | _NETWORK_OR_POOL) - _IMAGES
    mounts = []
    for line in mountinfo.split("\n")[:-1]:
        head, _, tail = line.partition(" - ")
        fstype, source, *_ = tail.split(" ")
        if fstype in types or fstype.startswith("fuseblk."):
            _, _, device, _, point, *_ = head.split(" ")
            mounts.append(Mount(device, unescape(point), fstype, unescape(source)))
    return tuple(mounts)


def named_storage(words: Collection[str]) -> str:
    """Describe a mount or block device that one of the words names; empty if none.

    A file system that the host mounts at boot counts only if its source is named too.
    Otherwise it is merely where the resource keeps its files.
    """
    for mount in storage_mounts():
        is_named = mount.point in words and mount.point != "/"
        if is_named and (mount.source in words or mount.point not in _boot_mounts()):
            return str(mount)
    for word in sorted(words):
        if word.startswith("/dev/") and _is_block_device(word):
            return f"block device {word}"
    return ""


def is_host_mount(point: str) -> bool:
    """Return whether the host mounts this by itself: at boot, or on access."""
    lines = _read("/proc/self/mountinfo").splitlines()
    triggers = (unescape(e.split(" ")[4]) for e in lines if " - autofs " in e)
    return point in _boot_mounts() or any(map(Path(point).is_relative_to, triggers))


def open_block_device(pids: Iterable[int]) -> str:
    """Describe a block device that one of the processes has open; empty if none."""
    for pid in pids:
        with suppress(OSError), os.scandir(f"/proc/{pid}/fd") as descriptors:
            for descriptor in descriptors:
                with suppress(OSError):  # It has just been closed.
                    target = os.readlink(descriptor)  # noqa: PTH115  # Thousands of them.
                    if target.startswith("/dev/") and _is_block_device(descriptor.path):
                        return (
                            f"process {pid} has block device {target} open, so"
                            " failover needs fencing"
                        )
    return ""


def _boot_mounts() -> set[str]:
    """Return the mount points that /etc/fstab mounts automatically."""
    try:
        entries = [line.split() for line in _read("/etc/fstab").splitlines()]
    except OSError:
        return set()
    return {
        os.path.normpath(unescape(fields[1]))
        for fields in entries
        if len(fields) >= 4
        and not fields[0].startswith("#")
        and "noauto" not in fields[3].split(",")
    }


def _is_block_device(path: str) -> bool:
    try:
        return stat.S_ISBLK(Path(path).stat().st_mode)
    except (OSError, ValueError):
        return False


def _read(path: str) -> str:
    return Path(path).read_bytes().decode(errors="replace")
