"""Promote the local instance, with every acknowledged commit."""

import time
from collections.abc import Mapping
from dataclasses import replace
from math import inf
from typing import NamedTuple

from clusterd.builtin_agents.postgresql.access import update_role, update_slots
from clusterd.builtin_agents.postgresql.archive import reserve_timelines
from clusterd.builtin_agents.postgresql.election import Report, first_primary
from clusterd.builtin_agents.postgresql.installation import (
    COPIES,
    MANAGED,
    RECOVERY,
    STANDBY,
)
from clusterd.builtin_agents.postgresql.instance import (
    Identity,
    Instance,
    in_parallel,
    poll,
)
from clusterd.builtin_agents.postgresql.primary import update_replicas
from clusterd.builtin_agents.postgresql.replica import low_limits
from clusterd.builtin_agents.postgresql.restore import (
    GONE_BACK,
    has_acknowledged_wal,
    has_recovery_target,
    is_backup,
    report_outdated,
    restore_advice,
)
from clusterd.builtin_agents.postgresql.server import (
    is_ready,
    last_error,
    recover_from_crash,
    running_server,
    start_server,
)
from clusterd.builtin_agents.postgresql.settings import (
    alter_system,
    redirected,
    replica_settings,
)
from clusterd.builtin_agents.postgresql.status import read_status
from clusterd.builtin_agents.postgresql.wal import Lineage, Position
from clusterd.ocf.board import Board
from clusterd.ocf.cluster_tool import require_tool, run_tool
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.replication import Record, read_record, store_record

TOPIC = "postgresql"
_ELECTION_SECONDS = 20.0
"""After this, the promotion fails, and the cluster tries another instance."""
_REPLICA_SECONDS = 2.0
_STARTING_SECONDS = 5.0
"""How long a last primary with a full disk waits for replicas to compare it with."""
_SICK_SECONDS = 20.0
"""How long a failed primary, or one with a full disk, leaves the role to a replica."""
_TIMELINES_MAX = 1000
_END_CONFLICTS = """
SELECT pg_terminate_backend(pid) FROM pg_stat_activity
WHERE backend_type = 'client backend' AND pid != pg_backend_pid() AND EXISTS (
    SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
    AND (wait_event_type IN ('Lock', 'BufferPin') OR wait_event ~ '^RecoveryConflict'))
"""
"""Ends the sessions of a replica if one of them delays its WAL replay."""


class _Candidate(NamedTuple):
    """The local server just before its promotion, and the replicas that run."""

    own: Identity
    replicas: dict[str, Identity]
    is_complete: bool
    """It has every acknowledged commit, as far as the record shows."""


def _has_successor(record: Record) -> bool:
    """Tell whether a replica could be promoted instead of the recorded primary."""
    replicas = (record.connected & record.available) - {record.primary}
    return record.is_covered_by(replicas) and any(
        run_tool("crm_attribute", "-p", "-N", each, "-G", "-q")[0] == 0
        for each in replicas & record.synchronous
    )


def update_score(instance: Instance, record: Record, *, is_usable: bool = True) -> str:
    """Offer the instance for a promotion if it has the database. Raises Failed.

    Return why there is no first primary yet. Later ones are restricted by the record.
    """
    files = instance.files
    if not record.revision:
        if not instance.recall("score"):  # `pgsqlms` leaves a permanent one.
            require_tool("crm_attribute", "-p", "-l", "forever", "-D")
        node, why = _elect_first_primary(instance)
        instance.set_score(is_eligible=node == instance.node)
        return why
    if (board := Board(instance.call, TOPIC)).told:
        board.withdraw()
    is_yielding = (
        record.primary == instance.node and instance.age("sick") < _SICK_SECONDS
    )
    is_usable = is_usable and not _lack_of_space(instance, record)
    if not is_usable or (is_yielding and _has_successor(record)):
        instance.set_score(is_eligible=False)
    elif instance.recall("score") != "True":
        is_known = files.has(MANAGED) or instance.node in {
            record.primary,
            *record.outdated,
        }
        instance.set_score(is_eligible=is_known and _has_database(instance, record))
    return ""


def _lack_of_space(instance: Instance, record: Record) -> str:
    """Say if there is no room for a promotion. The last primary may always try."""
    return "" if record.primary == instance.node else instance.files.lack_of_space()


def _has_database(instance: Instance, record: Record) -> bool:
    files, system = instance.files, Lineage.parse(record.data).system
    return files.has_database and system in (0, files.control().system)


def _elect_first_primary(instance: Instance) -> tuple[str, str]:
    files, board, report = instance.files, Board(instance.call, TOPIC), Report()
    if files.has_database:
        control = files.control()
        end = control.end
        has_target = has_recovery_target(files)
        if not has_target and (files.has(STANDBY) or is_backup(files)):
            if not is_ready(instance) or not (own := instance.identify()).is_exact:
                return "", "the server is still reading its WAL"
            end = own.position
        report = Report(
            control.system,
            *end,
            files.has(STANDBY),
            files.has(MANAGED),
            control.is_used,
            has_target,
        )
    board.tell(str(report))
    reports = {node: Report.parse(text) for node, text in board.read().items()}
    return first_primary(instance.options.source, instance.members, reports)


def promote(instance: Instance, password: str) -> None:
    """Run a primary. It acknowledges commits only once the record names it."""
    record, files = read_record(), instance.files
    if not _has_database(instance, record):
        raise Failed(f"{files.data} does not have the cluster's database")
    is_chosen = not record.revision or instance.node in record.forced
    if not record.revision:
        record = _first_record(instance)
    # A failed attempt would use up a timeline, after which the last primary needs room.
    if lack := _lack_of_space(instance, record):
        raise Failed(lack)
    files.setting("port")  # With an error in its files, a server loads no new setting.
    if has_recovery_target(files):
        if not is_chosen:
            raise Failed(restore_advice(instance))
        record, replicas = _end_recovery(instance, record, _recover_to_target(instance))
    elif record.primary == instance.node and not (
        files.has(STANDBY) or is_backup(files)
    ):
        record, replicas = _restart_primary(instance, record)
    else:
        record, replicas = _promote_replica(instance, record)
    instance.remember("sick", "")
    files.remove(COPIES)
    instance.remember("samples", "")
    update_slots(instance, read_status(instance).slots)
    endpoint = instance.endpoint(instance.node)
    # Their own monitors would do this too, but later.
    in_parallel(
        lambda node: alter_system(
            instance, redirected(replicas[node].conninfo, endpoint), node
        ),
        replicas,
    )
    update_role(instance, password)

    def has_replicas() -> bool:
        streaming = read_status(instance).streaming(instance)
        return bool(streaming) and replicas.keys() <= streaming.keys()

    if instance.peers & record.available:
        poll(has_replicas, _REPLICA_SECONDS)
    try:
        update_replicas(instance, record, read_status(instance))
    except Failed as error:  # The monitor repeats it.
        log_warning(str(error))


def _first_record(instance: Instance) -> Record:
    node, why = _elect_first_primary(instance)
    if node != instance.node:
        raise Failed(why or f"{node} has newer data")
    own = Report.parse(Board(instance.call, TOPIC).told)
    lineage = Lineage(own.system, own.timeline, own.timeline + own.is_standby, own.lsn)
    store_record(Record(primary=instance.node, data=str(lineage)))
    return read_record()


def _restart_primary(
    instance: Instance, record: Record
) -> tuple[Record, dict[str, Identity]]:
    """Start the last primary, whose disk may have been restored or have lost writes.

    It continues its timeline only with evidence that it has all of that. On a new one,
    a replica that has more is recognized when it returns. Without room for a new one,
    it is enough that nothing shows a loss.
    """
    files, (replicas, _) = instance.files, instance.replicas(record)
    if running_server(instance.call):
        return record, replicas
    control, lineage = files.control(), Lineage.parse(record.data)

    def is_verified() -> bool:
        was_shut_down = control.end.lsn == lineage.shutdown
        return was_shut_down or record.is_covered_by(frozenset(replicas))

    def have_replicas_started() -> bool:
        replicas.update(instance.replicas(record)[0])
        return record.synchronous & record.available <= replicas.keys()

    is_cramped = bool(files.lack_of_space())
    if is_cramped and not is_verified():
        poll(have_replicas_started, _STARTING_SECONDS)
    is_behind = control.end.timeline != lineage.timeline or any(
        each.position > control.end and not files.has_wal(each.position, control)
        for each in replicas.values()
    )
    is_behind |= not has_acknowledged_wal(files, control, lineage)
    may_continue = is_verified() or is_cramped
    if may_continue and not is_behind and instance.node not in record.outdated:
        record = store_record(replace(record, data=str(lineage._replace(shutdown=0))))
        start_server(instance, None)
        return record, replicas
    if not is_behind:  # Otherwise it might never accept connections as a replica.
        recover_from_crash(files)
    return _promote_replica(instance, record)


def _promote_replica(
    instance: Instance, record: Record
) -> tuple[Record, dict[str, Identity]]:
    files = instance.files
    if running_server(instance.call) is None or not files.has(STANDBY):
        start_server(instance, "")
    return _end_recovery(instance, record, _catch_up(instance, record))


def _recover_to_target(instance: Instance) -> _Candidate:
    """Replay a restored backup until it pauses at its recovery target."""

    def has_paused() -> bool:
        _require_server(instance)
        status = read_status(instance)
        if low_limits(instance, status):
            start_server(instance, "", stops_at_target=True)
            return False
        return bool(status.is_paused)

    try:
        start_server(instance, "", stops_at_target=True)
        is_at_target = poll(has_paused, instance.call.remaining(reserve=10.0))
    except Failed as error:
        poll(lambda: running_server(instance.call) is None, 1.0)
        cause = last_error(instance) or f": {error}"
        raise Failed(f"the recovery has failed{cause}") from None
    if not is_at_target:
        raise Failed("the recovery has not reached its target; raise the timeout")
    return _Candidate(instance.identify(), {}, is_complete=False)


def _end_recovery(
    instance: Instance, record: Record, candidate: _Candidate
) -> tuple[Record, dict[str, Identity]]:
    """Reserve a timeline, begin it, and record this server as the primary."""
    files, (own, replicas, _) = instance.files, candidate
    complete = frozenset(n for n, e in replicas.items() if e.position == own.position)
    lineage, current = Lineage.parse(record.data), own.position.timeline
    known = (int(each.stem, 16) for each in files.data.glob("pg_wal/????????.history"))
    timeline = max(lineage.timeline, current, *known) + 1
    if not candidate.is_complete:
        lineage = lineage._replace(complete_from=timeline)
    elif not _is_verified(instance, record, candidate):
        unverified = {*lineage.unverified, *range(current, timeline)}
        lineage = lineage._replace(
            unverified=tuple(sorted(unverified)[-_TIMELINES_MAX:])
        )
    lineage = lineage._replace(timeline=timeline, shutdown=0)
    record = store_record(replace(record, data=str(lineage)))
    reserve_timelines(files, range(current + 1, timeline), lineage)
    instance.sql("SELECT pg_promote(false)")

    def has_ended_recovery() -> bool:
        _require_server(instance)
        if is_recovering := files.has(STANDBY) or files.has(RECOVERY):
            instance.sql(_END_CONFLICTS)
        return not is_recovering and not read_status(instance).is_standby

    poll(has_ended_recovery, instance.call.remaining(reserve=2.0))
    own = instance.identify()  # The history files in an archive can raise the timeline.
    if own.is_standby or own.position.timeline < timeline:
        raise Failed(f"the server has not begun timeline {timeline}")
    lineage = lineage._replace(timeline=own.position.timeline)
    if not candidate.is_complete:
        lineage = lineage._replace(acknowledged=Position(lineage.timeline, 0))
    new = replace(
        record,
        primary=instance.node,
        synchronous=complete,
        copies=1,
        data=str(lineage),
        outdated=frozenset(),
    )
    return store_record(new), replicas


def _is_verified(instance: Instance, record: Record, candidate: _Candidate) -> bool:
    """Tell whether an unnoticed restore of a disk cannot have removed a commit.

    The acknowledged position is exact only for a replica that the primary saw leave.
    Any other must have run without a restart since it last followed the primary.
    """
    own, replicas, _ = candidate
    if record.primary == instance.node:
        return record.is_covered_by(frozenset(replicas))
    lineage, followed = Lineage.parse(record.data), instance.age("followed")
    if lineage.shutdown and own.position >= (lineage.timeline, lineage.shutdown):
        return True
    relied_on = (record.synchronous & record.connected) - record.outdated
    if instance.node in relied_on and followed == inf:
        return False
    return all(e.uptime > followed for n, e in replicas.items() if n in relied_on)


def _require_server(instance: Instance) -> None:
    if running_server(instance.call) is None:
        raise Failed(f"the server has exited{last_error(instance)}")


def _catch_up(instance: Instance, record: Record) -> _Candidate:
    """Stream from the most advanced synchronous replica until none is ahead.

    The former primary no longer runs, so no replica acknowledges anything meanwhile.
    """
    source, replayed = "", 0
    deadline = time.monotonic() + _ELECTION_SECONDS
    while True:
        _require_server(instance)
        why = "the server is still reading its WAL"
        if is_ready(instance):
            status = read_status(instance)
            if low_limits(instance, status):
                start_server(instance, source := "")
            elif status.is_paused:
                instance.sql("SELECT pg_wal_replay_resume()")
            replicas, errors = instance.replicas(record)
            own = instance.identify()
            compared = replicas.keys() & {record.primary, *record.synchronous}
            ahead = [
                each for each in compared if replicas[each].position > own.position
            ]
            if not own.is_exact:
                if replayed != (replayed := status.lsn):
                    deadline = time.monotonic() + _ELECTION_SECONDS
            elif ahead:
                _, best = max((replicas[each].position, each) for each in ahead)
                why = f"the replica on {best} has more WAL"
                if best != source:
                    log_info(f"catching up before the promotion: {why}")
                    settings = replica_settings(instance, source := best)
                    alter_system(instance, settings | {"primary_slot_name": ""})
            elif not (why := _uncovered(instance, record, compared, errors)):
                return _checked(instance, record, own, replicas)
        if time.monotonic() > deadline or not instance.call.remaining(reserve=2.0):
            raise Failed(why)
        if is_ready(instance):
            instance.sql(_END_CONFLICTS)
        time.sleep(0.05)


def _checked(
    instance: Instance, record: Record, own: Identity, replicas: dict[str, Identity]
) -> _Candidate:
    """Compare the most advanced server with the record. Raises Failed."""
    servers = frozenset((instance.node, *replicas))
    ends = instance.files.timeline_ends(own.position)
    has_gone_back = not Lineage.parse(record.data).is_reached_by(ends)
    if has_gone_back and instance.node not in record.forced:
        report_outdated(record, servers & {record.primary, *record.synchronous})
        raise Failed(GONE_BACK)
    return _Candidate(
        own, replicas, record.is_covered_by(servers) and not has_gone_back
    )


def _uncovered(
    instance: Instance, record: Record, compared: set[str], errors: Mapping[str, str]
) -> str:
    """Say which server may have commits that the compared ones lack."""
    servers = frozenset((instance.node, *compared))
    if instance.node in record.forced or record.is_covered_by(servers):
        return ""
    if outdated := sorted(servers & record.outdated):
        return f"the data on {', '.join(outdated)} was restored, and may lack commits"
    node = min(record.synchronous - servers, default=record.primary)
    return f"{node} may have more commits: {errors.get(node, 'it is not available')}"
