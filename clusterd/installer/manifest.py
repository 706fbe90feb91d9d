"""Write and remove system files without losing an operator's changes.

The manifest records the fingerprint of each file as it was installed. A file with any
other content was edited, or is not ours, and is left alone.
"""

import contextlib
import json
from collections.abc import Callable, Mapping
from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.installer.errors import InstallerError
from clusterd.installer.system_files import COMMANDS, LOCAL, Entry, File, Link

MANIFEST = LOCAL.share / "clusterd/installed.json"
_MASK = Link(Path("/dev/null")).fingerprint

_COPIED_BY_HAND = {
    "clusterd.service": (
        "0135637542a51ed323e80180ecdd494da05c23ccf1fd80bc00f8b01ce2db5b9c",
        "cb2103b76bb20669429edc1e16a9e0bfad2c6a81fb92fe19a1754696863a4ca2",
    ),
    "clusterd-drain.service": (
        "efa0cad6bb2452df583591773244d5115ecf05da8690d174bf9d75a31f6e891c",
        "603d343963891bc315a4d4c878d262e73abe9c5c61bb31a0da85dc1f9139cbdc",
    ),
    "clusterd-boot-block.service": (
        "61795ea7b01845842e10c8ffe921337c9cb1ecef369f833c8c6825c4d869cbe5",
    ),
    "docker-.scope.d/clusterd.conf": (
        "b1cb5df60e9d2dba8c7cdb0ea80f48514747a909e1b2058a9653c90eaababebd",
        "0b8635536100cce928d733f2a2faded8b71548b737473de1e2ae2c6d86ee6623",
    ),
    "libpod-.scope.d/clusterd.conf": (
        "89efeb01a54e5de5c0df1fd99163173b2abb31b88907c3dc2812dc28ab7bfbce",
        "5aec9bbba005dd2f4dcb10f1cbad73c578be57777cd8d2c26c495414f0f74a26",
    ),
}
"""Digests of the units of versions that had no `clusterd install`, and no manifest."""


class Manifest:
    """The files that clusterd manages below `root`; changes are told to `report`."""

    def __init__(self, root: Path, report: Callable[[str], None]) -> None:
        self._root = root
        self._report = report
        self._recorded = _read_manifest(root / MANIFEST)

    def install(self, files: Mapping[Path, Entry], *, force: bool = False) -> int:
        """Write the files that differ, and return their number.

        An edited file is kept and the new version is written beside it as `.new`.
        With `force` it is replaced, and saved as `.old`.
        """
        written = 0
        for name, entry in files.items():
            path = self._root / name
            found = _fingerprint(path)
            if found == _MASK:  # Not an edit, so `force` leaves it too.
                continue
            if found != entry.fingerprint:
                if found is not None and not self._is_unedited(name, found):
                    if not force:
                        self._keep_edited(path, entry)
                        continue
                    backup = _unused_name(path, ".old")
                    path.rename(backup)
                    self._report(f"replaced edited {path}; it is saved as {backup}")
                write_entry(path, entry)
                written += 1
            self._recorded[name] = entry.fingerprint
            self._remove_if_unedited(name.with_name(f"{name.name}.new"))
        self._save()
        return written

    def remove(self, known: Mapping[Path, Entry], keep: Mapping[Path, Entry]) -> int:
        """Remove the recorded and `known` files, except `keep`; return their number.

        Edited files stay, and are reported.
        """
        removed = 0
        for name in sorted({*self._recorded, *known}):
            if name in keep or name.with_name(name.stem) in keep:
                continue
            if name in known:
                self._recorded.setdefault(name, known[name].fingerprint)
            if self._remove_if_unedited(name, known.get(name)):
                removed += 1
            elif _fingerprint(self._root / name) not in (None, _MASK):
                self._report(f"kept {self._root / name}: it was edited")
        self._save()
        return removed

    def forget(self, directory: Path) -> None:
        """Stop managing the files in a directory, because dpkg now owns them."""
        self._recorded = {
            name: each
            for name, each in self._recorded.items()
            if name.parent != directory
        }

    def _keep_edited(self, path: Path, entry: Entry) -> None:
        beside = path.with_name(f"{path.name}.new")
        write_entry(beside, entry)
        self._recorded[beside.relative_to(self._root)] = entry.fingerprint
        self._report(
            f"kept {path}: it was edited. The shipped version is {beside};"
            " `clusterd install --force` installs it"
        )

    def _is_unedited(self, name: Path, found: str) -> bool:
        if name.parent == COMMANDS and found.endswith(f"/bin/{name.name}"):
            return True  # A link to another installation of the same command.
        unit = str(name).removeprefix(f"{LOCAL.units}/")
        return found in (self._recorded.get(name), *_COPIED_BY_HAND.get(unit, ()))

    def _remove_if_unedited(self, name: Path, shipped: Entry | None = None) -> bool:
        path = self._root / name
        found = _fingerprint(path)
        is_ours = found is not None and (
            self._is_unedited(name, found)
            or (shipped is not None and found == shipped.fingerprint)
        )
        self._recorded.pop(name, None)
        if is_ours:
            path.unlink()
            if path.parent.name.endswith(".scope.d"):
                _remove_if_empty(path.parent)
        return is_ours

    def _save(self) -> None:
        path = self._root / MANIFEST
        if self._recorded:
            names = {str(name): each for name, each in sorted(self._recorded.items())}
            write_entry(path, File(f"{json.dumps(names, indent=1)}\n".encode()))
        else:
            path.unlink(missing_ok=True)
            _remove_if_empty(path.parent)


def write_entry(path: Path, entry: Entry) -> None:
    """Create or replace a file or link atomically, with its directories."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(entry, File):
        write_atomically(path, entry.content, mode=0o644)
        return
    temporary = path.with_name(f".{path.name}.link")
    temporary.unlink(missing_ok=True)
    temporary.symlink_to(entry.target)
    temporary.replace(path)


def _fingerprint(path: Path) -> str | None:
    if path.is_symlink():
        return Link(path.readlink()).fingerprint
    return File(path.read_bytes()).fingerprint if path.exists() else None


def _unused_name(path: Path, suffix: str) -> Path:
    candidate, number = path.with_name(f"{path.name}{suffix}"), 1
    while _fingerprint(candidate) is not None:
        number += 1
        candidate = path.with_name(f"{path.name}{suffix}{number}")
    return candidate


def _remove_if_empty(directory: Path) -> None:
    with contextlib.suppress(OSError):
        directory.rmdir()


def _read_manifest(path: Path) -> dict[Path, str]:
    try:
        recorded = {Path(k): str(v) for k, v in json.loads(path.read_bytes()).items()}
    except FileNotFoundError:
        return {}
    except (ValueError, AttributeError):
        pass
    else:
        if not any(name.is_absolute() or ".." in name.parts for name in recorded):
            return recorded
    raise InstallerError(
        f"{path} is damaged; nothing was changed",
        "delete it; files of another version will then be treated as edited",
    )
