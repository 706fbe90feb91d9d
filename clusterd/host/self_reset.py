"""Reset this host with reboot(2), and keep the reason for the next boot.

The guard resets only with the permit that a daemon with `--self-reset` leaves beside
its socket. The permit is a symbolic link to the file in which to save the reason.
"""

import ctypes
import json
import os
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from clusterd.host.clock import wall_time
from clusterd.host.files import write_atomically

SAVE_TIMEOUT = 0.5
"""Seconds that a reset waits for the disk; a part of `ReleaseBounds.self_reset`."""

_RB_AUTOBOOT = 0x01234567
_CAP_SYS_BOOT = 22
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_libc = ctypes.CDLL(None, use_errno=True)


@dataclass(frozen=True, slots=True, kw_only=True)
class ResetReason:
    """The resources that had not stopped, the Unix time, and the boot that ended."""

    resources: Sequence[str]
    wall: float
    boot: str


def set_reset_permit(guard_socket: Path, reason_file: Path | None) -> None:
    """Allow the guard to reset the host, or with None forbid it. Raises OSError."""
    permit = _permit(guard_socket)
    if reason_file is None:
        permit.unlink(missing_ok=True)
    elif not permit.is_symlink():
        permit.symlink_to(reason_file.absolute())


def has_boot_capability() -> bool:
    """Tell whether this process has CAP_SYS_BOOT, which containers often lack."""
    status = Path("/proc/self/status").read_bytes()
    effective = int(status.partition(b"CapEff:")[2].split()[0], 16)
    return bool(effective >> _CAP_SYS_BOOT & 1)


def reboot() -> None:
    """Restart the machine, or end this PID namespace, at once. Raises OSError."""
    _libc.reboot(_RB_AUTOBOOT)
    number = ctypes.get_errno()
    raise OSError(number, os.strerror(number))


def reset_host(
    guard_socket: Path,
    resources: Sequence[str],
    restart: Callable[[], None],
    *,
    write: Callable[[Path, bytes], None] = write_atomically,
    timeout: float = SAVE_TIMEOUT,
) -> None:
    """Save the reason and call `restart`, which is `reboot`. Raises OSError."""
    file = _permit(guard_socket).readlink()
    reason = ResetReason(resources=resources, wall=wall_time(), boot=_boot_id())
    _run_briefly(lambda: _save(file, reason, write), timeout)
    try:
        restart()
    except OSError:
        _run_briefly(file.unlink, timeout)
        raise


def read_reset_reason(file: Path) -> ResetReason | None:
    """Return why the guard ended an earlier boot; None if there is no such record."""
    try:
        found = json.loads(file.read_bytes())
        reason = ResetReason(
            resources=[str(each) for each in found["resources"]],
            wall=float(found["wall"]),
            boot=found["boot"],
        )
    except (OSError, ValueError, KeyError, TypeError):
        return None
    return None if reason.boot == _boot_id() else reason


def _save(
    file: Path, reason: ResetReason, write: Callable[[Path, bytes], None]
) -> None:
    try:
        write(file, json.dumps(asdict(reason)).encode())
    finally:
        text = f"{', '.join(reason.resources)} did not stop in time; resetting the host"
        os.write(2, f"clusterd-guard: {text}\n".encode())


def _run_briefly(action: Callable[[], None], timeout: float) -> None:
    """Run I/O that may fail or hang, and wait for at most `timeout`."""

    def run() -> None:
        with suppress(OSError):
            action()

    with suppress(RuntimeError):  # The host is out of memory or process IDs.
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        thread.join(timeout)


def _permit(guard_socket: Path) -> Path:
    return guard_socket.with_name(f"{guard_socket.name}.reset")


def _boot_id() -> str:
    return _BOOT_ID.read_text(encoding="ascii").strip()
