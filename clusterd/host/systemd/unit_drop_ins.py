"""Write systemd drop-ins that let the cluster block a unit and disable its restarts.

systemd applies drop-ins in the order of their file names, whichever directory they are
in, and a later one can reset what an earlier one set (systemd.unit(5)). So ours is
named to sort last. It turns automatic restarts off as well as asserting on the block
file, because from systemd 254 on an automatic restart does not check assertions.
"""

from collections.abc import Iterable
from pathlib import Path

from clusterd.host.systemd.unit_files import drop_in_directory

DROP_IN = "~~~~clusterd.conf"
DAEMON_UNIT = "clusterd.service"
DRAIN_UNIT = "clusterd-drain.service"
GUARD_UNIT = "clusterd-guard.service"

_SUFFIX = "~clusterd.conf"
_LEGACY = "50-clusterd.conf"
"""The name that earlier versions used."""
_RESOURCE = "# Written by clusterd: this unit is a cluster resource.\n"
_WORKER = "# Written by clusterd: this unit works for a cluster resource.\n"


def drop_in_text(
    unit: str, block_file: Path, *, is_worker: bool, ordered: bool, slack: int = 0
) -> str:
    """Return the drop-in for a unit.

    `ordered`: at shutdown systemd keeps the unit until the daemon has stopped, so that
    the cluster can stop its resources in their own order.
    `slack`: the timer slack that marks the processes of a service; 0 for none.
    """
    lines = [
        "[Unit]",
        "Description=%n (managed by clusterd)",
        f"Documentation=file:{block_file}",  # Only `systemctl status` shows it.
        f"AssertPathExists=!{block_file}",
        "RefuseManualStop=no",
    ]
    if ordered:
        lines.append(f"Before={DAEMON_UNIT}")
    if unit.endswith(".service"):
        lines += ["[Service]", "Restart=no", "RestartForceExitStatus="]
        if slack:
            lines.append(f"TimerSlackNSec={slack}")
    return (_WORKER if is_worker else _RESOURCE) + "\n".join(lines) + "\n"


def write_drop_in(unit: str, text: str, loaded: Iterable[str]) -> bool:
    """Write our drop-in so that it sorts after the `loaded` ones. Raises OSError.

    Returns whether anything changed, in which case systemd must reload.
    """
    directory = drop_in_directory(unit)
    others = [
        path.name
        for path in map(Path, loaded)
        if not (path.parent == directory and path.name.endswith(_SUFFIX))
    ]
    last = max(others, default="")
    name = DROP_IN if last < DROP_IN else last.removesuffix(".conf") + _SUFFIX
    file, existing = directory / name, _own_files(unit)
    if existing == [file] and file.read_text(encoding="utf-8") == text:
        return False
    directory.mkdir(exist_ok=True)
    draft = directory / "clusterd-draft"
    draft.write_text(text, encoding="utf-8")
    draft.chmod(0o644)
    draft.replace(file)
    for stale in existing:
        if stale != file:
            stale.unlink(missing_ok=True)
    return True


def remove_drop_in(unit: str) -> bool:
    """Remove our drop-in; return whether there was one. Raises OSError."""
    files = _own_files(unit)
    for file in files:
        file.unlink(missing_ok=True)
    return bool(files)


def has_drop_in(unit: str) -> bool:
    """Return whether the unit has our drop-in."""
    return bool(_own_files(unit))


def is_resource(unit: str) -> bool:
    """Return whether the cluster manages this unit as a resource of its own."""
    return any(
        not file.read_text(encoding="utf-8").startswith(_WORKER)
        for file in _own_files(unit)
    )


def _own_files(unit: str) -> list[Path]:
    files = drop_in_directory(unit).glob("*clusterd.conf")
    return [e for e in files if e.name == _LEGACY or e.name.endswith(_SUFFIX)]
