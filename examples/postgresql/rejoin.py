#!/usr/bin/python3
"""Make a PostgreSQL server that `pgsqlms` manages a replica of the primary again.

usage: rejoin.py check          for `rejoin-if`: exit 0 if it cannot follow, else 1
       rejoin.py repair [--keep]    for `rejoin-command`: rewind it, or else copy

`--keep` always saves the old data beside the data directory; without it, that happens
after a forced promotion. Errors exit with 2. It needs PostgreSQL 15 or later, with the
configuration outside the data directory as on Debian, and finds the primary by the
server's `primary_conninfo`.
"""

import os
import pwd
import shutil
import stat
import subprocess
import sys
import time
from pathlib import Path

UNFINISHED = 0o720
"""The mode of the data directory while it is changed. PostgreSQL refuses to start with
it, and unlike a file, it is not removed by `pg_rewind`."""
FREE_BYTES_MIN = 64 << 20
CONNECT_SECONDS = 30
"""The primary's address may start a little after its promotion."""
SAMPLES = 8
"""Seconds without progress after which a replica is stuck; more than its retry time."""
PROGRESS = """
SELECT pg_is_in_recovery(), pg_last_wal_replay_lsn(),
    (SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    (SELECT wait_event ~ 'Delay|Pause|Conflict|Lock|Pin' OR wait_event_type = 'Lock'
        FROM pg_stat_activity WHERE backend_type = 'startup')
"""


class RejoinError(Exception):
    """The message says what failed."""


def parameter(name: str, default: str = "") -> str:
    """Return a parameter of the resource; the defaults are those of `pgsqlms`."""
    return os.environ.get(f"OCF_RESKEY_{name}") or default


def run(*words: str | Path) -> str:
    """Run a program and return all that it printed."""
    done = subprocess.run(  # noqa: S603  # PostgreSQL's own programs.
        words, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    if done.returncode:
        printed = " ".join(done.stderr.split())[-250:]
        raise RejoinError(f"{Path(words[0]).name} failed: {printed}")
    return done.stdout or done.stderr


def position(lsn: str) -> int:
    """Convert a WAL location such as `0/3000060` to a number."""
    high, low = lsn.split("/")
    return int(high, 16) << 32 | int(low, 16)


def log(text: str) -> None:
    """Print the outcome; the cluster's history gets the last line."""
    sys.stderr.write(f"{text}\n")


class Server:
    """The local server, and the primary that it is configured to follow."""

    def __init__(self) -> None:
        self.bin = Path(parameter("bindir", "/usr/bin"))
        self.config = Path(parameter("pgdata", "/var/lib/pgsql/data"))
        self.data = Path(parameter("datadir") or self.config)
        if self.config.resolve() == self.data.resolve():
            raise RejoinError("the configuration must be outside the data directory")
        has_database = (self.data / "PG_VERSION").exists()
        if not has_database and not (self.data.exists() and self.is_unfinished):
            raise RejoinError(f"{self.data} has no database; is it mounted?")
        self.conninfo = self.setting("primary_conninfo")
        if not self.conninfo or "://" in self.conninfo:
            raise RejoinError("primary_conninfo must be set, as KEY=VALUE pairs")
        # The agent would take a connection with the node's name for a replica.
        self.conninfo += " application_name=rejoin target_session_attrs=primary"

    @property
    def is_unfinished(self) -> bool:
        """Whether an earlier repair was interrupted."""
        return stat.S_IMODE(self.data.stat().st_mode) == UNFINISHED

    @property
    def is_running(self) -> bool:
        """Whether a postmaster uses the data directory."""
        try:
            run(self.bin / "pg_ctl", "status", "-D", self.data)
        except RejoinError:
            return False
        return True

    @property
    def is_standby(self) -> bool:
        """Whether the server would start as a replica."""
        return (self.data / "standby.signal").exists()

    def setting(self, name: str) -> str:
        """Return a setting from the configuration files."""
        return run(self.bin / "postgres", "-D", self.config, "-C", name).strip()

    def control(self) -> dict[str, str]:
        """Return the fields of the control file."""
        lines = run(self.bin / "pg_controldata", "-D", self.data).splitlines()
        return {k: v.strip() for k, _, v in (each.partition(":") for each in lines)}

    def query(self, conninfo: str, text: str) -> list[str]:
        """Return the columns of the only row."""
        psql = (self.bin / "psql", "-XAtw", "-d", conninfo, "-c", text)
        return run(*psql).rstrip("\n").split("|")

    def ask_primary(self, command: str) -> list[str]:
        """Send a command over a replication connection, as the replica would."""
        return self.query(f"{self.conninfo} replication=true", command)

    def identify_primary(self) -> list[str]:
        """Wait for the primary; return its system identifier, timeline and position."""
        until = time.monotonic() + CONNECT_SECONDS
        while True:
            try:
                return self.ask_primary("IDENTIFY_SYSTEM")[:3]
            except RejoinError as error:
                if time.monotonic() > until:
                    raise RejoinError(f"cannot reach the primary: {error}") from None
                time.sleep(1)

    def timelines(self) -> dict[int, int]:
        """Return where each timeline of the primary ends, if it is our database."""
        system, timeline, lsn = self.identify_primary()
        # A primary that was reinitialized must not replace the last real copy.
        own = (
            system
            if self.is_unfinished
            else self.control()["Database system identifier"]
        )
        if own != system:
            raise RejoinError(f"the primary has another database: {system}, not {own}")
        slot = self.setting("primary_slot_name")
        if slot and not self.ask_primary(f"READ_REPLICATION_SLOT {slot}")[0]:
            raise RejoinError(f"the primary has no replication slot {slot}")
        ends = {int(timeline): position(lsn)}
        if int(timeline) > 1:
            history = self.ask_primary(f"TIMELINE_HISTORY {timeline}")[1]
            for words in filter(None, map(str.split, history.splitlines())):
                ends[int(words[0])] = position(words[1])
        return ends

    def is_stuck(self) -> bool:
        """Tell whether the running replica neither streams nor replays any WAL."""
        port, host = (self.data / "postmaster.pid").read_text().splitlines()[3:5]
        local = f"host={host} port={port} dbname=postgres"
        replayed, receivers = set(), []
        for _ in range(SAMPLES):
            is_replica, lsn, receiver, is_held = self.query(local, PROGRESS)
            replayed.add(lsn)
            receivers.append(receiver)
            # A receiver that is refused also shows as streaming, but only briefly.
            is_streaming = receiver and receivers[-3:] == [receiver] * 3
            if is_replica != "t" or is_held == "t" or is_streaming or len(replayed) > 1:
                return False
            time.sleep(1)
        return True

    def is_fresh_copy(self) -> bool:
        """Tell whether the data was copied or rewound, and not started since."""
        is_labelled = (self.data / "backup_label").exists()
        return is_labelled and self.is_standby and not self.is_unfinished

    def is_incomplete(self) -> bool:
        """Tell whether a repair was interrupted, or its result lacked WAL to start."""
        return self.is_unfinished or self.control()["Backup start location"] != "0/0"

    def has_diverged(self, ends: dict[int, int]) -> bool:
        """Tell from the files of the stopped server that it cannot follow."""
        if self.is_fresh_copy():
            return False
        if self.is_incomplete() or not self.is_standby:
            return True
        control = self.control()
        places = (
            ("Latest checkpoint's TimeLineID", "Latest checkpoint location"),
            ("Min recovery ending loc's timeline", "Minimum recovery ending location"),
        )
        return any(
            position(control[lsn]) > ends.get(int(control[timeline]), 0)
            for timeline, lsn in places
        )

    def set_mode(self, mode: int) -> None:
        """Change the mode of the data directory, after all its files are on disk."""
        run("sync", "--file-system", self.data)
        self.data.chmod(mode)
        run("sync", self.data)

    def keep(self) -> None:
        """Save the data in a new directory beside it."""
        partial = self.data.with_name(f"{self.data.name}.partial")
        kept = self.data.with_name(f"{self.data.name}.{time.strftime('%Y%m%dT%H%M%S')}")
        shutil.rmtree(partial, ignore_errors=True)
        try:
            run("cp", "--archive", "--reflink=auto", self.data, partial)
            run("sync", "--file-system", partial)
            partial.rename(kept)
        finally:
            shutil.rmtree(partial, ignore_errors=True)

    def rewind(self) -> str:
        """Undo the changes that the primary lacks; return why that is not enough."""
        if self.is_incomplete():
            return "an earlier repair is incomplete"
        was_standby, source = self.is_standby, f"{self.conninfo} dbname=postgres"
        try:
            # Until its first checkpoint, a new primary reports its former timeline.
            self.query(source, "CHECKPOINT")
            if not self.control()["Database cluster state"].startswith("shut down"):
                # Crash recovery. The WAL before it is needed for the rewind.
                single = ("--single", "-D", self.config, "-c", "wal_keep_size=1024TB")
                run(self.bin / "postgres", *single, "template1")
            self.set_mode(UNFINISHED)
            options = ("-D", self.data, "--source-server", source)
            printed = run(self.bin / "pg_rewind", "--no-ensure-shutdown", *options)
        except RejoinError as error:
            return str(error)
        if was_standby and "no rewind required" in printed:
            return "it has not diverged, so it lacks WAL that the primary has removed"
        return ""

    def require_one_directory(self) -> None:
        """Refuse data that continues outside the data directory."""
        if (self.data / "pg_wal").is_symlink() or any(self.data.glob("pg_tblspc/*")):
            raise RejoinError(
                "a server with tablespaces or a separate WAL directory must be copied"
                " by hand, with pg_basebackup"
            )

    def copy(self) -> None:
        """Replace the data with a copy of the primary's."""
        self.ask_primary("IDENTIFY_SYSTEM")  # Delete nothing if it has gone meanwhile.
        self.set_mode(UNFINISHED)
        for each in self.data.iterdir():
            if each.is_dir() and not each.is_symlink():
                shutil.rmtree(each)
            else:
                each.unlink()
        source = ("--dbname", self.conninfo, "--no-password", "--checkpoint=fast")
        run(self.bin / "pg_basebackup", *source, "--pgdata", self.data)


def check(server: Server) -> bool:
    """Tell whether the server needs a repair."""
    ends = server.timelines()
    if not server.is_running:
        return server.has_diverged(ends)
    # A primary that was unreachable meanwhile would explain the lack of progress.
    return server.is_stuck() and bool(server.ask_primary("IDENTIFY_SYSTEM"))


def repair(server: Server, *, keeps: bool) -> str:
    """Leave data with which the server starts as a replica; return what was done."""
    if server.is_running:
        raise RejoinError(
            "PostgreSQL is running outside the cluster's control; stop it"
        )
    ends = server.timelines()
    # A forced promotion can reuse a timeline's number, so only a copy is safe then.
    is_suspect = keeps or parameter("CRM_meta_rejoin_reason") == "diverged"
    if server.is_fresh_copy() or not (is_suspect or server.has_diverged(ends)):
        return "the data needs no repair"
    if shutil.disk_usage(server.data).free < FREE_BYTES_MIN:
        raise RejoinError(f"the file system of {server.data} is full; free some space")
    kept = f"the old data, with any lost commits, is kept in {server.data}.TIME"
    if reason := kept if keeps else server.rewind():
        server.require_one_directory()
        if keeps and not server.is_unfinished:
            server.keep()
        server.copy()
    (server.data / "standby.signal").touch()
    has_group_access = (server.data / "PG_VERSION").stat().st_mode & stat.S_IRGRP
    server.set_mode(0o750 if has_group_access else 0o700)
    return f"copied the primary's data; {reason}" if reason else "rewound the data"


def main(arguments: list[str]) -> int:
    """Carry out the action as the database's user, and return the exit code."""
    if arguments not in (["check"], ["repair"], ["repair", "--keep"]):
        log(__doc__)
        return 2
    try:
        user = pwd.getpwnam(parameter("system_user", "postgres"))
        os.initgroups(user.pw_name, user.pw_gid)
        os.setgid(user.pw_gid)
        os.setuid(user.pw_uid)
        os.chdir("/")
        os.umask(0o077)
        os.environ.update(HOME=user.pw_dir, LC_ALL="C")
        if arguments == ["check"]:
            return 0 if check(Server()) else 1
        is_forced = parameter("CRM_meta_rejoin_keep_data") == "true"
        log(repair(Server(), keeps=is_forced or "--keep" in arguments))
    except Exception as error:  # noqa: BLE001  # Python's own exit code means "no".
        log(str(error) if isinstance(error, RejoinError | OSError) else repr(error))
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
