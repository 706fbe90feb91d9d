"""The Linux watchdog device, which resets the machine unless it is fed in time.

Opening the device arms it, and any write feeds it. Writing `V` before closing disarms
it, unless the driver has `nowayout`. Source: the kernel's
Documentation/watchdog/watchdog-api.rst.
"""

import contextlib
import errno
import fcntl
import os
import re
import stat
import struct
from functools import cache
from pathlib import Path

# linux/watchdog.h: _IOWR("W", 6, int) and _IOR("W", 7, int).
_SET_TIMEOUT = 0xC0045706
_GET_TIMEOUT = 0x80045707
_GET_SUPPORT = 0x80285700  # _IOR("W", 0, struct watchdog_info)
_INFO = struct.Struct("=II32s")
_MAGIC_CLOSE = 0x0100
_INT = struct.Struct("=i")
_VIRTUAL_PRODUCT = re.compile("QEMU|KVM|VMware|OpenStack|VirtualMachine|Parallels")
_HEAD = 8192
"""Characters to read: all of /proc/cpuinfo is slow on a large machine."""


@cache
def is_virtual_machine() -> bool:
    """Tell whether a hypervisor can pause this machine, and its watchdog with it.

    x86 has a CPU flag for that. Elsewhere the firmware tables name the hypervisor, and
    systemd knows more of them.
    """
    return (
        "hypervisor" in _read("/proc/cpuinfo").partition("\n\n")[0].split()
        or bool(_read("/sys/hypervisor/type"))
        or Path("/proc/device-tree/hypervisor").exists()
        or "dummy-virt" in _read("/proc/device-tree/compatible")
        or bool(_VIRTUAL_PRODUCT.search(_read("/sys/class/dmi/id/modalias")))
        or _systemd_finds_hypervisor()
    )


def _systemd_finds_hypervisor() -> bool:
    import subprocess  # noqa: PLC0415  # The guard imports this module, and stays small.

    command = ["/usr/bin/systemd-detect-virt", "--vm", "--quiet"]
    try:
        return subprocess.run(command, check=False, timeout=2.0).returncode == 0  # noqa: S603
    except (OSError, subprocess.TimeoutExpired):
        return False


def _read(path: str) -> str:
    try:
        with Path(path).open(encoding="ascii", errors="replace") as file:
            return file.read(_HEAD)
    except OSError:
        return ""


class Watchdog:
    """An armed watchdog; `timeout` is the driver's actual timeout in seconds."""

    def __init__(self, device: Path, timeout: int) -> None:
        """Open and arm the device. Raises OSError if it is unusable.

        If the path is not a character device (tests use a FIFO), `timeout` is accepted
        as given.
        """
        self._device = os.open(device, os.O_WRONLY | os.O_CLOEXEC | os.O_NONBLOCK)
        self.timeout = timeout
        try:
            if stat.S_ISCHR(os.fstat(self._device).st_mode):
                self._require_magic_close()
                self.timeout = self._negotiate_timeout(timeout)
            self.feed()
        except OSError:
            self.disarm()
            raise

    def feed(self) -> None:
        """Restart the timeout without blocking. Raises OSError."""
        os.write(self._device, b"\0")

    def disarm(self) -> None:
        """Disarm and close the device (magic close)."""
        try:
            os.write(self._device, b"V")
        finally:
            os.close(self._device)

    def close(self) -> None:
        """Close the device; it stays armed."""
        os.close(self._device)

    def _require_magic_close(self) -> None:
        """Refuse a driver that stops at any close: a killed guard would disarm it."""
        info = fcntl.ioctl(self._device, _GET_SUPPORT, bytes(_INFO.size))
        if not _INFO.unpack(info)[0] & _MAGIC_CLOSE and not self._has_no_way_out():
            text = (
                "the watchdog driver does not support magic close, so a crash would"
                " disarm it; load the driver with nowayout=1"
            )
            raise OSError(errno.ENOTSUP, text)

    def _has_no_way_out(self) -> bool:
        number = os.fstat(self._device).st_rdev
        own = Path(f"/sys/dev/char/{os.major(number)}:{os.minor(number)}")
        # /dev/watchdog is a misc device that stands for the first watchdog.
        is_alias = own.resolve().name == "watchdog"
        directory = Path("/sys/class/watchdog/watchdog0") if is_alias else own
        try:
            return (directory / "nowayout").read_text(encoding="ascii").strip() == "1"
        except OSError:
            return False

    def _negotiate_timeout(self, timeout: int) -> int:
        with contextlib.suppress(OSError):  # The value read back below is used.
            fcntl.ioctl(self._device, _SET_TIMEOUT, _INT.pack(timeout))
        (found,) = _INT.unpack(fcntl.ioctl(self._device, _GET_TIMEOUT, _INT.pack(0)))
        return int(found)
