"""Notice that a server's data has gone back, and keep it from being promoted."""

from contextlib import suppress

from clusterd.builtin_agents.postgresql.installation import (
    BACKUP_LABEL,
    RECOVERY,
    STANDBY,
    Control,
    Installation,
)
from clusterd.builtin_agents.postgresql.instance import Instance
from clusterd.builtin_agents.postgresql.settings import TARGETS
from clusterd.builtin_agents.postgresql.status import ServerStatus
from clusterd.builtin_agents.postgresql.wal import Lineage
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.replication import Nodes, Record, mark_outdated

GONE_BACK = "its data has gone back, as by a restore, and lacks acknowledged commits"


def is_backup(files: Installation) -> bool:
    """Tell whether the data is a base backup that no server has finished recovering."""
    return files.has(BACKUP_LABEL) or files.has(RECOVERY)


def has_recovery_target(files: Installation) -> bool:
    """Tell whether the data was restored in order to recover it to a point in time."""
    return files.has(RECOVERY) and any(map(files.setting, TARGETS))


def has_acknowledged_wal(
    files: Installation, control: Control, lineage: Lineage
) -> bool:
    """Tell whether a stopped primary has its WAL up to the acknowledged position."""
    position = lineage.acknowledged
    return lineage.is_reached_by(files.timeline_ends(control.end)) or (
        position.timeline == control.end.timeline and files.has_wal(position, control)
    )


def check_stopped_data(instance: Instance, record: Record) -> None:
    """Before a start, record that the data is outdated if its files show that.

    After a restore to a point in time, every server is: promoting another one would
    undo the restore, and promoting this one discards commits.
    """
    files, lineage = instance.files, Lineage.parse(record.data)
    if not record.revision or not files.has_database:
        return
    if (control := files.control()).system != lineage.system:
        return
    has_gone_back = not files.has(STANDBY) and not has_acknowledged_wal(
        files, control, lineage
    )
    was_recovered = has_gone_back and control.end.timeline > lineage.timeline
    if (was_recovered or has_recovery_target(files)) and not _has_primary(
        instance, record
    ):
        instance.remember("restored", "true")
        if report_outdated(record, frozenset(instance.members)):
            return
    if has_gone_back or is_backup(files):
        trusted = {record.primary, *record.synchronous}
        report_outdated(record, frozenset({instance.node} & trusted))


def _has_primary(instance: Instance, record: Record) -> bool:
    with suppress(Failed):
        return bool(instance.upstream(record))
    return False


def check_replica_position(
    instance: Instance, record: Record, status: ServerStatus
) -> None:
    """Record that the only synchronous replica is outdated if it lacks commits."""
    lineage = Lineage.parse(record.data)
    if record.synchronous != {instance.node} or status.lsn >= lineage.acknowledged.lsn:
        return
    own = instance.identify()
    ends = instance.files.timeline_ends(own.position)
    if own.is_exact and not lineage.is_reached_by(ends):
        report_outdated(record, record.synchronous)


def report_outdated(record: Record, nodes: Nodes) -> bool:
    """Have the cluster refuse to promote these servers; tell whether it will."""
    try:
        mark_outdated(record, nodes)
    except Failed as error:  # A promotion checks the data too.
        log_warning(str(error))
        return False
    return True


def restore_advice(instance: Instance) -> str:
    """Say how to continue after a restore to a point in time on this node."""
    clone = instance.call.instance.partition(":")[0]
    return (
        "it was restored to a point in time; to continue from there without the later"
        f" commits: clusterctl move {clone} {instance.node} --override outdated"
    )
