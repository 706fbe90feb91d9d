"""End a server without losing its data, and recognize the snapshot that it then wrote.

Without an append-only file, a server that starts has all of its data only if it wrote
its snapshot as it exited. A marker with the same modification time records that.
"""

import time
from contextlib import suppress
from pathlib import Path

from clusterd.builtin_agents.redis.client import Client, ErrorReply
from clusterd.builtin_agents.redis.instance import Instance, Notes, run_as
from clusterd.builtin_agents.redis.positions import NONE, Server, Term
from clusterd.ocf.board import Board
from clusterd.ocf.call import Call
from clusterd.ocf.faults import AgentFault, Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import Process, exit_status, is_hanging, recall, relatives
from clusterd.ocf.replication import read_record
from clusterd.ocf.termination import resume, send_signal, wait_for_exit

_MARKER_SUFFIX = ".clusterd-stopped"
_MARK = 'touch -r "$0" "$1" && sync "$1" "${1%/*}/"'
_RETRY_SECONDS, _KILL_SECONDS = 5.0, 2.0


def is_teardown(call: Call) -> bool:
    """Tell whether the node runs this action because it has lost its lease."""
    return bool(call.environment.get("CLUSTERD_TEARDOWN"))


def check_server(instance: Instance, client: Client) -> Server:
    """Return the server's state, after preparing for its end at any moment.

    The guard sends SIGTERM when the lease ends, and no action precedes that.
    """
    snapshot = _snapshot(client)
    modified = _modified(snapshot)
    own = client.server()  # It still runs, so it has not written that file on exit.
    instance.remember("snapshot", None if own.has_aof else [snapshot, modified])
    instance.remember("has-aof", own.has_aof)
    mode = _shutdown_mode(own)
    if instance.recall("on-sigterm") != mode:
        with suppress(ErrorReply):  # Redis 6.2 has neither setting.
            client.call("CONFIG", "SET", "shutdown-on-sigterm", mode)
            # Otherwise a replica that cannot save exits at the next write.
            client.call("CONFIG", "SET", "replica-ignore-disk-write-errors", "yes")
        instance.remember("on-sigterm", mode)
    return own


def _shutdown_mode(own: Server) -> str:
    """Return how the server is to exit; `force` ignores a failed save."""
    if not own.has_aof:
        return "save now force"
    rewrites = ("aof_rewrite_in_progress", "aof_rewrite_scheduled")
    is_complete = all(own.info[each] == "0" for each in rewrites)
    return "now force" if is_complete else "now"  # It may be the first such file.


def note_loaded_snapshot(instance: Instance, client: Client, own: Server) -> None:
    """Remember whether a new server has loaded the snapshot of its last exit."""
    if own.has_aof:
        return
    snapshot = _snapshot(client)
    if (modified := _modified(snapshot)) and modified == _modified(_marker(snapshot)):
        instance.remember("resumed", str(own.position))
    elif own.position != NONE:
        instance.remember("leftover", str(own.position))


def is_leftover(instance: Instance, own: Server, term: Term) -> bool:
    """Tell whether a server still has the data of a snapshot that may lack writes."""
    is_last = own.position.is_final and own.position.term == term.number
    return instance.recall("leftover") == str(own.position) and not is_last


def retire_loaded_snapshot(instance: Instance, client: Client, own: Server) -> None:
    """Once the data has changed, stop treating the loaded snapshot as current."""
    unchanged = (None, str(own.position))
    if own.is_loading:
        return
    if instance.recall("leftover") not in unchanged:
        instance.remember("leftover", None)
    if instance.recall("resumed") not in unchanged:
        snapshot = _snapshot(client)
        files = [_marker(snapshot)]
        if not own.is_persistent:  # The site wants no data on its disks.
            files.append(snapshot)
        run_as(instance.call, instance.user, "rm", "-f", *files)
        instance.remember("resumed", None)


def choose_saving(instance: Instance, client: Client) -> None:
    """Before a stop, choose whether the server needs a snapshot. Raises Failed."""
    if check_server(instance, client).is_persistent:
        return
    if _has_staying_peer(instance):
        client.call("CONFIG", "SET", "shutdown-on-sigterm", "now")
    else:
        client.call("CONFIG", "SET", "save", "3600 1")  # For Redis 6.2.


def _has_staying_peer(instance: Instance) -> bool:
    """Tell whether only this server leaves, and another one has the data."""
    if is_teardown(instance.call):
        return False
    with suppress(Failed):
        record = read_record()
        current = {record.primary, *record.synchronous} - record.outdated
        is_leaving = instance.node not in record.available
        return is_leaving and not current.isdisjoint(record.available)
    return False


def await_exit(call: Call, user: str, seconds: float) -> None:
    """Have the server save its data and exit, and wait at most that long."""
    if (process := recall(call)) is None:
        return
    deadline = time.monotonic() + seconds
    while process.is_alive and (left := deadline - time.monotonic()) > 0:
        with suppress(ProcessLookupError):
            send_signal(process, "TERM")  # Redis does not repeat a failed shutdown.
        resume([process])
        wait_for_exit([process], min(left, _RETRY_SECONDS))
    mark_snapshot(call, user)


def mark_snapshot(call: Call, user: str) -> None:
    """If the server has exited and written a snapshot on its way, record that."""
    process, notes = recall(call), Notes(call)
    if process is None or process.is_alive or exit_status(process):
        return
    if not (known := notes.recall("snapshot")) or notes.recall("leftover"):
        return
    snapshot, modified = known
    if _modified(snapshot) not in (0, modified):
        try:
            run_as(call, user, "sh", "-c", _MARK, snapshot, _marker(snapshot))
        except AgentFault as error:  # A stop that fails means fencing.
            log_warning(f"cannot mark {snapshot} as current: {error}")


def kill(call: Call) -> list[Process]:
    """Kill the server if it still runs; return its processes that hang on a disk."""
    if (process := recall(call)) is None or not process.is_alive:
        return []
    log_warning(f"killing {process.pid}, which has not exited")
    processes = [
        process,
        *(e for e in relatives(call, process) if e.pid != process.pid),
    ]
    for each in processes:
        with suppress(ProcessLookupError):
            send_signal(each, "KILL")
    wait_for_exit(processes, _KILL_SECONDS)
    return [each for each in processes if is_hanging(each.pid)]


def killed_servers(call: Call) -> Board:
    """Return the board of the servers that hang on a disk after they were killed.

    Their ports still accept connections, so the others cannot tell that they are gone.
    """
    return Board(call, "killed", suffix="killed")


def _snapshot(client: Client) -> str:
    return f"{client.setting('dir')}/{client.setting('dbfilename')}"


def _marker(snapshot: str) -> str:
    return snapshot + _MARKER_SUFFIX


def _modified(path: str) -> int:
    """Return a file's modification time; 0 if it is missing."""
    try:
        return Path(path).stat().st_mtime_ns
    except OSError:
        return 0
