"""Read what a systemd unit has logged, to explain a failed start or reload."""

import subprocess
from collections.abc import Iterable

_LINES = 2
"""The last line often only sums up the error in the line before it."""
_LINE_MAX = 200
_TIMEOUT = 2.0


def with_last_message(
    reason: str, units: Iterable[str], since_wall: float, seconds: float
) -> str:
    """Return `reason` with the units' last lines, or with the command to read them.

    The lines of systemd itself are left out: they only repeat the reason.
    """
    names = list(units)
    options = ("--quiet", "--output=cat", f"--lines={_LINES}")
    matches = (f"_SYSTEMD_UNIT={each}" for each in names)
    try:
        _journalctl(seconds / 2, "--sync")
        text = _journalctl(seconds / 2, *options, f"--since=@{since_wall:f}", *matches)
    except (OSError, subprocess.TimeoutExpired):
        text = ""
    lines = [each.strip()[:_LINE_MAX] for each in text.splitlines() if each.strip()]
    if not lines:
        return f"{reason}; see `journalctl -u {names[0]}` on that node"
    return f"{reason}: {'; '.join(lines[-_LINES:])}"


def _journalctl(seconds: float, *arguments: str) -> str:
    return subprocess.run(  # noqa: S603  # Unit names are validated.
        ["journalctl", *arguments],  # noqa: S607
        check=False,
        capture_output=True,
        text=True,
        errors="replace",
        timeout=min(_TIMEOUT, seconds),
    ).stdout
