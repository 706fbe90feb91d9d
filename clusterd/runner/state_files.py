"""Remove the files that a deleted resource's agent has left in HA_RSCTMP."""

import os
from collections.abc import Iterable
from pathlib import Path


def remove_state_files(directory: Path, instance: str, spared: Iterable[str]) -> None:
    """Remove `NAME.*`, except the files of `spared` resources. Raises OSError."""
    ours = (f"{instance}.", f"{instance.partition(':')[0]}.")
    others = tuple(f"{name}{mark}" for name in spared for mark in ".:")
    for name in os.listdir(directory):  # noqa: PTH208  # There may be thousands.
        if name.startswith(ours) and not f"{name}.".startswith(others):
            _remove(directory / name)


def _remove(path: Path) -> None:
    if path.is_symlink() or not path.is_dir():
        path.unlink(missing_ok=True)
    elif os.fsencode(f"/{path.name}") not in Path("/proc/self/mounts").read_bytes():
        # Nothing is mounted on it or below it.
        import shutil  # noqa: PLC0415  # It would enlarge every forked agent.

        shutil.rmtree(path)
