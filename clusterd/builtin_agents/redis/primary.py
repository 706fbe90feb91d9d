"""Promote and demote a server, and record the replicas that could replace it."""

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from math import inf

from clusterd.builtin_agents.redis.client import KEY, Client, ErrorReply, Unreachable
from clusterd.builtin_agents.redis.instance import NOWHERE, Instance
from clusterd.builtin_agents.redis.positions import (
    NONE,
    Position,
    Server,
    Term,
    newer_servers,
)
from clusterd.builtin_agents.redis.replica import (
    elect_first_primary,
    is_all_data_gone,
    lost_writes,
    query_candidates,
    report_outdated,
    was_connected,
)
from clusterd.builtin_agents.redis.shutdown import is_teardown, retire_loaded_snapshot
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.replication import Record, read_record, store_record

LAG_SECONDS = 20.0
"""A replica that lacks writes of this age is promoted only with an override."""
_CATCH_UP_SECONDS = 5.0
"""A replica that lacks writes of this age is no target for a planned change."""
_REACHED_SECONDS = 60.0
"""The age of the recorded position. The disks have it, even with `appendfsync no`."""
_RECORD_SECONDS = 15.0
"""The part of a demotion's timeout that is reserved for changing the record."""
_LOAD_SECONDS = 5.0
"""How long a replica that was connected waits for a server that loads its data."""
_POLL_SECONDS, _RETRY_SECONDS = 0.02, 0.25


def promote(instance: Instance, client: Client, source: str) -> None:
    """Make the server the primary, unless a running one has writes that it lacks."""
    record, own = read_record(), client.server()
    if own.is_primary and instance.recall("position"):
        return
    client.call("REPLICAOF", *NOWHERE)
    if record.revision:
        record, own, peers = _compare(instance, client)
    else:
        node, why = elect_first_primary(instance, own, source)
        if node != instance.node:
            raise Failed(why or f"{node} has the data to start with")
        peers, _ = instance.servers(instance.peers)
    known = (own.position.term, *(each.position.term for each in peers.values()))
    number = max(Term.parse(record.data).number, *known) + 1
    # Otherwise no earlier position says anything about this server's data.
    is_continued = record.revision and own.position != NONE
    term = Term(number, own.position if is_continued else Position(number))
    equal = frozenset(
        node
        for node, each in peers.items()
        if record.revision
        and each.position == own.position
        and not each.is_ahead_of(own)
    )
    compared = record
    record = _with_replicas(replace(record, primary=instance.node), equal, equal)
    record = replace(record, data=str(term))
    if record.revision:
        _store_promotion(record, compared)
    instance.remember("position", str(Position(term.number)))
    instance.remember("written", None)
    instance.remember("acknowledged", dict.fromkeys(equal, own.offset))
    instance.remember("offsets", [[time.monotonic(), own.offset]])
    endpoint = instance.endpoint(instance.node)
    # They would copy this server before they have kept their own data.
    _redirect(instance, [k for k, v in peers.items() if v.source == endpoint], NOWHERE)
    client.call("REPLICAOF", "NO", "ONE")
    with _without_limits(client):
        advance(instance, client)
    if not record.revision:  # Only now: a record rules out servers without a position.
        store_record(record)
    primary = client.server()
    # Their own monitors would do this too, but later.
    contained = [each for each in equal if peers[each].is_contained_in(primary, term)]
    _redirect(instance, contained, endpoint)
    with suppress(Failed):  # The monitor repeats it.
        retire_loaded_snapshot(instance, client, primary)


def _store_promotion(record: Record, compared: Record) -> None:
    """Store the record, even if other servers have since reported that they are old."""
    deadline = time.monotonic() + _CATCH_UP_SECONDS
    while True:
        try:
            store_record(record)
        except Failed:
            time.sleep(_RETRY_SECONDS)
            latest = read_record()
            is_same = (latest.primary, latest.data) == (compared.primary, compared.data)
            is_ruled_out = record.primary in latest.outdated - compared.outdated
            if not is_same or is_ruled_out or time.monotonic() > deadline:
                raise
            record = replace(record, revision=latest.revision)
        else:
            return


def _redirect(instance: Instance, nodes: list[str], source: tuple[str, int]) -> None:
    for node in nodes:
        with suppress(Failed), instance.connect_to(node) as peer:
            peer.call("REPLICAOF", *source)


@contextmanager
def _without_limits(client: Client) -> Iterator[None]:
    """Allow writes although no replica is connected, or the memory or disk is full."""
    lifted = {
        "min-replicas-to-write": "0",
        "maxmemory": "0",
        "stop-writes-on-bgsave-error": "no",
    }
    limits = {name: client.setting(name) for name in lifted}
    try:
        for name, value in lifted.items():
            client.call("CONFIG", "SET", name, value)
        yield
    finally:
        for name, value in limits.items():
            client.call("CONFIG", "SET", name, value)


def _compare(
    instance: Instance, client: Client
) -> tuple[Record, Server, dict[str, Server]]:
    """Return the record, this server and its peers; fail if a peer may be newer."""
    deadline = time.monotonic() + instance.call.remaining() / 2
    loaded_by = time.monotonic() + _LOAD_SECONDS
    logged: set[str] = set()
    while True:
        record, own = read_record(), client.server()
        _require_data(instance, own, record)
        peers, unknown = query_candidates(instance, record)
        if instance.node in record.forced:
            return record, own, peers
        if time.monotonic() > loaded_by and was_connected(instance, own, record):
            for node in unknown.keys() & peers.keys():
                log_warning(f"promoting this server while {node} is loading its data")
                del unknown[node], peers[node]
        if not unknown:
            break
        node, why = min(unknown.items())
        problem = f"{node} may have newer data, but cannot be compared: {why}"
        if time.monotonic() > deadline:
            if own.is_persistent:
                raise Failed(f"{problem}; to do without it: clusterctl standby {node}")
            # The restart after a failed promotion may be unable to save its data.
            log_warning(f"promoting this server although {problem}")
            break
        if node not in logged:
            log_warning(f"the promotion waits: {problem}")
            logged.add(node)
        time.sleep(_RETRY_SECONDS)
    current = {record.primary, *record.synchronous} - record.outdated
    recorded = {node: each for node, each in peers.items() if node in current}
    for node in newer_servers(own, recorded, Term.parse(record.data)):
        raise Failed(f"{node} has newer data")
    return record, own, peers


def _require_data(instance: Instance, own: Server, record: Record) -> None:
    """Raise Failed if this server's data rules out a promotion, whatever the peers'."""
    term, is_forced = Term.parse(record.data), instance.node in record.forced
    if not own.has_cluster_data(term) and not (is_forced and own.keys):
        if not is_all_data_gone(instance, own):
            raise Failed("this server does not have the cluster's data")
        log_warning("no server has persistence or data, so the primary starts empty")
    if not is_forced and (problem := lost_writes(instance, own, term)):
        report_outdated(instance, record)
        raise Failed(
            f"{problem}; to use it anyway:"
            f" clusterctl move CLONE {instance.node} --override outdated"
        )


def demote(instance: Instance, client: Client) -> None:
    """End the writes, record which replicas have them all, and follow nobody."""
    if not client.server().is_primary:
        return
    final = _end_writes(instance, client)
    record = Record()
    if not is_teardown(instance.call):
        with suppress(Failed):
            record = read_record()
    complete = _await_replicas(instance, client, record)
    if complete or not _is_cut_off(instance, record):
        record_demotion(instance, complete, final.serial, client.server())
    client.call("REPLICAOF", *NOWHERE)
    client.call("CLIENT", "UNPAUSE")


def _is_cut_off(instance: Instance, record: Record) -> bool:
    """Tell whether a loss of its network, and no operator, has caused this demotion.

    Its last writes are then lost as after a crash, so that the replicas can serve.
    """
    if record.is_moving or instance.node not in record.available:
        return False
    replicas = record.synchronous & record.available
    _, errors = instance.servers(replicas)
    return bool(replicas) and all(
        isinstance(errors.get(each), Unreachable) for each in replicas
    )


def _end_writes(instance: Instance, client: Client) -> Position:
    """Pause the clients' writes; return the final position, if one could be written."""
    pause = ("CLIENT", "PAUSE", round(2000 * instance.call.timeout), "WRITE")

    def write_and_pause() -> Position:
        final = _next_position(instance)._replace(is_final=True)
        try:
            client.call("MULTI")
            client.call("SET", KEY, final)
            client.call(*pause)
            client.call("EXEC")
        except ErrorReply:
            with suppress(ErrorReply):
                client.call("DISCARD")
            raise
        return final

    if instance.recall("position"):  # Otherwise the cluster has not promoted it.
        client.call(
            "CLIENT", "UNPAUSE"
        )  # Another client's pause would block the write.
        with suppress(ErrorReply):
            return write_and_pause()
        with suppress(ErrorReply), _without_limits(client):
            return write_and_pause()
    client.call(*pause)
    return NONE


def _await_replicas(
    instance: Instance, client: Client, record: Record
) -> frozenset[str]:
    """Wait for the replicas of a paused primary; return those that have all writes.

    Without such a replica, only this server can be promoted again. So it waits longest
    if its node is leaving, and otherwise only while the replicas make progress.
    """
    began = progressed = time.monotonic()
    deadline = began + instance.call.remaining(reserve=_RECORD_SECONDS)
    staying = record.available.intersection(instance.peers)
    is_recorded = record.primary == instance.node
    is_leaving = is_recorded and instance.node not in record.available
    end, offsets = client.server().offset, dict[str, int]()
    while True:
        own, now = client.server(), time.monotonic()
        linked = {k: v for k, v in own.replicas().items() if k in instance.peers}
        is_copying = int(own.info["connected_slaves"]) > len(own.replicas())
        if is_copying or not linked.items() <= offsets.items():
            progressed = now
        offsets |= linked
        complete = frozenset(node for node, each in offsets.items() if each >= end)
        if complete & staying or not is_recorded:
            awaited, limit = {*linked}, began + _CATCH_UP_SECONDS
        elif is_leaving:
            awaited, limit = {*linked, *staying}, deadline
        else:
            awaited = {*linked, *(record.synchronous & staying)}
            limit = progressed + _CATCH_UP_SECONDS
        if awaited <= complete or now > min(limit, deadline):
            return complete
        time.sleep(_POLL_SECONDS)


def record_demotion(
    instance: Instance,
    complete: frozenset[str],
    serial: int = 0,
    own: Server | None = None,
) -> None:
    """Record that only these replicas may succeed this server, and its last serial."""
    if is_teardown(instance.call):  # The primary is cut off, and has no quorum.
        return
    deadline = (
        time.monotonic() + min(_RECORD_SECONDS, instance.call.remaining()) * 2 / 3
    )
    while True:
        record = Record()
        try:
            if (record := read_record()).primary != instance.node:
                return
            term = Term.parse(record.data)
            if own is not None and serial:
                term = term._replace(stream=own.info["master_replid"], reached=serial)
            new = _with_replicas(record, complete, complete)
            store_record(replace(new, data=str(term)))
        except Failed as error:
            is_harmless = record.revision and record.synchronous <= complete
            if is_harmless or time.monotonic() > deadline:
                log_warning(str(error))
                return
            time.sleep(_RETRY_SECONDS)
        else:
            if instance.peers and not complete:
                log_warning("no replica is known to have all writes of this server")
            return


def advance(instance: Instance, client: Client) -> None:
    """Write the next position, which also tests that clients can write."""
    client.select()
    client.call("SET", KEY, _next_position(instance))


def _next_position(instance: Instance) -> Position:
    """Count in the agent's memory, because a client may flush the key."""
    last = Position.parse(instance.recall("position") or "")
    if last == NONE:
        raise Failed("it runs as a primary, but the cluster has not promoted it")
    position = Position(last.term, last.serial + 1)
    instance.remember("position", str(position))
    return position


def record_replicas(instance: Instance, own: Server) -> None:
    """Record the replicas that have all writes older than `LAG_SECONDS`.

    Those that are less than `_CATCH_UP_SECONDS` behind count as connected.
    """
    record, now = read_record(), time.monotonic()
    if record.primary != instance.node:
        raise Failed("this node's copy of the replication record is outdated")
    offsets = [*instance.recall("offsets"), [now, own.offset]]
    while offsets[1:] and offsets[1][0] < now - LAG_SECONDS:
        del offsets[0]
    connected = {k: v for k, v in own.replicas().items() if k in instance.peers}
    acknowledged = {**instance.recall("acknowledged"), **connected}
    instance.remember("offsets", offsets)
    instance.remember("acknowledged", acknowledged)
    current = frozenset(
        node
        for node, offset in acknowledged.items()
        if offset >= offsets[0][1] and (node in connected or node in record.available)
    )
    due = max(
        (offset for at, offset in offsets if at < now - _CATCH_UP_SECONDS),
        default=offsets[0][1],
    )
    close = frozenset(
        node
        for node in current
        if acknowledged[node] >= due and (node in connected or node in record.connected)
    )
    term = Term.parse(record.data)._replace(stream=own.info["master_replid"])
    term = term._replace(reached=max(term.reached, _aged_serial(instance, own)))
    new = replace(_with_replicas(record, current, close), data=str(term))
    if new != record:
        store_record(new)


def _aged_serial(instance: Instance, own: Server) -> int:
    """Every `_REACHED_SECONDS`, return the serial of the previous time; otherwise 0."""
    now = time.monotonic()
    since, serial = instance.recall("written") or (-inf, 0)
    is_own = own.position.term == Position.parse(instance.recall("position")).term
    if now - since < _REACHED_SECONDS or not is_own:
        return 0
    instance.remember("written", [now, own.position.serial])
    return int(serial)


def record_unknown_lag(instance: Instance) -> None:
    """Have planned changes refused while the primary could not hand its writes over."""
    with suppress(Failed):  # The next monitor tries again.
        record = read_record()
        if record.primary == instance.node and record.connected:
            store_record(replace(record, connected=frozenset()))


def _with_replicas(
    record: Record, replicas: frozenset[str], connected: frozenset[str]
) -> Record:
    """Return a record by which any one of the replicas may be promoted."""
    copies = max(1, len(replicas))
    return replace(
        record,
        synchronous=replicas,
        copies=copies,
        connected=connected,
        required=0,
        outdated=frozenset(),
    )
