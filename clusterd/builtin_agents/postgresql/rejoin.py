"""Make the local data that of a replica, and then execute the server.

This is the instance's main process until then, so a copy needs no operation timeout,
and a stop or a lost lease ends it. A former primary waits here without a server.
"""

import json
import os
import re
import shutil
import stat
import syslog
import time
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from clusterd.builtin_agents.postgresql.installation import (
    BACKUP_LABEL,
    COPIES,
    MANAGED,
    STANDBY,
    UNFINISHED,
    UNFINISHED_SHARED,
    Installation,
    sync,
    system_of,
)
from clusterd.builtin_agents.postgresql.instance import (
    Instance,
    Options,
    Upstream,
    replica_name,
)
from clusterd.builtin_agents.postgresql.restore import has_recovery_target, is_backup
from clusterd.builtin_agents.postgresql.server import (
    last_error,
    prepare_start,
    recover_from_crash,
    require_stopped,
    saved_installation,
)
from clusterd.builtin_agents.postgresql.settings import stored_standby_names
from clusterd.builtin_agents.postgresql.wal import (
    Lineage,
    LocalData,
    Obstacle,
    Repair,
    choose_repair,
)
from clusterd.host.inspection.mounts import all_mounts, fstab_entries
from clusterd.ocf.call import Call
from clusterd.ocf.faults import IN_PROGRESS, Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.launch import make_folder, owner
from clusterd.ocf.process import markers, read_text, remove
from clusterd.ocf.replication import Record, read_record
from clusterd.ocf.safe_files import rename_entry, replace_file

_OWN_FILES = (".conf", ".crt", ".key")
_CHECKPOINT_SECONDS = 3600.0
_COPIES_MAX = 3
_DISCARD = "clusterd.discard"
"""A file by which the operator allows a rewind of commits that may be acknowledged."""
_SPREAD = "it has tablespaces or a separate WAL directory"
_SIZE = "SELECT sum(pg_database_size(oid)) FROM pg_database"


def main() -> NoReturn:
    """Try until the server can start. The monitor reports why it cannot yet."""
    call, began, pause = Call("start", os.environ), time.monotonic(), 1.0
    files = saved_installation(call)
    assert files is not None, "the agent has saved it"
    while True:
        options = Options(**json.loads(read_text(call.file("options"))))
        instance, upstream = Instance(call, options, files), None
        try:
            files.require_no_hanging_process()
            record = read_record()
            upstream = _upstream_if_needed(instance, record)
            if upstream is not None:
                _repair(instance, record, upstream)
            _execute_replica(instance, record, upstream)
        except (Failed, OSError) as error:
            instance.remember("progress", str(error))
        if upstream is None:  # In a switchover, commits may be waiting for this server.
            time.sleep(min(1.0, 0.05 + (time.monotonic() - began) / 20))
        else:
            time.sleep(pause := min(2 * pause, 60.0))


def _upstream_if_needed(instance: Instance, record: Record) -> Upstream | None:
    """Ask the primary. A replica also starts without one, because it may be elected."""
    files = instance.files
    try:
        return instance.upstream(record)
    except Failed as error:
        if missing := _missing_data(files, record):
            raise Failed(f"{missing}; {error}") from None
        if not files.has_database or not (files.has(STANDBY) or is_backup(files)):
            raise
        if has_recovery_target(files):  # The operator may yet choose this restore.
            raise
        return None


def _missing_data(files: Installation, record: Record) -> str:
    """Say if the directory lacks the database that the cluster has had, and where."""
    system = Lineage.parse(record.data).system
    if files.is_unfinished or system in (0, system_of(files.datadir)):
        return ""
    nodes = ", ".join(sorted({record.primary, *record.synchronous}))
    return (
        f"{files.data} has {'another' if files.has_database else 'no'} database; the"
        f" cluster's was last on {nodes}, so mount or restore it if no node has it"
    )


def _execute_replica(
    instance: Instance, record: Record, upstream: Upstream | None
) -> NoReturn:
    instance.files.remove(_DISCARD)
    limits = [] if upstream is None else [upstream.limits]
    command = prepare_start(instance, record.primary, *limits)
    if record.revision:
        with suppress(Failed):  # The monitor repeats it.
            instance.set_score(is_eligible=not instance.files.lack_of_space())
    for name in ("progress", "obstacle", "stuck"):
        instance.remember(name, "")
    environment = instance.files.environment | markers(instance.call)
    if account := owner(instance.files.user):
        os.initgroups(account[0], account[2])
        os.setgid(account[2])
        os.setuid(account[1])
    os.execve(command[0], command, environment)  # noqa: S606  # No shell, on purpose.


def _repair(instance: Instance, record: Record, upstream: Upstream) -> None:
    files = instance.files
    repair = _needed_repair(instance, record, upstream, may_discard=files.has(_DISCARD))
    if repair is Repair.NONE:
        return
    require_stopped(files)
    require_mounted(files.data)
    _require_version(files, record, upstream)
    copies = int(files.read(COPIES) or 0) if files.has_database else 0
    if copies >= _COPIES_MAX:
        raise Failed(
            f"it needs a repair again after {copies} copies{last_error(instance)};"
            f" correct the cause, and remove {files.data / COPIES}"
        )
    if not files.is_unfinished and (lack := files.lack_of_space()):
        raise Failed(lack)
    instance.set_score(is_eligible=False)
    # Both tools would replace this node's configuration by the primary's.
    saved = str(files.data.with_name(f".{files.data.name}.clusterd"))
    if not files.is_unfinished and files.has("."):
        names = (e.name for e in files.data.iterdir() if e.suffix in _OWN_FILES)
        own = {each: files.read(each) for each in names if files.has(MANAGED)}
        replace_file(saved, json.dumps(own), mode=0o600, durable=True)
    if repair is not Repair.REWIND or not _rewind(instance, record.primary):
        instance.upstream(record)  # Delete nothing if the primary has gone meanwhile.
        if repair is Repair.KEEP_AND_COPY:
            _keep(instance, record, upstream)
        _require_one_directory(files)
        _copy(instance, record.primary)
        copies += 1
    files.write(COPIES, str(copies))
    for name, text in json.loads(read_text(saved) or "{}").items():
        files.write(name, text)
    files.write(STANDBY)
    instance.remember("obstacle", "")
    _set_mode(files, 0o750 if _has_group_access(files) else 0o700)
    remove(saved)


def _needed_repair(
    instance: Instance, record: Record, upstream: Upstream, *, may_discard: bool
) -> Repair:
    files = instance.files
    if files.is_unfinished or not any(files.data.glob("*")):
        return Repair.COPY
    if not files.has_database:
        raise Failed(f"{files.data} is not empty, but has no database; move it away")
    control, lineage = files.control(), Lineage.parse(record.data)
    data = LocalData(
        system=control.system,
        end=control.end,
        is_standby=files.has(STANDBY) or is_backup(files),
        is_shut_down=control.state == "shut down",
        is_managed=files.has(MANAGED),
        wrote_alone=stored_standby_names(instance) == "",
    )
    obstacle = Obstacle.__members__.get(instance.recall("obstacle"))
    repair = choose_repair(data, lineage, upstream.ends, obstacle)
    if repair is not Repair.KEEP_AND_COPY:
        return repair
    shared = upstream.ends.get(data.end.timeline)
    has_commits = not may_discard and (
        not shared
        or data.is_standby
        or files.may_have_commit(data.end._replace(lsn=shared), control)
    )
    data = data._replace(has_own_commits=has_commits)
    return choose_repair(data, lineage, upstream.ends, obstacle)


def _require_version(files: Installation, record: Record, upstream: Upstream) -> None:
    (own,) = re.findall(r"\(PostgreSQL\) (\d+)", files.run("postgres", "--version"))
    if int(own) != upstream.version:
        raise Failed(
            f"{record.primary} runs PostgreSQL {upstream.version}, but {files.bindir}"
            f" has version {own}; install that version, or set parameter `bindir`"
        )


def _has_room_for_both(instance: Instance, primary: str) -> bool:
    """Return False if the copy would fit only without the data that is to be kept."""
    files = instance.files
    needed = int(instance.sql(_SIZE, primary, seconds=_CHECKPOINT_SECONDS))
    free = shutil.disk_usage(files.data).free
    own = (each.lstat().st_size for each in files.data.rglob("*"))
    return needed <= free or needed > free + sum(own)


def _has_group_access(files: Installation) -> bool:
    return bool((files.data / "PG_VERSION").stat().st_mode & stat.S_IRGRP)


def require_mounted(data: Path) -> None:
    """Raise Failed if /etc/fstab has an unmounted file system above `data`."""
    mounted = {each.directory for each in all_mounts()}
    # Only these are resolved, because a mount of a dead NFS server would block.
    missing = (point for point, _ in fstab_entries() if point not in mounted)
    for each in set(map(os.path.realpath, missing)) - mounted - {"/"}:
        if data.is_relative_to(each):
            raise Failed(f"{each} is in /etc/fstab, but is not mounted")


def require_replaceable(files: Installation) -> None:
    """Raise Failed if a database that the agent has never run cannot be set aside.

    A replica or a backup may belong to the primary's database, and then stays in place.
    """
    if not files.has_database or is_backup(files):
        return
    if files.has(MANAGED) or files.has(STANDBY):
        return
    mount_points = {each.directory for each in all_mounts()}
    if _is_spread(files):
        obstacle = _SPREAD
    elif files.datadir in mount_points:
        obstacle = "it is a mount point"
    elif not os.access(files.data.parent, os.W_OK):
        obstacle = f"{files.data.parent} is not writable"
    else:
        return
    raise Failed(
        f"{files.data} has a database, and cannot be renamed before the primary's is"
        f" copied: {obstacle}; move its contents away"
    )


def _is_spread(files: Installation) -> bool:
    wal = files.data / "pg_wal"
    return wal.is_symlink() or wal.is_mount() or any(files.data.glob("pg_tblspc/*"))


def _require_one_directory(files: Installation) -> None:
    if _is_spread(files):
        raise Failed(
            "it needs a new copy, but has tablespaces or a separate WAL directory; copy"
            " it by hand with `pg_basebackup -R`, into a directory of mode 0700"
        )


def _set_mode(files: Installation, mode: int) -> None:
    with files.as_owner():
        files.data.chmod(mode)
        sync(files.data)


def _keep(instance: Instance, record: Record, upstream: Upstream) -> None:
    """Rename the data directory, or raise Failed with the operator's choices."""
    files = instance.files
    name = f"{files.data.name}.{time.strftime('%Y%m%dT%H%M%S')}"
    if _is_spread(files):
        obstacle = _SPREAD
    elif not _has_room_for_both(instance, record.primary):
        obstacle = "there is no room for a copy beside it"
    else:
        try:
            rename_entry(files.datadir, name)
        except OSError as error:
            obstacle = f"it cannot be renamed ({error.strerror})"
        else:
            _record(f"the former data is kept in {files.data.with_name(name)}")
            return
    hint = "move its contents away"
    if _needed_repair(instance, record, upstream, may_discard=True) is Repair.REWIND:
        hint += f", or run `touch {files.data / _DISCARD}` to discard those commits"
    raise Failed(
        f"{files.data} may have commits that the primary lacks, and {obstacle}; {hint}"
    )


def _record(text: str) -> None:
    """Log a change of the data, also to the journal, which outlasts a reboot."""
    log_warning(text)
    syslog.openlog("clusterd-postgresql", facility=syslog.LOG_DAEMON)
    syslog.syslog(syslog.LOG_WARNING, text)
    syslog.closelog()


def _rewind(instance: Instance, primary: str) -> bool:
    """Undo the changes that the primary lacks; tell whether that has succeeded."""
    files, activity = instance.files, f"rewinding the data to that of {primary}"
    instance.remember("progress", IN_PROGRESS + activity)
    # Until its first checkpoint, a new primary's control file has the former timeline.
    instance.sql("CHECKPOINT", primary, seconds=_CHECKPOINT_SECONDS)
    try:
        recover_from_crash(files)
    except Failed as error:  # A copy would not help with a wrong setting.
        raise Failed(
            f"the server cannot start: {error}; correct that, or empty {files.data} if"
            " the data is damaged"
        ) from None
    _record(f"discarding the changes in {files.data} that {primary} lacks")
    try:
        _set_mode(files, UNFINISHED_SHARED if _has_group_access(files) else UNFINISHED)
        source = f"--source-server={instance.conninfo(primary)}"
        _transfer(instance, activity, "pg_rewind", "--no-ensure-shutdown", source)
    except Failed as error:
        log_warning(f"cannot rewind the data: {error}")
        return False
    return files.has(BACKUP_LABEL)  # Otherwise it has not found the divergence.


def _copy(instance: Instance, primary: str) -> None:
    files = instance.files
    _record(f"replacing the contents of {files.data} by a copy from {primary}")
    make_folder(files.datadir, files.user)
    _set_mode(files, UNFINISHED)
    with files.as_owner():
        for each in list(files.data.iterdir()):
            if each.is_dir() and not each.is_symlink():
                shutil.rmtree(each)
            else:
                each.unlink()
    _transfer(
        instance,
        f"copying the database from {primary}",
        *("pg_basebackup", "--no-password", "--no-manifest", "--checkpoint=fast"),
        f"--dbname={instance.conninfo(primary)}",
        f"--slot={replica_name(instance.node)}",
    )


def _transfer(instance: Instance, activity: str, program: str, *words: str) -> None:
    """Run a program that writes the data directory, and publish its progress."""
    files, errors = instance.files, ""
    log_info(activity)
    instance.remember("progress", IN_PROGRESS + activity)
    with files.spawn(program, "--progress", "-D", files.datadir, *words) as process:
        for line in process.stderr or ():
            if found := re.search(r"kB \((\d+)%\)", line):
                instance.remember("progress", f"{IN_PROGRESS}{activity}: {found[1]} %")
            else:
                errors = f"{errors} {line.strip()}"[-300:]
    if process.returncode:
        raise Failed(f"{activity} failed:{errors}")
