"""Write this node's managed files, without losing a file that was made locally.

An index in the data directory records what was written. It tells a local edit from an
outdated version, and names the files to remove that the cluster has dropped meanwhile.
Every method blocks on the disk.
"""

import errno
import grp
import hashlib
import json
import os
import pwd
import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from clusterd.host.agent_files import (
    BUILTIN_AGENT_DIRECTORY,
    candidate_paths,
    find_agent,
)
from clusterd.host.files import write_atomically
from clusterd.host.storage.file_directory import Directory, FileFacts, open_directory
from clusterd.host.storage.file_readers import access_of, has_closed_directory
from clusterd.model.agent import AgentName
from clusterd.model.file_access import Access, is_public
from clusterd.model.managed_file import FileVersion, ManagedFile, digest_of
from clusterd.state.local.file_reports import FileReport, FileState, LocalFile

COMPARED_BYTES_MAX = 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class _Record:
    """A written file. `original` names the saved local file that it replaced."""

    path: str
    stamp: str = ""
    digest: str = ""
    original: str = ""
    original_mode: int | None = None
    """The mode that `original` had; None if it still has it."""


class FileStore:
    """The managed files on this node's disk."""

    def __init__(
        self, index: Path, agents: Sequence[Path], protected: Iterable[Path]
    ) -> None:
        """`agents` is the OCF search path. No file is written below `protected`."""
        self._index = index
        self._agents = agents
        self._protected = tuple(protected)
        self._lock = threading.Lock()
        self._records: Mapping[str, _Record] = {}
        self._log_index = 0
        self._notes: dict[str, str] = {}

    def load(self) -> int:
        """Read the index; return the log index of the last change that was written.

        Without a readable index, the files on disk count as local ones.
        """
        try:
            data = json.loads(self._index.read_bytes())
            modes = data.get("modes", {})
            self._records = {
                k: _Record(**v, original_mode=modes.get(k))
                for k, v in data["files"].items()
            }
            self._log_index = int(data["index"])
        except (OSError, ValueError, KeyError, TypeError, AttributeError):
            self._records, self._log_index = {}, 0
        return self._log_index

    def forget(self) -> None:
        """Delete the index, which leaves the files as local ones. Raises OSError."""
        with self._lock:
            self._records = {}
            self._index.unlink(missing_ok=True)

    def is_written(self, name: str, stamp: str) -> bool:
        """Tell from memory whether a stamp was written; for "", the file's removal."""
        record = self._records.get(name)
        return not stamp if record is None else bool(stamp) and record.stamp == stamp

    def outdated(self, files: Iterable[ManagedFile]) -> list[ManagedFile]:
        """Return the files to write: new versions and missing files, but no edits."""
        return [
            each
            for each in files
            if not self.is_written(each.name, each.stamp)
            or not os.path.lexists(self._path(each.name))
        ]

    def write(
        self, files: Sequence[ManagedFile], contents: Mapping[str, bytes], index: int
    ) -> dict[str, str]:
        """Write the files in `contents`, and remove those that are not in `files`.

        `index` is the log index of `files`. Return the errors by name.
        """
        errors: dict[str, str] = {}
        wanted = {each.name: each for each in files}
        with self._lock:
            self._log_index = index
            for name in (*(self._records.keys() - wanted.keys()), *contents):
                try:
                    if name in wanted:
                        self._write(wanted[name], contents[name])
                    else:
                        self._remove(name)
                except OSError as error:
                    errors[name] = error.strerror or str(error)
        return errors

    def note(self, name: str) -> str:
        """Return what the last change of a file did with a local file, if anything."""
        return self._notes.get(name, "")

    def inspect(self, file: ManagedFile) -> FileReport:
        """Compare a written file with the disk."""
        path = self._path(file.name)
        try:
            wanted = _facts(file.current)
            with open_directory(path.parent) as directory:
                found = directory.inspect(path.name)
        except FileNotFoundError:
            return FileReport(state=FileState.MISSING)
        except OSError as error:
            return FileReport(state=FileState.EDITED, detail=error.strerror or "")
        if found is None:
            return FileReport(state=FileState.MISSING)
        if found.digest != wanted.digest:
            return FileReport(state=FileState.EDITED, detail="its content differs")
        if found != wanted:
            detail = f"it has mode {found.mode:04o} and owner {found.uid}:{found.gid}"
            return FileReport(state=FileState.EDITED, detail=detail)
        return FileReport(state=FileState.CURRENT, detail=self.note(file.name))

    def describe(self, name: str) -> LocalFile:
        """Say who may read what is at a path, whether or not it is managed."""
        path, record = Path(name), self._records.get(name)
        private_original = ""
        if record is not None and record.original:
            saved = access_of(path.with_name(record.original))
            if saved and not is_public(record.original_mode or saved.mode):
                private_original = str(path.with_name(record.original))
        return LocalFile(
            access=access_of(path),
            has_closed_directory=has_closed_directory(path),
            private_original=private_original,
        )

    def digests(self, names: Iterable[str]) -> dict[str, str]:
        """Return the digests of agents and small regular files; "" for missing ones."""
        found: dict[str, str] = {}
        for name in names:
            path = Path(name) if name.startswith("/") else self._find_agent(name)
            try:
                if path is None or not path.exists():
                    found[name] = ""
                elif path.is_file() and path.stat().st_size <= COMPARED_BYTES_MAX:
                    with path.open("rb") as file:
                        found[name] = hashlib.file_digest(file, "sha256").hexdigest()
            except OSError:
                continue
        return found

    def _find_agent(self, name: str) -> Path | None:
        return find_agent(AgentName.parse(name), self._agents)

    def _path(self, name: str) -> Path:
        if name.startswith("/"):
            return Path(name)
        own = [each for each in self._agents if each != BUILTIN_AGENT_DIRECTORY]
        paths = candidate_paths(AgentName.parse(name), own or self._agents)
        return paths[0].absolute()

    def _write(self, file: ManagedFile, content: bytes) -> None:
        name, path, facts = file.name, self._path(file.name), _facts(file.current)
        if digest_of(content) != facts.digest:
            raise OSError(errno.EIO, "its content does not match its digest")
        if name in self._records and self._records[name].path != str(path):
            self._remove(name)  # The search path for agents has changed.
        self._check_location(file, path)
        with open_directory(path.parent, create=True) as directory:
            found, record = directory.inspect(path.name), self._records.get(name)
            # After a crash between a write and its record, the new file is there.
            known = () if record is None else (record.digest, facts.digest)
            saved = ""
            if found is not None and found.digest not in known:
                saved = _save(directory, path.name, found)
            if record is None:
                record = _Record(path=str(path), original=saved)
                self._set_record(name, record)
            if saved or found != facts:  # A saved file must not share its inode.
                directory.write(path.name, content, facts)
                record = _protect_saved(directory, path.name, record, facts)
        self._set_record(name, replace(record, stamp=file.stamp, digest=facts.digest))
        self._notes[name] = saved and f"local file saved as {path.with_name(saved)}"

    def _check_location(self, file: ManagedFile, path: Path) -> None:
        resolved = Path(os.path.realpath(path.parent), path.name)
        if file.is_agent:
            order = candidate_paths(AgentName.parse(file.name), self._agents)
            first = next(e for e in order if e.absolute() == path or e.exists())
            if first.absolute() != path:
                raise OSError(errno.EEXIST, f"{first} takes precedence; remove it")
            return
        for each in self._protected:
            if resolved.is_relative_to(os.path.realpath(each)):
                raise OSError(errno.EPERM, f"{each} is reserved for clusterd")

    def _remove(self, name: str) -> None:
        record, notes = self._records[name], []
        path = Path(record.path)
        try:
            with open_directory(path.parent) as directory:
                notes = _restore(directory, path.name, record)
        except FileNotFoundError:
            pass
        self._set_record(name, None)
        self._notes[name] = "; ".join(notes)

    def _set_record(self, name: str, record: _Record | None) -> None:
        records = {k: v for k, v in self._records.items() if k != name}
        records |= {} if record is None else {name: record}
        files = {k: asdict(v) for k, v in records.items()}
        # COMPAT(0.6.0): It would discard an index with an unknown key in a record.
        modes = {k: v.pop("original_mode") for k, v in files.items()}
        text = json.dumps({"index": self._log_index, "files": files, "modes": modes})
        write_atomically(self._index, text.encode())
        self._records = records


def _save(directory: Directory, name: str, found: FileFacts) -> str:
    """Keep a local file under a hidden name, which `include *` patterns skip."""
    saved = f".{name}.local-{found.digest[:12]}"
    directory.link(name, saved)
    return saved


def _protect_saved(
    directory: Directory, name: str, record: _Record, facts: FileFacts
) -> _Record:
    """Make the saved copies as private as the file: they may have the same password."""
    for saved in directory.names(f".{name}.local-"):
        before = directory.inspect_own(saved)
        if before is None or not _access(before).has_readers_beyond(_access(facts)):
            continue
        kept = facts.mode | 0o700 if before.gid == facts.gid else 0o700
        directory.set_access(saved, replace(before, mode=before.mode & kept))
        if saved == record.original and record.original_mode is None:
            record = replace(record, original_mode=before.mode)
    return record


def _restore(directory: Directory, name: str, record: _Record) -> list[str]:
    """Put the original back, or else remove the file; return what was done."""
    try:
        found = directory.inspect(name)
    except OSError as error:
        if error.errno not in (errno.ELOOP, errno.EINVAL):
            raise
        return [f"left in place: {error.strerror}"]
    if found is not None and not record.digest:
        return []  # It was never replaced.
    notes = []
    if found is not None and found.digest != record.digest:
        notes.append(
            f"local file saved as {directory.path / _save(directory, name, found)}"
        )
    if record.original and directory.inspect(record.original) is not None:
        if found is not None and (saved := directory.inspect_own(record.original)):
            earlier = replace(saved, mode=record.original_mode or saved.mode)
            returning = _without_new_readers(earlier, found)
            if returning != saved:
                directory.set_access(record.original, returning)
            if returning != earlier:
                notes.append(
                    f"the mode stays {returning.mode:03o}, with the same owner"
                )
        directory.rename(record.original, name)
        directory.remove(record.original)  # Remains if both names are one file.
        return [*notes, "the earlier local file is back"]
    directory.remove(name)
    return notes


def _without_new_readers(earlier: FileFacts, current: FileFacts) -> FileFacts:
    """Limit a saved file to the readers of `current`, whose password it may have."""
    access = _access(earlier).limited_to(_access(current))
    return earlier if access == _access(earlier) else replace(current, mode=access.mode)


def _access(facts: FileFacts) -> Access:
    owner, group = (str(each or "root") for each in (facts.uid, facts.gid))
    return Access(mode=facts.mode, owner=owner, group=group)


def _facts(version: FileVersion) -> FileFacts:
    """Resolve the owner and group on this node. Raises OSError."""
    try:
        uid = pwd.getpwnam(version.owner).pw_uid if version.owner else os.geteuid()
    except KeyError:
        raise OSError(errno.EINVAL, f"there is no user {version.owner}") from None
    try:
        gid = grp.getgrnam(version.group).gr_gid if version.group else os.getegid()
    except KeyError:
        raise OSError(errno.EINVAL, f"there is no group {version.group}") from None
    return FileFacts(digest=version.digest, mode=version.mode, uid=uid, gid=gid)
