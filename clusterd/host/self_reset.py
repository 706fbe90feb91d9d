"""Reset this host with reboot(2), and keep the reason of any reset for the next boot.

The guard resets only with the permit that a daemon with `--self-reset` leaves beside
its socket. The permit is a symbolic link to the file in which to save the reason.
The daemon allocates that file, and the guard overwrites it, which a full disk allows.
It holds the latest reason, and in it those of earlier boots that are still unreported.
"""

import ctypes
import json
import os
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from clusterd.host.clock import wall_time
from clusterd.host.files import sync_directory

SAVE_TIMEOUT = 0.5
"""Seconds that a reset waits for the disk; a part of `ReleaseBounds.self_reset`."""

_FILE_BYTES = 65_536
_REASONS_MAX, _NAMES_MAX, _ERRORS_MAX, _ERROR_LENGTH = 3, 20, 3, 300
"""With these limits, the reasons fit in the file."""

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
    errors: Mapping[str, str] = field(default_factory=dict)
    """How the last stop of some of the resources ended."""
    is_class_fence: bool = False
    """No stop has failed: the watchdog was starved because of the resources' class."""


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


def sync_in_background() -> None:
    """Write all dirty pages in a child process, because a disk may hang."""
    with suppress(OSError):
        if os.fork() == 0:
            try:
                os.closerange(0, os.sysconf("SC_OPEN_MAX"))
                os.sync()
            finally:
                os._exit(0)


def save_reset_reasons(file: Path, reasons: Sequence[ResetReason]) -> None:
    """Overwrite the file in place with these, oldest first. Raises OSError."""
    objects = [asdict(each) for each in reasons[-_REASONS_MAX:]]
    latest = {**objects[-1], "earlier": objects[:-1]} if objects else {}
    content = json.dumps(latest, ensure_ascii=False).encode(errors="replace")
    is_new = not file.exists()
    with os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as stream:
        stream.write(content.ljust(max(_FILE_BYTES, os.fstat(stream.fileno()).st_size)))
        stream.flush()
        os.fsync(stream.fileno())
    if is_new:
        sync_directory(file.parent)


def reset_host(
    guard_socket: Path,
    resources: Sequence[str],
    errors: Mapping[str, str],
    restart: Callable[[], None],
    *,
    save: Callable[[Path, Sequence[ResetReason]], None] = save_reset_reasons,
    timeout: float = SAVE_TIMEOUT,
) -> None:
    """Save the reason and call `restart`, which is `reboot`. Raises OSError."""
    file = _permit(guard_socket).readlink()
    reason = _new_reason(resources, errors)

    def explain() -> None:
        try:
            save(file, [*read_reset_reasons(file), reason])
        finally:
            text = f"{', '.join(resources)} did not stop in time; resetting the host"
            os.write(2, f"clusterd-guard: {text}\n".encode())

    _run_briefly(explain, timeout)
    try:
        restart()
    except OSError:
        _run_briefly(lambda: save(file, read_reset_reasons(file)), timeout)
        raise


class ExpectedReset:
    """Keeps the reason for a reset by the watchdog on disk, while that is starved."""

    def __init__(self, guard_socket: Path) -> None:
        self._permit = _permit(guard_socket)
        self._reasons: list[ResetReason] = []
        self._lock = threading.Lock()

    def save(
        self,
        resources: Sequence[str],
        errors: Mapping[str, str],
        *,
        is_class_fence: bool,
    ) -> None:
        """Replace the reason of this boot, or without resources remove it."""
        reason = replace(_new_reason(resources, errors), is_class_fence=is_class_fence)
        self._reasons = [reason] if resources else []
        _run_briefly(self._write, 0.0)

    def _write(self) -> None:
        with self._lock:
            file = self._permit.readlink()
            if self._reasons or _boot_id().encode() in file.read_bytes():
                save_reset_reasons(file, [*read_reset_reasons(file), *self._reasons])


def _new_reason(resources: Sequence[str], errors: Mapping[str, str]) -> ResetReason:
    return ResetReason(
        resources=resources[:_NAMES_MAX],
        wall=wall_time(),
        boot=_boot_id(),
        errors={e: errors[e][:_ERROR_LENGTH] for e in list(errors)[:_ERRORS_MAX]},
    )


def read_reset_reasons(file: Path) -> list[ResetReason]:
    """Return why the guard ended earlier boots, oldest first."""
    try:
        latest = json.loads(file.read_bytes())
        found = list(map(_parse_reason, (*latest.get("earlier", ()), latest)))
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return []
    return [each for each in found if each.boot != _boot_id()]


def _parse_reason(found: Mapping[str, Any]) -> ResetReason:
    return ResetReason(
        resources=[str(each) for each in found["resources"]],
        wall=float(found["wall"]),
        boot=found["boot"],
        errors={name: str(text) for name, text in found.get("errors", {}).items()},
        is_class_fence=found.get("is_class_fence") is True,
    )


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
