"""Find a PostgreSQL installation, and use its programs and files as their owner."""

import os
import pwd
import re
import stat
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from clusterd.builtin_agents.postgresql.wal import (
    Position,
    page_reaches,
    parse_lsn,
    timeline_ends,
)
from clusterd.ocf.apparmor import note_run
from clusterd.ocf.faults import AgentFault, BadArguments, Failed, NotInstalled
from clusterd.ocf.launch import owner
from clusterd.ocf.process import Process, identify, is_hanging, pids, read_text
from clusterd.ocf.safe_files import open_file
from clusterd.ocf.which import SEARCH, find_program

OLDEST_VERSION = 15
MANAGED = "clusterd.managed"
"""An empty file in a data directory that has been a primary or replica of the agent."""
COPIES = "clusterd.copies"
"""A file with the number of copies in a row after which the replica did not work."""
STANDBY = "standby.signal"
RECOVERY = "recovery.signal"
BACKUP_LABEL = "backup_label"
UNFINISHED, UNFINISHED_SHARED = 0o720, 0o752
"""The mode of the data directory during a repair. PostgreSQL refuses to start with it,
and unlike a file, it is not removed by `pg_rewind`. With the second one, `pg_rewind`
creates files that the group can read."""
LIMITS = {
    "max_connections": "max_connections",
    "max_worker_processes": "max_worker_processes",
    "max_wal_senders": "max_wal_senders",
    "max_prepared_transactions": "max_prepared_xacts",
    "max_locks_per_transaction": "max_locks_per_xact",
}
"""The settings that a replica needs at least as high as its primary, each with its name
in the control file."""
_FIRST_USER_OID = 16384
_END_OF_WAL = "error in WAL record|could not find (a valid record|file)"
_DEBIAN, _RPM_HOME = Path("/etc/postgresql"), Path("/var/lib/pgsql")
_DEFAULT_SEGMENT_BYTES = 16 << 20
_SPARE_BYTES = 1 << 20
"""With less free space, a table may be unable to grow: it gets many pages at once."""


class NoResponse(Failed):
    """A program has timed out."""


class NoConnection(Failed):
    """`psql` could not connect, or has lost its connection."""


class Control(NamedTuple):
    """Fields of the control file."""

    system: int
    state: str
    end: Position
    """Just past the start of the last checkpoint, or the minimum recovery point."""
    segment_size: int
    page_size: int
    is_used: bool
    """A user has created an object, as of the last checkpoint."""
    limits: Mapping[str, int]


class Installation(NamedTuple):
    """The paths and the account of one server."""

    datadir: str
    config: str
    bindir: str
    user: str
    log: str = ""
    """The distribution's log file, if it has one."""

    @property
    def data(self) -> Path:
        """The data directory."""
        return Path(self.datadir)

    @property
    def server_arguments(self) -> list[str]:
        """The options by which `postgres` finds its files."""
        return ["-D", self.datadir, f"--config_file={self.config}"]

    @property
    def environment(self) -> dict[str, str]:
        """The environment of PostgreSQL's programs."""
        return {"HOME": pwd.getpwnam(self.user).pw_dir, "PATH": SEARCH}

    def has(self, name: str) -> bool:
        """Tell whether the data directory has this file."""
        return (self.data / name).exists()

    @property
    def is_unfinished(self) -> bool:
        """Whether a repair is running or was interrupted."""
        modes = (UNFINISHED, UNFINISHED_SHARED)
        return self.has(".") and stat.S_IMODE(self.data.stat().st_mode) in modes

    @property
    def has_database(self) -> bool:
        """Whether there is a database that a server could open."""
        return self.has("PG_VERSION") and not self.is_unfinished

    @contextmanager
    def as_owner(self) -> Iterator[None]:
        """Access files as the account, so that its symlinks gain it nothing."""
        uid, gid = os.geteuid(), os.getegid()
        _, *wanted = owner(self.user) or ("", uid, gid)
        os.setegid(wanted[1])
        os.seteuid(wanted[0])
        try:
            yield
        finally:
            os.seteuid(uid)
            os.setegid(gid)

    def write(self, name: str, text: str = "") -> None:
        """Replace a file in the data directory, atomically and durably."""
        path, partial = self.data / name, self.data / "clusterd.partial"
        with self.as_owner():
            if path.exists() and path.read_bytes() == os.fsencode(text):
                return
            model = path if path.exists() else self.data
            partial.touch(mode=0o600)
            partial.chmod(model.stat().st_mode & 0o640)
            partial.write_bytes(os.fsencode(text))
            sync(partial)
            partial.rename(path)
            sync(path.parent)

    def read(self, name: str) -> str:
        """Return a file in the data directory; empty if it does not exist."""
        with self.as_owner(), suppress(FileNotFoundError):
            return os.fsdecode((self.data / name).read_bytes())
        return ""

    def remove(self, name: str) -> None:
        """Remove a file in the data directory, if it exists."""
        with self.as_owner():
            if self.has(name):  # On a frozen file system, even the attempt would hang.
                (self.data / name).unlink(missing_ok=True)

    def spawn(self, program: str, *words: str) -> "subprocess.Popen[str]":
        """Start one of PostgreSQL's programs, with three pipes."""
        account = owner(self.user)
        return subprocess.Popen(  # noqa: S603  # No shell.
            [Path(self.bindir, program), *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            errors="replace",
            env=self.environment,
            cwd="/",
            user=account and account[1],
            group=account and account[2],
            extra_groups=account and os.getgrouplist(account[0], account[2]),
        )

    def run(
        self, program: str, *words: str, text: str = "", seconds: float | None = None
    ) -> str:
        """Run a program with the input `text`, and return its output. Raises Failed."""
        process = self.spawn(program, *words)
        try:
            output, errors = process.communicate(text, seconds)
        except subprocess.TimeoutExpired:
            process.kill()
            with suppress(subprocess.TimeoutExpired):  # It may hang on a disk.
                process.communicate(timeout=1.0)
            raise NoResponse(f"no response within {seconds:g} s") from None
        if process.returncode:
            note_run([str(Path(self.bindir, program)), *words], errors)
            last = " ".join(errors.splitlines()[-4:])
            fault = (
                NoConnection if (program, process.returncode) == ("psql", 2) else Failed
            )
            raise fault(" ".join(last.split())[:400] or f"{program} failed")
        return output.strip()

    def setting(self, name: str) -> str:
        """Return a setting from the configuration files. Raises Failed."""
        return self.run("postgres", *self.server_arguments, "-C", name)

    def control(self) -> Control:
        """Read the control file. Raises Failed."""
        lines = self.run("pg_controldata", self.datadir).splitlines()
        fields = {k: v.strip() for k, _, v in (each.partition(":") for each in lines)}
        checkpoint = Position(
            int(fields["Latest checkpoint's TimeLineID"]),
            parse_lsn(fields["Latest checkpoint location"]) + 1,
        )
        replayed = Position(
            int(fields["Min recovery ending loc's timeline"]),
            parse_lsn(fields["Minimum recovery ending location"]),
        )
        return Control(
            system=int(fields["Database system identifier"]),
            state=fields["Database cluster state"],
            end=max(checkpoint, replayed),
            segment_size=int(fields["Bytes per WAL segment"]),
            page_size=int(fields["WAL block size"]),
            is_used=int(fields["Latest checkpoint's NextOID"]) > _FIRST_USER_OID,
            limits={k: int(fields[f"{v} setting"]) for k, v in LIMITS.items()},
        )

    def timeline_ends(self, current: Position) -> dict[int, int]:
        """Return where each timeline ends, if the server's WAL ends at `current`."""
        history = self.read(f"pg_wal/{current.timeline:08X}.history")
        return timeline_ends(history, current)

    def has_wal(self, end: Position, control: Control) -> bool:
        """Tell whether the last page of the WAL up to `end` is written that far."""
        address = (end.lsn - 1) // control.page_size * control.page_size
        path = self._wal_file(Position(end.timeline, address), control)
        with self.as_owner(), suppress(FileNotFoundError), path.open("rb") as file:
            file.seek(address % control.segment_size)
            return page_reaches(file.read(control.page_size), address, end.lsn)
        return False

    def may_have_commit(self, after: Position, control: Control) -> bool:
        """Tell whether the stopped server's WAL may have a commit after that record."""
        if not self._wal_file(after, control).exists():
            return True
        words = (
            *("--path", f"{self.datadir}/pg_wal", "--rmgr=Transaction"),
            f"--timeline={after.timeline}",
            f"--start={after.lsn >> 32:X}/{after.lsn & 0xFFFFFFFF:X}",
        )
        with suppress(OSError), self.spawn("pg_waldump", *words) as process:
            if any(
                re.search("desc: (COMMIT|PREPARE)", e) for e in process.stdout or ()
            ):
                process.kill()
                return True
            # It reports the end of the WAL as an error.
            return not re.search(_END_OF_WAL, process.communicate()[1])
        return True

    def _wal_file(self, place: Position, control: Control) -> Path:
        number = (place.lsn & 0xFFFFFFFF) // control.segment_size
        return (
            self.data / f"pg_wal/{place.timeline:08X}{place.lsn >> 32:08X}{number:08X}"
        )

    def _lock_file(self) -> list[str]:
        """Return the lines of `postmaster.pid`; none if the disk has failed."""
        return read_text(f"{self.datadir}/postmaster.pid").splitlines()

    def announced_pid(self) -> int:
        """Return the main process of the server that was started last; 0 if none."""
        first = "".join(self._lock_file()[:1])
        return int(first) if first.isdecimal() else 0

    def announced_state(self) -> str:
        """Return that server's state, such as `ready` or `stopping`."""
        return "".join(self._lock_file()[7:8]).strip()

    def socket(self) -> str:
        """Return the connection parameters of the running server. Raises Failed."""
        lines = self._lock_file()
        if len(lines) < 5:
            raise Failed("the server has no socket yet")
        return f"host='{lines[4] or 'localhost'}' port={lines[3]}"

    def rejects_connections(self, seconds: int = 3) -> bool:
        """Tell whether the server answers, but rejects everyone, as after a crash."""
        with suppress(Failed):
            words = (f"--timeout={seconds}", "-qd", f"{self.socket()} dbname=postgres")
            with self.spawn("pg_isready", *words) as process:
                return process.wait() == 1
        return False

    def damage(self) -> str:
        """Say if the files of a running server are gone, or their disk has failed."""
        try:
            (self.data / "global/pg_control").stat()
        except OSError as error:
            return f"cannot read its data in {self.data}: {error.strerror}"
        return ""

    def lack_of_space(self) -> str:
        """Say if a file system has no room for the new WAL file of a promotion."""
        wal, segment = self.data / "pg_wal", _DEFAULT_SEGMENT_BYTES
        with suppress(OSError, StopIteration):
            segment = max(segment, next(wal.glob("?" * 24)).stat().st_size)
        for path in (self.data, wal):
            if _has_less_room(path, segment + _SPARE_BYTES):
                return f"the file system of {path} is full"
        return ""

    def is_exhausted(self) -> bool:
        """Tell whether the data directory has no room for more rows."""
        return _has_less_room(self.data, _SPARE_BYTES)

    def processes(self) -> list[Process]:
        """Return the server processes that work in the data directory, oldest first.

        Each has its own session and overwrites its environment, so the SDK cannot find
        them. Those that were killed and only wait for a disk are left out.
        """
        return [each for each in self._all_processes() if not is_hanging(each.pid)]

    def hanging_processes(self) -> list[Process]:
        """Return the others. They can acknowledge no commit."""
        return [each for each in self._all_processes() if is_hanging(each.pid)]

    def require_no_hanging_process(self) -> None:
        """Raise Failed while a killed server may still finish a write to the data."""
        if hanging := self.hanging_processes():
            raise Failed(
                f"the disk of {self.data} does not respond: {pids(hanging)} cannot exit"
            )

    def _all_processes(self) -> list[Process]:
        found = []
        for each in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if is_server(int(each.name)) and self.data.samefile(each / "cwd"):
                    found.append(identify(int(each.name)))
        return sorted(filter(None, found), key=lambda each: (each.started, each.pid))


def _has_less_room(path: Path, size: int) -> bool:
    try:
        found = os.statvfs(path)
    except OSError:
        return False
    has_inodes = found.f_favail or not found.f_files  # Btrfs counts none.
    return found.f_bavail * found.f_frsize < size or not has_inodes


def system_of(datadir: str) -> int:
    """Return the identifier of the database in a directory; 0 if there is none."""
    path = f"{datadir}/global/pg_control"
    with suppress(OSError), open(path, "rb", opener=open_file) as file:
        return int.from_bytes(file.read(8), sys.byteorder)
    return 0


def is_server(pid: int) -> bool:
    """Tell whether a process runs PostgreSQL's server program."""
    return read_text(f"/proc/{pid}/comm").strip() in ("postgres", "postmaster")


def sync(path: Path) -> None:
    """Write a file or a directory to disk."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def find_installation(
    datadir: str, config: str, bindir: str, user: str, *, system: int = 0
) -> Installation:
    """Detect the parameters that are empty. Raises NotInstalled or BadArguments.

    `system` identifies the cluster's database, if it has one.
    """
    debian = {
        configured_directory(each, bindir, user): each
        for each in _DEBIAN.glob("*/*/postgresql.conf")
    }
    debian.pop("", None)
    datadir = os.path.realpath(
        datadir
        or (config and configured_directory(Path(config), bindir, user))
        or (config and str(Path(config).parent))
        or _only_data_directory(list(debian), system)
    )
    version, log = read_text(f"{datadir}/PG_VERSION").strip(), ""
    if known := debian.get(datadir):
        version, name = known.parts[-3:-1]
        log = f"/var/log/postgresql/postgresql-{version}-{name}.log"
    if version and float(version) < OLDEST_VERSION:
        raise NotInstalled(
            f"{datadir} is of PostgreSQL {version}; the agent needs {OLDEST_VERSION} or"
            " later"
        )
    bindir = bindir or _program_directory(version)
    if problem := missing_program(bindir):
        raise NotInstalled(problem)
    owner(user)
    config = config or str(known or f"{datadir}/postgresql.conf")
    return Installation(datadir, config, bindir, user, log)


def missing_program(bindir: str) -> str:
    """Name the first program that a start or a promotion would lack, if any."""
    for program in ("postgres", "psql", "pg_controldata", "pg_rewind", "pg_basebackup"):
        if find_program(f"{bindir}/{program}") is None:
            return f"executable `{bindir}/{program}` not found"
    return ""


def configured_directory(config: Path, bindir: str, user: str) -> str:
    """Return the setting `data_directory` without symlinks; empty if there is none."""
    with suppress(AgentFault, OSError, KeyError):
        version = config.parts[-3] if config.is_relative_to(_DEBIAN) else ""
        programs = bindir or _program_directory(version)
        server = Installation(str(config.parent), str(config), programs, user)
        directory = server.setting("data_directory")
        return "" if directory == server.datadir else os.path.realpath(directory)
    # A stop must also work with an error in the file, or without the programs.
    found = _data_directory_lines(str(config))
    return os.path.realpath(found[-1]) if found else ""


def _data_directory_lines(config: str) -> list[str]:
    return re.findall(r"(?m)^\s*data_directory\s*=?\s*'(.*?)'", read_text(config))


def written_directory(files: Installation) -> str:
    """Return the data directory as the distribution names it, with any symlinks."""
    names = (*_data_directory_lines(files.config), *_rpm_directories())
    same = (each for each in names if os.path.realpath(each) == files.datadir)
    return next(same, files.datadir)


def _rpm_directories() -> list[str]:
    return [str(e) for e in (*_RPM_HOME.glob("data"), *_RPM_HOME.glob("*/data"))]


def _only_data_directory(debian: list[str], system: int) -> str:
    found = debian or _rpm_directories()
    managed = [each for each in found if Path(each, MANAGED).exists()]
    if system:
        own = [each for each in found if system_of(each) == system]
        unused = [each for each in found if each not in managed]
        if managed and not (own or unused):
            raise BadArguments(
                f"{managed[0]} has another replicated database; set parameter `datadir`"
            )
        found = own or unused
    # The package of another major version creates another cluster.
    found = [each for each in found if each in managed] or found
    if not found and _RPM_HOME.is_dir():  # SUSE creates it only at the first start.
        return str(_RPM_HOME / "data")
    if not found:
        raise NotInstalled(
            "no PostgreSQL data directory found; install PostgreSQL, or set parameter"
            " `datadir`"
        )
    if len(found) > 1:
        raise BadArguments(
            f"set parameter `datadir` to one of {', '.join(sorted(found))}"
        )
    return found[0]


def _program_directory(version: str) -> str:
    patterns = ("lib/postgresql/{}/bin", "pgsql-{}/bin", "lib/postgresql{}/bin")
    found = [
        str(program.parent)
        for each in patterns
        for program in Path("/usr").glob(f"{each.format(version or '*')}/postgres")
    ]
    if len(found) > 1:
        raise BadArguments(f"set parameter `bindir` to one of {', '.join(found)}")
    program = find_program(f"{found[0]}/postgres" if found else "postgres")
    if program is None:
        raise NotInstalled("executable `postgres` not found; set parameter `bindir`")
    return str(Path(program).resolve().parent)
