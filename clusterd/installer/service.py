"""Control clusterd's units through `systemctl`."""

import os
import subprocess
from pathlib import Path

from clusterd.installer.errors import InstallerError

DAEMON = "clusterd.service"
DRAIN = "clusterd-drain.service"
WEB = "clusterd-web.service"


def systemctl(*words: str) -> str:
    """Run `systemctl` and return its output. Raises InstallerError."""
    command = ["systemctl", *words]
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603
    except FileNotFoundError:
        raise InstallerError(
            "systemctl is not in PATH; the service needs systemd",
            "without systemd, have your init system run `clusterd`",
        ) from None
    if done.returncode:
        raise InstallerError(
            f"`{' '.join(command)}` failed: {done.stderr.strip()}",
            "journalctl -u 'clusterd*' -n 20",
        )
    return done.stdout.strip()


def is_masked(unit: str, root: Path) -> bool:
    """Tell whether `systemctl mask` has disabled a unit below `root`."""
    links = (root / each / "systemd/system" / unit for each in ("etc", "run"))
    return any(e.is_symlink() and e.readlink() == Path(os.devnull) for e in links)


def unit_property(unit: str, name: str) -> str:
    """Return a property of a unit in the running systemd."""
    return systemctl("show", "--value", f"--property={name}", unit)


def is_shutting_down() -> bool:
    """Tell whether the machine is going down."""
    return systemctl("show", "--value", "--property=SystemState") == "stopping"


def daemon_job() -> str:
    """Return the type of the service's job, such as `stop`; empty if it has none."""
    words = systemctl("list-jobs", "--no-legend", DAEMON).split()
    return words[words.index(DAEMON) + 1] if DAEMON in words else ""


def daemon_interpreter() -> Path | None:
    """Return the Python that the service's daemon runs on; None if it is stopped."""
    try:
        line = Path(f"/proc/{unit_property(DAEMON, 'MainPID')}/cmdline").read_text()
    except OSError:
        return None
    return Path(line.partition("\0")[0])
