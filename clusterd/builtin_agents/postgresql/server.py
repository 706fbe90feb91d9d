"""Start and stop the instance's main process.

That is PostgreSQL, or the process of `rejoin`, which later executes PostgreSQL.
"""

import json
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import clusterd
from clusterd.builtin_agents.postgresql.access import update_rules
from clusterd.builtin_agents.postgresql.archive import oldest_unarchived
from clusterd.builtin_agents.postgresql.installation import (
    MANAGED,
    RECOVERY,
    STANDBY,
    Installation,
    is_server,
)
from clusterd.builtin_agents.postgresql.instance import Instance, poll
from clusterd.builtin_agents.postgresql.settings import (
    replica_settings,
    server_command,
    write_settings,
)
from clusterd.host.interpreter import module_command
from clusterd.ocf.call import META, Call
from clusterd.ocf.command import run_command
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.process import (
    Process,
    forget,
    identify,
    is_hanging,
    last_with,
    pids,
    read_text,
    recall,
)
from clusterd.ocf.safe_files import open_file, replace_file
from clusterd.ocf.service import Service
from clusterd.ocf.termination import kill_parent, resume, send_signal, wait_for_exit

_PASSED_ON = (
    *("OCF_RESOURCE_INSTANCE", f"{META}on_node"),
    *("HA_RSCTMP", "HA_SBIN_DIR", "CLUSTERD_SOCKET"),
)
_SENDER_SECONDS, _ARCHIVER_SECONDS = 2.0, 8.0
"""How long a shutdown waits for slow replicas, and then for the WAL archiver."""
_SICK_SECONDS = 1.0
"""How long a failed primary gets for a clean shutdown, which would save a rewind."""
_DISK_SECONDS = 3.0
"""How long a killed process may wait for its disk before the stop continues."""


def save_parameters(instance: Instance) -> None:
    """Store the parameters for `rejoin`, and the paths for later actions."""
    instance.remember("options", json.dumps(instance.options._asdict()))
    instance.remember("paths", json.dumps(instance.files._asdict()))


def saved_installation(call: Call) -> Installation | None:
    """Return the paths with which the instance was started."""
    text = read_text(call.file("paths"))
    return Installation(**json.loads(text)) if text else None


def running_server(call: Call) -> Process | None:
    """Return the main process, if that is PostgreSQL."""
    process = Service(call).process()
    return process if process is not None and is_server(process.pid) else None


def is_ready(instance: Instance) -> bool:
    """Tell whether the server has announced that it accepts connections."""
    return instance.files.announced_state() == "ready"


def prepare_start(
    instance: Instance,
    source: str | None,
    *limits: Mapping[str, int],
    stops_at_target: bool = False,
) -> list[str]:
    """Prepare the files for a replica of `source`, or for None a primary.

    Return the command line. The server acknowledges no commit yet. With
    `stops_at_target`, it instead recovers a restored backup up to its target.
    """
    files = instance.files
    require_stopped(files)
    if source is not None:
        control = files.control()
        limits = (*limits, control.limits)
        # A backup that was taken from a replica can have both files.
        files.remove(STANDBY if stops_at_target else RECOVERY)
        files.write(RECOVERY if stops_at_target else STANDBY)
        _remove_unreached_timelines(files, control.end.timeline)
    command = server_command(instance, *limits, stops_at_target=stops_at_target)
    write_settings(instance, replica_settings(instance, source or ""))
    files.write(MANAGED)
    update_rules(instance, files.setting("hba_file"), resolves_all=True)
    return command


def require_stopped(files: Installation) -> None:
    """Raise Failed if a server uses the data; otherwise remove a stale pid file."""
    if files.processes():
        raise Failed("PostgreSQL was started outside the cluster")
    files.require_no_hanging_process()
    if pid := files.announced_pid():
        _await_reaping(pid, 3.0)  # It may have outlived its stop by hanging.
    files.remove("postmaster.pid")


def _await_reaping(pid: int, seconds: float) -> None:
    """Wait while `pid` is a zombie, which PostgreSQL takes for its lock's owner."""
    poll(lambda: last_with(pid) is None or identify(pid), seconds)


def recover_from_crash(files: Installation) -> None:
    """Make the data that of a primary that was shut down, and remove no WAL."""
    if files.control().state != "shut down":
        require_stopped(files)
        files.remove(STANDBY)
        options = ("--wal_keep_size=1024TB", "--wal_log_hints=on", "template1")
        files.run("postgres", "--single", *files.server_arguments, *options)


def _remove_unreached_timelines(files: Installation, current: int) -> None:
    """Remove the history files that would keep a diverged replica from starting."""
    names = [each.name for each in (files.data / "pg_wal").iterdir()]
    used = (int(each[:8], 16) for each in names if re.fullmatch("[0-9A-F]{24}", each))
    reached = max((current, *used))
    for each in names:
        if re.fullmatch(r"[0-9A-F]{8}\.history", each) and int(each[:8], 16) > reached:
            files.remove(f"pg_wal/{each}")


def start_server(
    instance: Instance, source: str | None, *, stops_at_target: bool = False
) -> None:
    """Replace the main process by a server, and wait until that is ready."""
    files = instance.files
    stop_server(instance.call, files)
    Service(instance.call).start(
        prepare_start(instance, source, stops_at_target=stops_at_target),
        is_ready=lambda: "" if is_ready(instance) else "it is still in recovery",
        environment=files.environment,
        user=files.user,
        log=_log(files),
    )


def start_rejoin(instance: Instance) -> None:
    """Replace the main process by one that starts a replica as soon as it can."""
    call = instance.call
    stop_server(call, instance.files)
    instance.remember("progress", "")
    environment = {k: v for k, v in call.environment.items() if k in _PASSED_ON}
    Service(call).start(
        module_command("clusterd.builtin_agents.postgresql"),
        is_ready=lambda: "",
        environment=environment
        | {"PYTHONPATH": str(Path(clusterd.__path__[0]).parent)},
        log=_log(instance.files),
    )


def _log(files: Installation) -> str:
    with files.as_owner(), suppress(OSError):  # Debian's tools expect this owner.
        if files.log:
            Path(files.log).touch(mode=0o640)
    return files.log


def last_error(instance: Instance) -> str:
    """Return the fatal error at the end of the server's log, as a message suffix."""
    files = instance.files
    paths = [Path(files.log or Service(instance.call).log)]
    with suppress(OSError):  # With `logging_collector`, most errors are in its file.
        collected = re.findall("(?m)^stderr (.*)", files.read("current_logfiles"))
        paths += [files.data / each for each in collected]
        paths.sort(key=lambda each: -each.stat().st_mtime)
    for path in paths:
        with suppress(OSError), open(path, "rb", opener=open_file) as file:
            file.seek(max(0, file.seek(0, 2) - 2000))
            text = file.read().decode(errors="replace")
            if found := re.findall("(?:FATAL|PANIC): +(.*)", text):
                # Clients that are rejected meanwhile are not the cause.
                causes = [
                    e for e in found if not e.startswith("the database system is")
                ]
                return f"; last error in {path}: {(causes or found)[-1]}"
    return ""


def stop_server(call: Call, files: Installation) -> None:
    """End the main process and any server on the data directory. Raises Failed."""
    main, service = recall(call), Service(call)
    if main is not None and running_server(call) is None:
        service.stop(polite=(), kill_after=0.0)
    announced, processes = files.announced_pid(), files.processes()
    resume(processes)
    for each in processes:
        if each.pid == announced:
            _shut_down(call, files, each)
    _kill_remaining(call, files)
    if main is not None and is_hanging(main.pid):
        kill_parent(main, call)
        forget(call)
        return
    service.stop(polite=(), kill_after=0.0)
    if main is not None:  # The socket's lock file remains if the data is replaced.
        _await_reaping(main.pid, min(3.0, call.remaining() / 2))


def _kill_remaining(call: Call, files: Installation) -> None:
    """Kill the server. A process that hangs on its disk must not delay a failover."""
    while remaining := files.processes():
        if not call.remaining(reserve=2.0):
            raise Failed(f"{pids(remaining)} still running after SIGKILL")
        log_warning(f"killing {pids(remaining)}")
        for each in remaining:
            with suppress(ProcessLookupError):
                send_signal(each, "KILL")
        wait_for_exit(remaining, min(_DISK_SECONDS, call.remaining(reserve=1.0)))


def _shut_down(call: Call, files: Installation, postmaster: Process) -> None:
    def has_exited() -> bool:
        return not postmaster.is_alive

    def has_checkpointed() -> bool:
        with suppress(Failed):
            return has_exited() or files.control().state.startswith("shut down")
        return True

    if unit := _unit_of(postmaster):  # Its stop command would hit the next server.
        if not Path(files.config).with_name("start.conf").exists():
            log_info(f"disabling {unit}, which would start PostgreSQL at boot")
            result = run_command(["systemctl", "disable", unit], call.remaining() / 4)
            if result.status:  # That is no reason for a failed stop.
                log_warning(f"cannot disable {unit}: {result.output}")
        run_command(["systemctl", "stop", unit], call.remaining() / 2)
    is_sick = _cannot_shut_down(call, files)
    send_signal(postmaster, "INT")
    poll(has_checkpointed, _SICK_SECONDS if is_sick else call.remaining() * 0.7)
    if not has_checkpointed():
        send_signal(postmaster, "QUIT")
        poll(has_exited, min(1.0, call.remaining() / 4))
        return
    if poll(has_exited, min(_SENDER_SECONDS, call.remaining() / 4)):
        return
    for each in files.processes():
        if " walsender " in read_text(f"/proc/{each.pid}/cmdline"):
            send_signal(each, "TERM")
    if not poll(has_exited, min(_ARCHIVER_SECONDS, call.remaining() / 4)):
        if not files.has(STANDBY):  # As a replica, it will not archive the rest.
            with suppress(OSError):
                replace_file(call.file("unarchived"), oldest_unarchived(files)[0])
        send_signal(postmaster, "QUIT")
        poll(has_exited, min(1.0, call.remaining() / 4))


def _cannot_shut_down(call: Call, files: Installation) -> bool:
    """Tell whether the primary has failed its monitor, or is in crash recovery."""
    if files.has(STANDBY):
        return False
    return bool(read_text(call.file("sick"))) or files.rejects_connections(1)


def _unit_of(process: Process) -> str:
    cgroup = read_text(f"/proc/{process.pid}/cgroup")
    found = re.search(r"/(postgresql[^/\n]*\.service)$", cgroup, re.MULTILINE)
    return found[1] if found else ""


def disable_start_at_boot(call: Call, files: Installation) -> None:
    """Keep Debian's service from starting this server.

    Elsewhere, the unit is disabled when the agent stops a server that runs in it.
    """
    debian = Path(files.config).with_name("start.conf")
    text = read_text(str(debian))
    if (manual := re.sub(r"(?m)^\s*auto\b", "manual", text)) == text:
        return
    log_info("disabling the distribution's start of PostgreSQL at boot")
    details = debian.stat()
    ids = (details.st_uid, details.st_gid)
    replace_file(str(debian), manual, mode=0o644, owner=ids, durable=True)
    if Path("/run/systemd/system").exists():
        result = run_command(["systemctl", "daemon-reload"], call.remaining() / 2)
        if result.status:
            raise Failed(f"`systemctl daemon-reload` failed: {result.output}")
