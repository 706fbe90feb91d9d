"""Keep the primary's synchronous replicas in step with the members that are present."""

import json
import re
import time
from collections.abc import Iterator
from contextlib import nullcontext, suppress
from dataclasses import replace

from clusterd.builtin_agents.postgresql.election import wanted_replicas
from clusterd.builtin_agents.postgresql.instance import Instance, poll, replica_name
from clusterd.builtin_agents.postgresql.settings import (
    NOBODY,
    STANDBY_NAMES,
    alter_system,
    standby_names,
    stored_standby_names,
)
from clusterd.builtin_agents.postgresql.status import ServerStatus, read_status
from clusterd.builtin_agents.postgresql.wal import Lineage, Position, locate
from clusterd.ocf.faults import IN_PROGRESS, Failed
from clusterd.ocf.replication import (
    Nodes,
    Record,
    Step,
    read_record,
    steps_to,
    store_record,
)

_VERIFY_SECONDS = 2.0
_RECORD_SECONDS = 10.0
"""How often the acknowledged position is recorded while it advances."""
_COMMIT = "SELECT pg_logical_emit_message(true, 'clusterd', '');"
_HAS_WAITER = "SELECT true FROM pg_stat_activity WHERE wait_event = 'SyncRep' LIMIT 1;"


def check_primary(
    instance: Instance, record: Record, status: ServerStatus
) -> Iterator[str]:
    """Update the synchronous replicas, and yield the warnings. Raises Failed."""
    due, streaming = _due_position(instance, status), status.streaming(instance)
    lagging = frozenset(node for node, each in streaming.items() if each.flushed < due)
    behind = f"more than {instance.options.max_lag:g} s behind"
    for node, each in sorted(streaming.items()):
        if each.replayed < due:
            activity = "receiving" if node in lagging else "replaying"
            yield f"the replica on {node} is {behind} in {activity} WAL"
    update_replicas(instance, record, status, lagging)
    if not streaming and not instance.options.write_alone:
        is_copied = any(each.state in ("backup", "catchup") for each in status.senders)
        text = "commits wait for a replica, because `write_alone` is not set"
        yield IN_PROGRESS + text if is_copied else text
    catching_up = {each.name for each in status.senders if each.state == "catchup"}
    for node in sorted(instance.peers):
        if replica_name(node) in catching_up:
            yield f"{IN_PROGRESS}the replica on {node} is catching up"


def _due_position(instance: Instance, status: ServerStatus) -> int:
    """Return how far the WAL had been written `max_lag` ago; 0 if that is unknown."""
    now = time.monotonic()
    samples: list[tuple[float, int]] = json.loads(instance.recall("samples") or "[]")
    old = [each for each in samples if each[0] <= now - instance.options.max_lag]
    kept = [*old[-1:], *samples[len(old) :], (now, status.lsn)]
    instance.remember("samples", json.dumps(kept))
    return old[-1][1] if old else 0


def update_replicas(
    instance: Instance,
    record: Record,
    status: ServerStatus,
    lagging: Nodes = frozenset(),
) -> None:
    """Change the setting and the record, in the order that is safe. Raises Failed."""
    streaming = frozenset(status.streaming(instance))
    wanted = wanted_replicas(
        record,
        peers=instance.peers,
        streaming=streaming,
        lagging=lagging,
        may_write_alone=instance.options.write_alone,
    )
    values = {status.settings[STANDBY_NAMES], stored_standby_names(instance) or ""}
    if "" in values:
        instance.remember("alone", "true")
    is_trusted = record.outdated.isdisjoint(record.synchronous) and all(
        _names_only(each, record.synchronous) for each in values
    )
    new = replace(
        record,
        synchronous=record.synchronous if is_trusted else frozenset(),
        copies=1,
        connected=streaming,
        required=int(not instance.options.write_alone),
        outdated=frozenset(),
    )
    is_configured = values == {standby_names(wanted)}
    steps = steps_to(wanted, recorded=new.synchronous, is_configured=is_configured)
    if status.error:
        counted = (n for n, e in status.streaming(instance).items() if e.priority)
        required = int(bool(status.settings[STANDBY_NAMES]))
        new, steps = replace(new, connected=frozenset(counted), required=required), []
    is_routine = new == record and not steps
    if not is_routine or instance.age("recorded") > _RECORD_SECONDS:
        new = replace(new, data=str(_with_acknowledged(instance, record, status)))
    for step, nodes in steps:
        if step is Step.RECORD:
            record = new = store_record(replace(new, synchronous=nodes))
        elif step is Step.CONFIGURE:
            _configure(instance, nodes)
        elif not (nodes <= streaming and _verify(instance, nodes)):
            break
    if new != record:
        instance.stamp("recorded")
        with suppress(Failed) if is_routine else nullcontext():
            store_record(new)


def _with_acknowledged(
    instance: Instance, record: Record, status: ServerStatus
) -> Lineage:
    """Return the lineage with the position that the synchronous replicas have reached.

    The slot of one that has just left has its last position, so that is exact.
    """
    lineage, streaming = Lineage.parse(record.data), status.streaming(instance)
    found = [] if record.synchronous else [status.lsn]
    for node in record.synchronous:
        if sender := streaming.get(node):
            found += [sender.flushed, sender.replayed]
        elif node in record.connected:
            found.append((status.retained or {}).get(replica_name(node), 0))
    # Only at a page boundary can a flush end within a record, which a restart drops.
    page = int(status.settings["wal_block_size"])
    if not (lsn := max((each for each in found if each % page), default=0)):
        return lineage
    ends = instance.files.timeline_ends(Position(lineage.timeline, lsn))
    return lineage._replace(acknowledged=max(lineage.acknowledged, locate(lsn, ends)))


def _names_only(setting: str, nodes: Nodes) -> bool:
    """Tell whether a setting is the agent's own, and lets only `nodes` acknowledge."""
    names = re.findall(r"\w+", setting)
    named = [each for each in nodes if replica_name(each) in names]
    return setting == NOBODY or (bool(named) and setting == standby_names(named))


def _configure(instance: Instance, nodes: Nodes) -> None:
    alter_system(instance, {STANDBY_NAMES: standby_names(nodes)})
    # Waiting commits are released by a replica's next reply, which needs new WAL.
    instance.sql(_COMMIT)


def _verify(instance: Instance, nodes: Nodes) -> bool:
    """Tell whether every past and future commit is on one of these replicas."""
    names = set(map(replica_name, nodes))

    def is_in_force() -> bool:
        status = read_status(instance)
        counted = {each.name for each in status.senders if each.priority}
        return (
            status.settings[STANDBY_NAMES] == standby_names(nodes) and counted <= names
        )

    if not poll(is_in_force, _VERIFY_SECONDS):
        return False
    if instance.recall("alone") and not _commits_wait(instance):
        return False
    instance.remember("alone", "")
    written = read_status(instance).lsn

    def is_flushed() -> bool:
        streaming = read_status(instance).streaming(instance)
        return any(e.flushed >= written for n, e in streaming.items() if n in nodes)

    return poll(is_flushed, _VERIFY_SECONDS)


def _commits_wait(instance: Instance) -> bool:
    """Make commits until one is seen waiting for a replica.

    After an empty setting, none waits until the checkpointer has loaded the new one. No
    view shows that, and a checkpoint can delay it.
    """
    words = ("-Xqw", "--output=/dev/null", instance.conninfo())
    session = "SET synchronous_commit = on; SET default_transaction_read_only = off;"
    with instance.files.spawn("psql", *words) as writer:
        assert writer.stdin is not None, "it is a pipe"
        try:
            writer.stdin.write(f"{session}{_COMMIT * 1000}\n")
            writer.stdin.flush()
            return poll(lambda: instance.sql(_HAS_WAITER * 50), _VERIFY_SECONDS)
        finally:
            writer.kill()


def record_shutdown(instance: Instance) -> None:
    """Record which replicas have all WAL of the stopped primary. Raises Failed.

    Any one of them can then be promoted, even if the others stop too.
    """
    record, control = read_record(), instance.files.control()
    is_recorded = (control.system, control.end.timeline) == Lineage.parse(record.data)[
        :2
    ]
    if record.primary != instance.node or not is_recorded:
        return
    if control.state != "shut down":
        raise Failed("the primary was not shut down cleanly")
    asked = replace(record, available=record.connected)
    replicas, _ = instance.replicas(asked)
    if complete := frozenset(
        n for n, e in replicas.items() if e.position >= control.end
    ):
        record = replace(record, synchronous=complete, copies=len(complete))
    lineage = Lineage.parse(record.data)._replace(shutdown=control.end.lsn)
    if complete or not record.synchronous:
        lineage = lineage._replace(acknowledged=control.end)
    store_record(replace(record, data=str(lineage)))
