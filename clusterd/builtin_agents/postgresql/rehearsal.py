"""Regularly try what a failover or a restart will need, and compare the members."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from clusterd.builtin_agents.postgresql.access import is_role_correct, update_role
from clusterd.builtin_agents.postgresql.archive import (
    is_archived,
    oldest_unarchived,
    skip_archived_placeholder,
)
from clusterd.builtin_agents.postgresql.installation import missing_program
from clusterd.builtin_agents.postgresql.instance import ROLE, Instance, in_parallel
from clusterd.builtin_agents.postgresql.settings import own_settings, port_conflict
from clusterd.builtin_agents.postgresql.status import ServerStatus
from clusterd.builtin_agents.postgresql.wal import Lineage
from clusterd.ocf.faults import NO_FAILOVER, NOT_SERVING, Failed
from clusterd.ocf.journal import log_info
from clusterd.ocf.replication import Record

_INTERVAL, _ARCHIVE_INTERVAL = 10.0, 120.0
_ARCHIVE_MINUTES = 5
"""How long a WAL file may wait for the archiver without a warning."""
_XID_LIMIT = (1 << 31) - 3_000_000
"""The age of a database at which PostgreSQL refuses to write."""
_SHARED = f"""
    'rules', (SELECT md5(string_agg(concat_ws(' ', type, database, user_name, address,
            netmask, auth_method, options), ';' ORDER BY ordinality))
        FROM pg_hba_file_rules() WITH ORDINALITY
        WHERE user_name != '{{{ROLE}}}' AND database != '{{replication}}'),
    'archives', current_setting('archive_mode') != 'off',
    'synced_slots', ARRAY(SELECT slot_name FROM pg_replication_slots AS slot
        WHERE NOT temporary AND to_jsonb(slot)
            @> '{{"synced": true, "invalidation_reason": null}}')
"""  # noqa: S608  # Only constants.
"""What the primary compares with its replicas."""
PENDING = """(SELECT string_agg(DISTINCT name, ', ' ORDER BY name)
    FROM pg_file_settings JOIN pg_settings USING (name)
    WHERE error IS NOT NULL AND context = 'postmaster' AND source != 'command line')"""
"""Selects the settings whose value in the files takes effect only with a restart."""
_LOCAL = f"""
SELECT json_build_object({_SHARED},
    'pending', {PENDING},
    'overridden', (SELECT json_object_agg(name, setting) FROM pg_settings
        WHERE source = 'command line'),
    'files', (SELECT md5(string_agg(name || setting, ';')) FROM pg_file_settings
        WHERE name !~ '^(primary_|synchronous_standby)'),
    'bad_rule', (SELECT min(concat(
            coalesce(to_jsonb(rule) ->> 'file_name', current_setting('hba_file')),
            ':', line_number, ': ', error))
        FROM pg_hba_file_rules() AS rule WHERE error IS NOT NULL),
    'is_superuser', current_setting('is_superuser') = 'on',
    'may_alter', current_setting('allow_alter_system', true) IS DISTINCT FROM 'off',
    'unarchived', (SELECT last_failed_wal FROM pg_stat_archiver
        WHERE last_failed_time > coalesce(last_archived_time, '-infinity')),
    'restore_command', current_setting('restore_command'),
    'logical_slots', (SELECT json_object_agg(slot_name,
            to_jsonb(slot) @> '{{"failover": true}}')
        FROM pg_replication_slots AS slot WHERE slot_type = 'logical' AND NOT temporary
        AND NOT (pg_is_in_recovery()
            AND (active OR to_jsonb(slot) @> '{{"synced": true}}'))),
    'can_sync_slots', current_setting('sync_replication_slots', true) IS NOT NULL,
    'xid_age', (SELECT max(age(datfrozenxid)) FROM pg_database))
"""  # noqa: S608  # Only constants.


def rehearse(
    instance: Instance, record: Record, status: ServerStatus, password: str
) -> list[str]:
    """Return the warnings of the latest rehearsal, and repeat it if that is due.

    One that has found an obstacle to a failover is repeated in each monitor.
    """
    found: list[str] = json.loads(instance.recall("findings") or "[]")
    if instance.age("rehearsed") > _INTERVAL or any(NO_FAILOVER in e for e in found):
        found = []
        try:
            found.extend(_findings(instance, record, status, password))
        except Failed as error:
            found.append(f"{NO_FAILOVER}{error}")
        instance.remember("findings", json.dumps(found))
        instance.stamp("rehearsed")
    return found


def _findings(
    instance: Instance, record: Record, status: ServerStatus, password: str
) -> Iterator[str]:
    if problem := missing_program(instance.files.bindir):
        yield (NO_FAILOVER if status.is_standby else "it could not restart: ") + problem
        return
    if not status.is_standby and not is_role_correct(instance, password):
        log_info(f"correcting the password or the rights of the role {ROLE}")
        update_role(instance, password)
    if status.is_standby:
        instance.identify()
    local = instance.query(_LOCAL)
    if not local["is_superuser"]:
        yield f"{NO_FAILOVER}the role {instance.files.user} is no superuser"
    if not local["may_alter"]:
        yield f"{NO_FAILOVER}`allow_alter_system` is off; restart the server"
    if (level := status.settings["synchronous_commit"]) not in ("on", "remote_apply"):
        yield f"`synchronous_commit` is {level}, so a failover can lose commits"
    if local["bad_rule"]:
        yield f"it could not restart: {local['bad_rule']}"
    yield from _pending_restart(instance, local)
    if status.is_standby and local["logical_slots"]:
        yield from _leftover_slots(instance, record, local["logical_slots"])
    # A replica needs no connection to a lost primary, and must not wait for one.
    peers = record.connected if status.is_standby else status.streaming(instance)
    reached, errors = in_parallel(
        instance.identify, instance.peers.intersection(peers) & record.available
    )
    for node, error in sorted(errors.items()):
        yield f"{NO_FAILOVER}cannot query {node}: {error}"
    if not status.is_standby:
        query = f"SELECT json_build_object({_SHARED})"
        replicas, _ = in_parallel(lambda node: instance.query(query, node), reached)
        yield from _unsynchronized_slots(instance, local, replicas)
        yield from _differences(local, replicas)
        yield from _primary_warnings(instance, record, local)
    elif name := instance.recall("unarchived"):
        marker = f"pg_wal/archive_status/{name}.ready"
        if instance.files.has(marker):
            yield (
                f"its archiver had not reached {name} when it stopped being the"
                " primary, so the archive has a gap; take a new backup, then remove"
                f" {instance.files.data / marker}"
            )


def _unsynchronized_slots(
    instance: Instance, local: Mapping[str, Any], replicas: Mapping[str, Any]
) -> Iterator[str]:
    """Warn of the primary's logical slots that a successor would lack."""
    synced = [set(each["synced_slots"]) for each in replicas.values()] or [set()]
    lost = set(local["logical_slots"] or ()) - set.intersection(*synced)
    if not (lost and instance.peers and instance.options.warn_logical_slots):
        return
    remedy = (
        "to keep them, give them the option `failover`, and turn on"
        " `sync_replication_slots` and `hot_standby_feedback`; "
    )
    yield (
        "a failover or switchover would lose the logical replication slots:"
        f" {', '.join(sorted(lost))}; their subscribers must then be resynchronized;"
        f" {remedy if local['can_sync_slots'] else ''}to accept that, set"
        " `warn_logical_slots=no`"
    )


def _leftover_slots(
    instance: Instance, record: Record, slots: Mapping[str, bool]
) -> Iterator[str]:
    """Warn of a former primary's logical slots that its successor lacks.

    `slots` tells whether each is a failover slot. If the successor has that one, it is
    dropped here, because its name would stop the synchronization of all slots.
    """
    taken_over: set[str] = set()
    if any(slots.values()):
        with suppress(Failed):  # There may be no primary yet.
            known = instance.upstream(record).slots
            taken_over = {name for name in known if slots.get(name)}
    for name in sorted(taken_over):
        log_info(f"dropping the slot {name}, which {record.primary} has taken over")
        instance.sql(f"SELECT pg_drop_replication_slot('{name}')")
    if unused := ", ".join(sorted(slots.keys() - taken_over)):
        yield (
            f"this replica has unused logical replication slots: {unused}; subscribers"
            " of the primary get no changes from them, so resynchronize those, and drop"
            " the slots here"
        )


def _pending_restart(instance: Instance, local: Mapping[str, Any]) -> Iterator[str]:
    """Compare the running server with what a start would make of its files."""
    inputs = f"{local['files']} {local['overridden']} {instance.options.members!r}"
    known, _, text = instance.recall("next-start").partition("\n")
    if known != inputs:  # The comparison starts several processes.
        text = _changed_overrides(instance, local["overridden"] or {})
        instance.remember("next-start", f"{inputs}\n{text}")
    if text:
        yield text
    if local["pending"]:
        yield f"a restart is needed for {local['pending']}"


def _changed_overrides(instance: Instance, running: Mapping[str, str]) -> str:
    try:
        wanted = own_settings(instance)
        if conflict := port_conflict(instance, instance.files.setting("port")):
            return conflict
    except Failed as error:
        return f"it could not restart: {error}"
    changed = [
        name
        for name in ("listen_addresses", "port")
        if name in running and running[name] != wanted.get(name)
    ]
    changed += [
        name
        for name in ("max_slot_wal_keep_size", "wal_retrieve_retry_interval")
        if name in running and name not in wanted
    ]
    return f"a restart is needed for {', '.join(changed)}" if changed else ""


def _differences(local: Mapping[str, Any], found: Mapping[str, Any]) -> Iterator[str]:
    if nodes := sorted(n for n, e in found.items() if e["rules"] != local["rules"]):
        yield (
            f"pg_hba.conf on {', '.join(nodes)} has other rules than here, so a"
            " failover may lock clients out"
        )
    if nodes := sorted(
        n for n, e in found.items() if e["archives"] < local["archives"]
    ):
        yield f"a failover would end archiving: it is off on {', '.join(nodes)}"


def _primary_warnings(
    instance: Instance, record: Record, local: Mapping[str, Any]
) -> Iterator[str]:
    files, name = instance.files, local["unarchived"]
    if (
        local["archives"]
        and name
        and files.has(f"pg_wal/archive_status/{name}.ready")
        and not skip_archived_placeholder(files, name, local["restore_command"])
    ):
        yield f"archiving fails for {name}, so WAL accumulates"
    elif local["archives"]:
        _, seconds = oldest_unarchived(files)
        if seconds > _ARCHIVE_MINUTES * 60:
            yield (
                f"the archiver hangs or is over {_ARCHIVE_MINUTES} minutes behind, so"
                " WAL accumulates; check `archive_command`"
            )
    later = Lineage.parse(record.data).timeline + 1
    if local["restore_command"] and instance.age("archive-read") > _ARCHIVE_INTERVAL:
        is_taken = is_archived(files, f"{later:08X}.history", local["restore_command"])
        instance.remember("foreign-timeline", str(later) if is_taken else "")
        instance.stamp("archive-read")
    if instance.recall("foreign-timeline") == str(later):
        yield (
            f"another server has archived timeline {later}, so no replica could"
            " restart; switch over, which begins a later one"
        )
    if local["xid_age"] >= _XID_LIMIT:
        yield f"{NOT_SERVING}transaction IDs are used up; run VACUUM in each database"
    elif local["xid_age"] >= _XID_LIMIT * 0.9:
        yield "transaction IDs are nearly used up; run VACUUM in each database"
