"""Promote and demote a server, and record the replicas that could replace it."""

import time
from contextlib import suppress
from dataclasses import replace

from clusterd.builtin_agents.redis.client import KEY, Client
from clusterd.builtin_agents.redis.instance import NOWHERE, Instance
from clusterd.builtin_agents.redis.positions import (
    NONE,
    Position,
    Server,
    Term,
    newer_servers,
)
from clusterd.builtin_agents.redis.replica import (
    LEFTOVER,
    elect_first_primary,
    is_all_data_gone,
    is_leftover,
    query_candidates,
    report_outdated,
    was_connected,
)
from clusterd.ocf.faults import Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.replication import Record, read_record, store_record

LAG_SECONDS = 20.0
"""A replica that lacks writes of this age is promoted only with an override."""
_CATCH_UP_SECONDS = 5.0
_LOAD_SECONDS = 5.0
"""How long a replica that was connected waits for a server that loads its data."""
_POLL_SECONDS = 0.02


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
    record = _with_replicas(replace(record, primary=instance.node), equal, frozenset())
    record = replace(record, data=str(term))
    if record.revision:
        store_record(record)
    instance.remember("position", str(Position(term.number)))
    instance.remember("acknowledged", dict.fromkeys(equal, own.offset))
    instance.remember("offsets", [[time.monotonic(), own.offset]])
    endpoint = instance.endpoint(instance.node)
    # They would copy this server before they have kept their own data.
    _redirect(instance, [k for k, v in peers.items() if v.source == endpoint], NOWHERE)
    client.call("REPLICAOF", "NO", "ONE")
    _write_first_position(instance, client)
    if not record.revision:  # Only now: a record rules out servers without a position.
        store_record(record)
    primary = client.server()
    # Their own monitors would do this too, but later.
    contained = [each for each in equal if peers[each].is_contained_in(primary, term)]
    _redirect(instance, contained, endpoint)


def _redirect(instance: Instance, nodes: list[str], source: tuple[str, int]) -> None:
    for node in nodes:
        with suppress(Failed), instance.connect_to(node) as peer:
            peer.call("REPLICAOF", *source)


def _write_first_position(instance: Instance, client: Client) -> None:
    """Write a position although no replica is connected yet, or the memory is full."""
    limits = {e: client.setting(e) for e in ("min-replicas-to-write", "maxmemory")}
    try:
        for name in limits:
            client.call("CONFIG", "SET", name, 0)
        advance(instance, client)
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
            # The restart after a failed promotion would lose this server's data.
            log_warning(f"promoting this server although {problem}")
            break
        if node not in logged:
            log_warning(f"the promotion waits: {problem}")
            logged.add(node)
        time.sleep(0.25)
    recorded = {
        k: v for k, v in peers.items() if k in (record.primary, *record.synchronous)
    }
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
    if is_forced or own.position == NONE:
        return
    if is_leftover(instance, own):
        problem = LEFTOVER
    elif own.position < term.base:
        problem = "this server's data is older than at the last promotion"
    else:
        return
    report_outdated(instance, record)
    raise Failed(
        f"{problem}; to use it anyway:"
        f" clusterctl move CLONE {instance.node} --override outdated"
    )


def demote(instance: Instance, client: Client) -> None:
    """End the writes, let the replicas receive them all, and follow nobody."""
    if not client.server().is_primary:
        return
    pause = ("CLIENT", "PAUSE", round(2000 * _CATCH_UP_SECONDS), "WRITE")
    try:
        client.call("MULTI")
        client.call("SET", KEY, _next_position(instance)._replace(is_final=True))
        client.call(*pause)
        client.call("EXEC")
    except Failed:  # It accepts no writes, or the cluster has not promoted it.
        with suppress(Failed):
            client.call("DISCARD")
        client.call(*pause)
    deadline = time.monotonic() + _CATCH_UP_SECONDS
    end = (own := client.server()).offset
    while min(own.replicas().values(), default=end) < end:
        if time.monotonic() > deadline:
            break
        time.sleep(_POLL_SECONDS)
        own = client.server()
    client.call("REPLICAOF", *NOWHERE)
    client.call("CLIENT", "UNPAUSE")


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
    """Record the replicas that have all writes older than `LAG_SECONDS`."""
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
    new = _with_replicas(record, current, current.intersection(connected))
    term = Term.parse(record.data)._replace(stream=own.info["master_replid"])
    new = replace(new, data=str(term))
    if new != record:
        store_record(new)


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
