"""Find out whether the local server does the work that its clients need.

`Recovery` decides whether such a finding ends the server.
"""

import json
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from clusterd.builtin_agents.postgresql.access import describe_rejection
from clusterd.builtin_agents.postgresql.installation import NoResponse
from clusterd.builtin_agents.postgresql.instance import (
    QUERY_SECONDS,
    Instance,
    in_parallel,
)
from clusterd.builtin_agents.postgresql.server import is_ready, running_server
from clusterd.builtin_agents.postgresql.settings import alter_system
from clusterd.builtin_agents.postgresql.status import ServerStatus, read_status
from clusterd.ocf.faults import NO_FAILOVER, NOT_SERVING, Failed, FailedPromoted
from clusterd.ocf.process import read_text
from clusterd.ocf.recovery import Outage, Recovery
from clusterd.ocf.replication import Nodes, Record

_OUTAGE_SECONDS = 12.0
"""How long clients may wait. A busy server makes some progress in that time."""
_SUSPENDED_SECONDS = 1.5
"""The query timeout while the main process is stopped by a signal."""
_SUSPENDED, _IN_KERNEL, _RUNNABLE = ("T", "t"), "D", "R"
"""Process states in /proc."""
_DISK_ERRORS = "Input/output error|Read-only file system|No space left on device"
_CROWDED = (
    "new clients are refused, because all connections are in use; end some, or raise"
    " `max_connections`"
)
_ENDED_TRANSACTIONS = """
SELECT json_build_object('snapshot', pg_current_snapshot()::text,
    'committed', bool_or(outcome = 'committed'),
    'aborted', bool_or(outcome = 'aborted'))
FROM (SELECT pg_xact_status(id) AS outcome FROM (
    SELECT pg_snapshot_xip({0}) UNION ALL
    SELECT generate_series(pg_snapshot_xmax({0})::text::bigint,
        pg_snapshot_xmax(pg_current_snapshot())::text::bigint - 1)::text::xid8
) AS since(id)) AS ended
"""
"""Selects how the writing transactions have ended since the given snapshot."""


class _Finding(NamedTuple):
    """Why the server's clients cannot work."""

    why: str
    is_certain: bool = False
    """There is direct evidence that the server does no work, for a local cause."""
    helps_to_restart: bool = False
    is_stall: bool = False
    """It is disproved if the replicas still receive WAL."""
    is_urgent: bool = False
    """One check suffices."""


def check_server(
    instance: Instance,
    record: Record,
    warnings: list[str],
    *,
    is_primary: bool,
    failures: int,
) -> ServerStatus | None:
    """Query the server and add to `warnings`. Raises a fault to have it ended."""
    status, lack = None, instance.files.lack_of_space()
    try:
        status = read_status(instance, seconds=_query_timeout(instance))
    except Failed as error:
        found = _judge_failed_query(instance, error, is_primary=is_primary)
        rejection = describe_rejection(error)
        is_needed = instance.node in record.synchronous and is_ready(instance)
        prefix = NO_FAILOVER if is_needed or (rejection and not is_primary) else ""
        if prefix or found is None:
            warnings.append(prefix + (rejection or f"cannot query PostgreSQL: {error}"))
    else:
        for name in ("unusable", "blocked"):
            instance.remember(name, "")
        judge = _judge_primary if is_primary else _judge_replica
        findings = list(judge(instance, status))
        found = findings[0] if findings else None
        warnings.extend(each.why for each in findings[1:])
    is_urgent = found is not None and found.is_urgent
    recovery = Recovery(instance.call, failures=1 if is_urgent else failures)
    if found is None:
        instance.remember("received", "")
        recovery.passed(is_fit=not lack and status is not None and not status.error)
        return status
    if found.is_stall and is_primary and _has_sent_wal(instance, record):
        found = found._replace(is_certain=False)
    try:
        reason = recovery.judge(
            Outage(found.why, is_certain=found.is_certain),
            successors=lambda: (
                _successors(instance, record, found) if is_primary else frozenset()
            ),
            helps_to_restart=found.helps_to_restart and not lack,
        )
    except Failed as error:
        if is_primary:
            instance.stamp("sick")
            raise FailedPromoted(str(error)) from None
        raise
    # For a replica, it matters more whether the database can fail over.
    warnings.append(reason if is_primary else reason.removeprefix(NOT_SERVING))
    return status


def _successors(instance: Instance, record: Record, found: _Finding) -> Nodes:
    """Return the replicas that could be promoted now, and whose disks work.

    A replica of a stalled primary is idle, so only a write shows that its disk does not
    hang too. `ALTER SYSTEM` syncs a file, and a promotion needs it anyway.
    """
    replicas, _ = instance.replicas(record)
    if not record.is_covered_by(frozenset(replicas)):
        return frozenset()

    def sync_a_file(node: str) -> None:
        unchanged = {"primary_conninfo": replicas[node].conninfo}
        alter_system(instance, unchanged, node, seconds=QUERY_SECONDS)

    began = time.monotonic()
    working, _ = in_parallel(sync_a_file, record.synchronous.intersection(replicas))
    if working and found.is_stall:
        # If all disks have hung and just resumed, the primary is about to send WAL.
        time.sleep(min(1.0, time.monotonic() - began))
        if _has_sent_wal(instance, record):
            return frozenset()
    return frozenset(working)


def _has_sent_wal(instance: Instance, record: Record) -> bool:
    """Tell whether a replica has received WAL since the previous call."""
    replicas, _ = instance.replicas(record)
    if not replicas:
        return False
    latest = max(each.position.lsn for each in replicas.values())
    known = int(instance.recall("received") or latest)
    instance.remember("received", str(max(known, latest)))
    return latest > known


def _query_timeout(instance: Instance) -> float:
    process = running_server(instance.call)
    return _SUSPENDED_SECONDS if process and _is_suspended(process.pid) else 0.0


def _judge_failed_query(
    instance: Instance, error: Failed, *, is_primary: bool
) -> _Finding | None:
    """Tell why a failed query means that clients fail too; None if it does not."""
    files, text = instance.files, f"cannot query PostgreSQL: {error}"
    lasted = instance.duration_of("unusable", "")
    if damage := files.damage():  # A replica that starts again gets a new copy.
        return _Finding(
            damage, is_certain=True, helps_to_restart=not is_primary, is_stall=True
        )
    if isinstance(error, NoResponse):
        return _judge_timeout(instance, text)
    if files.announced_state() == "stopping":
        return _Finding(text, is_certain=True, helps_to_restart=True)
    if re.search("too many clients|remaining connection slots", str(error)):
        return _Finding(_CROWDED)
    if "could not fork" in str(error):
        return _Finding(text)
    if re.search(_DISK_ERRORS, str(error)):
        return _Finding(text, is_certain=True, is_stall=True)
    if not is_primary or not files.rejects_connections():
        return None
    if files.lack_of_space():
        return _Finding(f"it has crashed; {text}", is_certain=True, is_urgent=True)
    if lasted > _OUTAGE_SECONDS:
        why = "its crash recovery has not ended, so it accepts no connections"
        return _Finding(why, is_certain=True)
    return None


def _judge_timeout(instance: Instance, text: str) -> _Finding:
    """Look for a process that cannot run: a lock or a high load also delays a query."""
    main = running_server(instance.call)
    if main is None or not (blocked := _blocked_processes(instance, main.pid)):
        return _Finding(text)
    is_main = main.pid in blocked
    pid = main.pid if is_main else min(blocked)
    is_suspended = _is_suspended(pid)
    cause = "is suspended by a signal" if is_suspended else "hangs, as on a disk"
    return _Finding(
        f"{text}, and process {pid} {cause}",
        is_certain=True,
        helps_to_restart=is_suspended,
        is_stall=not is_main,
    )


def _blocked_processes(instance: Instance, main: int) -> list[int]:
    """Return the processes that should have run since the previous check, but have not.

    An idle process need not run. The main one must, to accept the monitor's connection.
    """
    states = {
        pid: _scheduling(pid)
        for pid in {main, *(each.pid for each in instance.files.processes())}
    }
    waiting = [p for p, (e, _) in states.items() if e in (*_SUSPENDED, _IN_KERNEL)]
    watched = {*waiting, main} if states[main][0] != _RUNNABLE else waiting
    switches = {str(pid): states[pid][1] for pid in watched}
    before = json.loads(instance.recall("blocked") or "null")
    instance.remember("blocked", json.dumps(switches))
    if before is None:  # The next checks must confirm them.
        return waiting
    return [int(pid) for pid, count in switches.items() if before.get(pid) == count]


def _scheduling(pid: int) -> tuple[str, int]:
    """Return a process's state, and how often it has left a CPU."""
    text = read_text(f"/proc/{pid}/status")
    state = re.search(r"\nState:\t(\w)", text)
    switches = sum(map(int, re.findall(r"ctxt_switches:\t(\d+)", text)))
    return state[1] if state else "", switches


def _is_suspended(pid: int) -> bool:
    return _scheduling(pid)[0] in _SUSPENDED


def _judge_primary(instance: Instance, status: ServerStatus) -> Iterator[_Finding]:
    """Yield why a primary that answers does not serve, first what is certain."""
    progress = f"{status.is_writing} {status.lsn}"
    is_stalled = instance.duration_of("writing", progress) > _OUTAGE_SECONDS
    if is_stalled and status.is_writing:
        why = "commits wait for the disk, which has finished no write of WAL"
        yield _Finding(why, is_certain=True, is_stall=True)
    if _writes_fail_for_space(instance):
        yield _Finding("every transaction that writes fails", is_certain=True)
    senders = [each.pid for each in status.streaming(instance).values()]
    waited = instance.duration_of("waiter", str(status.oldest_waiter))
    if senders and status.oldest_waiter and waited > _OUTAGE_SECONDS:
        if all(map(_is_suspended, senders)):
            yield _suspension("commits wait, and its WAL sender", senders[0])
        else:
            yield _Finding("commits wait for a replica that is connected, but too slow")
    settings = status.settings
    reserved = (
        int(v) for k, v in settings.items() if k.endswith("reserved_connections")
    )
    is_full = status.clients >= int(settings["max_connections"]) - sum(reserved)
    if instance.duration_of("full", str(is_full)) > _OUTAGE_SECONDS and is_full:
        yield _Finding(_CROWDED)
    if status.is_read_only:
        yield _Finding("`default_transaction_read_only` is on")


def _writes_fail_for_space(instance: Instance) -> bool:
    """Tell whether no table can grow, and writes have been aborted but not committed.

    Such a server does not crash while it can reuse its WAL files.
    """
    snapshot = ""
    if instance.files.is_exhausted():
        known = instance.recall("snapshot")
        since = f"'{known}'" if known else "pg_current_snapshot()"
        with suppress(Failed):
            ended = instance.query(_ENDED_TRANSACTIONS.format(since))
            snapshot = ended["snapshot"]
            if ended["committed"]:
                instance.remember("aborted", "")
            elif ended["aborted"] and not instance.recall("aborted"):
                instance.stamp("aborted")
    instance.remember("snapshot", snapshot)
    if not snapshot:
        instance.remember("aborted", "")
    return bool(instance.recall("aborted")) and (
        instance.age("aborted") > _OUTAGE_SECONDS
    )


def _judge_replica(instance: Instance, status: ServerStatus) -> Iterator[_Finding]:
    """Yield why a replica that answers acknowledges nothing."""
    pid = status.receiver if status.receiver and _is_suspended(status.receiver) else 0
    if instance.duration_of("suspended", str(pid)) > _OUTAGE_SECONDS and pid:
        yield _suspension("its WAL receiver", pid)


def _suspension(what: str, pid: int) -> _Finding:
    why = f"{what}, process {pid}, is suspended by a signal"
    return _Finding(why, is_certain=True, helps_to_restart=True)
