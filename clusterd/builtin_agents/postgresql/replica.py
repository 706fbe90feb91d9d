"""Keep a running replica following the recorded primary."""

import re
from collections.abc import Iterator
from contextlib import suppress

from clusterd.builtin_agents.postgresql.installation import COPIES
from clusterd.builtin_agents.postgresql.instance import Instance, replica_name
from clusterd.builtin_agents.postgresql.restore import check_replica_position
from clusterd.builtin_agents.postgresql.server import last_error, start_rejoin
from clusterd.builtin_agents.postgresql.settings import alter_system, replica_settings
from clusterd.builtin_agents.postgresql.status import ServerStatus
from clusterd.builtin_agents.postgresql.wal import (
    Lineage,
    Obstacle,
    Position,
    has_diverged,
    parse_lsn,
    segment_start,
)
from clusterd.ocf.faults import IN_PROGRESS, Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.process import read_text
from clusterd.ocf.replication import Record

_STUCK_SECONDS = 10.0
"""How long a replica may wait for removed WAL, which an archive may still provide."""
_RECONNECT_SECONDS = 30.0
"""How long a replica may take to stream again, as after a restart of the primary."""
_ADVANCE_SECONDS = 15.0
_REPAIRED_SECONDS = 60.0
"""How long a replica must stream for its last copy to count as a success."""
_ADVANCE = """
SELECT pg_replication_slot_advance(slot_name, wanted) FROM pg_replication_slots,
    least('0/0'::pg_lsn + {}, (pg_control_checkpoint()).redo_lsn) AS wanted
WHERE slot_name = '{}' AND NOT active AND restart_lsn < wanted;
"""


def check_replica(
    instance: Instance, record: Record, status: ServerStatus
) -> Iterator[str]:
    """Correct what keeps the replica from following, and yield the warnings."""
    if status.receiver:
        instance.stamp("followed")
    check_replica_position(instance, record, status)
    wanted = replica_settings(instance, record.primary)
    # A receiver that the primary refuses also shows as streaming, but only briefly.
    steady_for = instance.duration_of("receiver", str(status.receiver))
    is_steady = steady_for > 0
    apart_for = instance.duration_of("apart", str(bool(status.receiver and is_steady)))
    if status.receiver and steady_for > _REPAIRED_SECONDS:
        instance.files.remove(COPIES)
    if names := low_limits(instance, status):
        log_warning(f"restarting the replica with the primary's value of {names}")
        start_rejoin(instance)
    elif any(status.settings[name] != value for name, value in wanted.items()):
        alter_system(instance, wanted)
        yield "the replica has not loaded its settings"
    elif status.is_paused:
        yield "WAL replay is paused; to continue it: SELECT pg_wal_replay_resume()"
    elif not (status.receiver and is_steady):
        end = Position(instance.identify().position.timeline, status.lsn)
        _rejoin_if_stuck(instance, record, end, _awaited_file(instance))
        if not (status.receiver and instance.node in record.connected):
            grade = IN_PROGRESS if apart_for < _RECONNECT_SECONDS else ""
            yield f"{grade}not streaming from {record.primary}{last_error(instance)}"
    elif instance.duration_of("advanced", "") > _ADVANCE_SECONDS:
        _advance_slots(instance, record, status)
        instance.remember("advanced", "")


def check_starting_replica(instance: Instance, record: Record) -> None:
    """Repair a replica that accepts no connections because it waits for WAL."""
    if not (awaited := _awaited_file(instance)):
        return
    _rejoin_if_stuck(instance, record, instance.files.control().end, awaited)
    source = instance.endpoint(record.primary)
    if f" {source}'" not in instance.files.read("postgresql.auto.conf"):
        start_rejoin(instance)


def low_limits(instance: Instance, status: ServerStatus) -> str:
    """Name the settings that have paused the replay: they are below the primary's."""
    limits = instance.files.control().limits if status.is_paused else {}
    return ", ".join(k for k, e in limits.items() if int(status.settings[k]) < e)


def _awaited_file(instance: Instance) -> str:
    """Return the WAL file that the startup process is missing, from its title."""
    for each in instance.files.processes():
        title = read_text(f"/proc/{each.pid}/cmdline")
        if found := re.search("startup +waiting for ([0-9A-F]{24})", title):
            return found[1]
    return ""


def _rejoin_if_stuck(
    instance: Instance, record: Record, end: Position, awaited: str
) -> None:
    upstream, control = instance.upstream(record), instance.files.control()
    size, is_foreign = (
        control.segment_size,
        control.system != Lineage.parse(record.data).system,
    )
    needed = segment_start(awaited, size) if awaited else end.lsn
    is_stuck = instance.duration_of("stuck", f"{needed} {end}") > _STUCK_SECONDS
    if is_foreign or has_diverged(end, upstream.ends):
        obstacle = Obstacle.DIVERGED
    elif is_stuck and needed < segment_start(upstream.oldest_file, size):
        if instance.files.lack_of_space():  # No copy could begin, and it serves reads.
            return
        obstacle = Obstacle.WAL_REMOVED
    else:
        return
    log_warning(f"repairing the replica: {obstacle.value}")
    instance.remember("obstacle", obstacle.name)
    start_rejoin(instance)


def _advance_slots(instance: Instance, record: Record, status: ServerStatus) -> None:
    """Release the WAL that no peer needs; a rewind needs that since a checkpoint."""
    slots = instance.upstream(record).slots
    statements = [
        _ADVANCE.format(
            parse_lsn(lsn) if (lsn := slots.get(name)) else status.lsn, name
        )
        for name in map(replica_name, instance.peers)
    ]
    with suppress(Failed):  # A peer may have just connected to its slot.
        instance.sql("".join(statements))
