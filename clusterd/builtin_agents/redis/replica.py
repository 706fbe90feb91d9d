"""Decide whether a replica may be promoted, and make it follow the primary."""

import re
import time
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from clusterd.builtin_agents.redis.client import (
    Client,
    ErrorReply,
    NoResponse,
    NotListening,
)
from clusterd.builtin_agents.redis.instance import (
    FULL_SCORE,
    LOW_SCORE,
    NOWHERE,
    Instance,
    run_as,
)
from clusterd.builtin_agents.redis.positions import NONE, Server, Term, first_primary
from clusterd.builtin_agents.redis.shutdown import is_leftover, killed_servers
from clusterd.ocf.faults import IN_PROGRESS, NO_FAILOVER, Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.memory import Memory
from clusterd.ocf.replication import Record, mark_outdated
from clusterd.ocf.safe_files import open_file

KEPT_PREFIX = "clusterd-kept-"
_KEPT_NAME = re.compile(rf"{KEPT_PREFIX}\d{{8}}T\d{{6}}Z")
_KEPT_MAX = 3
_LINK_FILES = """
rm -rf "$0.new" && mkdir "$0.new" || exit
for each; do [ ! -e "$each" ] || cp -al "$each" "$0.new" || exit; done
mv "$0.new" "$0" && sync -f "$0"
"""
"""Hard links suffice: a resynchronization replaces the files, and changes none."""
_FIRST_DATABASE = re.compile(rb"\xfe[\x00-\x3f]\xfb")
"""The opcodes SELECTDB and RESIZEDB, which precede the keys in a snapshot."""
_EMPTY_SNAPSHOT_MAX = 512
_CHECKSUM_BYTES = 8


def protect_snapshot(
    instance: Instance, client: Client, own: Server, record: Record
) -> None:
    """Keep a snapshot that a new server has ignored, and would overwrite at its stop.

    With `appendonly yes`, Redis starts empty if it has no append-only file. Before the
    first promotion, this ends the server and raises Failed: it could be promoted.
    """
    if not own.has_aof or own.keys or own.position != NONE:
        return
    directory = client.setting("dir")
    snapshot = f"{directory}/{client.setting('dbfilename')}"
    if not _has_keys(snapshot):
        return
    problem = f"with `appendonly yes`, Redis ignores the data in {snapshot}"
    if record.revision:
        log_warning(f"{problem}; kept it in {_keep_files(instance, client)}")
        return
    appended = f"{directory}/{client.setting('appendfilename')}"
    subdirectory = client.setting("appenddirname")
    with suppress(NoResponse):
        client.call("SHUTDOWN", "NOSAVE")
    also = f" and delete {subdirectory}" if subdirectory else ""
    raise Failed(f"{problem}; move it away, or rename it to {appended}{also}")


def _has_keys(snapshot: str) -> bool:
    try:
        with open(snapshot, "rb", opener=open_file) as file:
            head = file.read(_EMPTY_SNAPSHOT_MAX + 1)
    except FileNotFoundError:
        return False
    is_large = len(head) > _EMPTY_SNAPSHOT_MAX
    return is_large or bool(_FIRST_DATABASE.search(head[:-_CHECKSUM_BYTES]))


def lost_writes(instance: Instance, own: Server, term: Term) -> str:
    """Say why the server may lack writes that it once had, if anything shows that."""
    if is_leftover(instance, own, term):
        return "it has loaded an old snapshot"
    if NONE < own.position < term.oldest:
        return "its data is older than the cluster has recorded"
    return ""


def elect_first_primary(
    instance: Instance, own: Server, source: str
) -> tuple[str, str]:
    """Return the first primary, or why there is none yet. It needs every member."""
    servers, errors = instance.servers(instance.peers)
    servers[instance.node] = own
    for node, why in sorted(_unknown(servers, errors).items()):
        return "", f"the first promotion waits for {node}: {why}"
    if not any(each.keys or each.position != NONE for each in servers.values()) and (
        why := Memory(instance.call).missing_data()
    ):
        return "", why
    return first_primary({node: servers[node] for node in instance.members}, source)


def query_candidates(
    instance: Instance, record: Record
) -> tuple[dict[str, Server], dict[str, str]]:
    """Return the available peers, and why any that may be newer cannot be compared."""
    peers, errors = instance.servers(record.available.intersection(instance.peers))
    errors = {k: v for k, v in errors.items() if not isinstance(v, NotListening)}
    if errors:
        killed = killed_servers(instance.call).read()
        errors = {node: each for node, each in errors.items() if node not in killed}
    recorded = {record.primary, *record.synchronous} - record.outdated
    return peers, {k: v for k, v in _unknown(peers, errors).items() if k in recorded}


def was_connected(instance: Instance, own: Server, record: Record) -> bool:
    """Tell whether a server has received the primary's writes until that ended.

    It is then as good a successor as after the loss of the primary's node. One that has
    restarted since is not, although its snapshot restores the replication ID.
    """
    term = Term.parse(record.data)
    has_followed = instance.recall("followed") == term.number
    return has_followed and instance.node in record.connected and own.is_in_stream(term)


def _awaited_load(instance: Instance, own: Server, record: Record) -> str:
    """Name the servers whose loading a promotion of this one would have to await."""
    if own.is_linked or was_connected(instance, own, record):
        return ""
    peers, unknown = query_candidates(instance, record)
    if any(each.is_primary for each in peers.values()):
        return ""
    return ", ".join(sorted(unknown.keys() & peers.keys()))


def _unknown(servers: dict[str, Server], errors: dict[str, Failed]) -> dict[str, str]:
    """Return the servers whose data is unknown, with the reason."""
    loading = {k: "it is loading its data" for k, v in servers.items() if v.is_loading}
    return loading | {node: str(error) for node, error in errors.items()}


def rehearse(instance: Instance, record: Record) -> list[str]:
    """Warn of the other replicas with which a promotion could not compare this one."""
    if instance.node not in record.synchronous:
        return []
    replicas = replace(record, available=record.available & record.connected)
    _, unknown = query_candidates(instance, replicas)
    return [f"{NO_FAILOVER}cannot query {k}: {v}" for k, v in sorted(unknown.items())]


def is_all_data_gone(instance: Instance, own: Server) -> bool:
    """Tell whether all members run empty, and none has ever had persistence."""

    def is_blank(server: Server) -> bool:
        has_data = server.keys or server.position != NONE or server.is_loading
        return not (has_data or server.is_persistent or server.is_primary)

    if not is_blank(own):
        return False
    peers, errors = instance.servers(instance.peers)
    if errors or not all(map(is_blank, peers.values())):
        return False
    return not Memory(instance.call).data_locations()


def update_score(
    instance: Instance, client: Client, own: Server, record: Record, source: str
) -> str:
    """Offer a replica for a promotion if it can serve the data; return any problem."""
    if not own.can_save and _refuses_writes(client):
        instance.set_score(0)
        return "Redis cannot save its data, so it is not promoted"
    why, term = "", Term.parse(record.data)
    is_recorded = instance.node in (record.primary, *record.synchronous)
    if not record.revision:
        node, why = elect_first_primary(instance, own, source)
        is_eligible = node == instance.node
    elif is_recorded and lost_writes(instance, own, term):
        is_eligible = _offer_for_override(instance, own, record)
    elif loading := _awaited_load(instance, own, record):
        # A promotion that waits too long fails, and this server would load again too.
        why, is_eligible = f"waiting until {loading} has loaded its data", False
    else:
        is_eligible = (
            own.has_cluster_data(term)
            or is_all_data_gone(instance, own)
            or (own.keys > 0 and _offer_for_override(instance, own, record))
        )
    score = FULL_SCORE if own.can_save else LOW_SCORE
    instance.set_score(score if is_eligible else 0)
    return why if own.can_save else "Redis cannot save its data"


def _refuses_writes(client: Client) -> bool:
    """Tell whether the server would refuse writes because of its disk."""
    try:
        client.call("PING")
    except ErrorReply as error:
        return error.kind == "MISCONF"
    return False


def _offer_for_override(instance: Instance, own: Server, record: Record) -> bool:
    """Tell whether an override may promote a server whose data is in doubt.

    It has gone back, or has no position: a flush or an eviction removes that on all
    servers. Unless another server can do better, this first records the server as
    outdated, so that only an override promotes it.
    """
    recorded, term = {record.primary, *record.synchronous}, Term.parse(record.data)

    def is_better(peer: Server) -> bool:
        if peer.is_primary or peer.is_loading:
            return True
        is_newer = own.position == NONE or peer.is_ahead_of(own)
        return is_newer and peer.has_cluster_data(term)

    if own.is_loading:
        return False
    peers, _ = instance.servers(recorded - record.outdated - {instance.node})
    if any(map(is_better, peers.values())):
        return False
    return instance.node not in recorded or report_outdated(instance, record)


def report_outdated(instance: Instance, record: Record) -> bool:
    """Have the cluster promote this server only by override; tell whether it will."""
    try:
        mark_outdated(record, frozenset({instance.node}))
    except Failed as error:  # As before `finalize`. A promotion checks the data too.
        log_warning(str(error))
        return False
    return True


def follow(instance: Instance, client: Client, own: Server, record: Record) -> str:
    """Follow the recorded primary if that runs; return what is wrong, if anything."""
    if own.is_loading:
        return f"{IN_PROGRESS}loading the data of {record.primary}"
    term, node = Term.parse(record.data), record.primary
    servers, errors = instance.servers({node} - {instance.node})
    primary = servers.get(node)
    is_copying = own.info["master_sync_in_progress"] == "1"
    if primary and primary.is_primary and primary.position.term == term.number:
        if own.source != instance.endpoint(node):
            if not own.is_contained_in(primary, term):
                _keep_data(instance, client, own, node)
            client.call("REPLICAOF", *instance.endpoint(node))
        elif own.is_linked:
            instance.remember("followed", term.number)
            instance.remember("kept", None)  # It may lose its position again.
            return ""
        if is_copying:
            return f"{IN_PROGRESS}copying the data of {node}"
        log = client.setting("logfile") or "Redis's log"
        return f"it does not replicate from {node}; see {log}"
    if not own.is_linked and not is_copying and own.source != NOWHERE:
        # Whatever answers there next may have other data.
        client.call("REPLICAOF", *NOWHERE)
    if node in errors and node in record.available:
        return f"cannot query the primary, {node}: {errors[node]}"
    return _promotion_obstacle(instance, own, record)


def _promotion_obstacle(instance: Instance, own: Server, record: Record) -> str:
    """Say why a replica without a primary is not promoted; empty if it can be."""
    term = Term.parse(record.data)
    if why := lost_writes(instance, own, term):
        return f"{why}, so only an override promotes it"
    if own.has_cluster_data(term):
        return ""
    if instance.recall("score"):
        why = "it has data but no position, so only an override promotes it"
        return why if own.keys else ""
    memory = Memory(instance.call)
    if not own.is_persistent and (why := memory.missing_data()):
        peers, errors = instance.servers(instance.peers)
        if not errors and not any(each.keys for each in (own, *peers.values())):
            return why
    places = ", ".join(memory.data_locations())
    where = f" (last seen in {places})" if places else ""
    others = sorted({record.primary, *record.synchronous} - {instance.node})
    waits = f"; waiting for {' or '.join(others)}" if others else ""
    return f"it does not have the cluster's data{where}, so it is not promoted{waits}"


def _keep_data(instance: Instance, client: Client, own: Server, primary: str) -> None:
    """Keep the server's files, before the primary's data replaces them."""
    if instance.recall("kept") == str(own.position):
        return
    if not own.has_aof and own.info["rdb_changes_since_last_save"] != "0":
        client.call("SAVE")
    target = _keep_files(instance, client)
    instance.remember("kept", str(own.position))
    log_warning(f"{primary} may lack writes of this server; kept its data in {target}")


def _keep_files(instance: Instance, client: Client) -> str:
    """Link the server's files into a new directory, and return its path.

    Only the latest directories are kept, so that failovers cannot fill the disk.
    """
    directory = client.setting("dir")
    names = map(client.setting, ("dbfilename", "appenddirname", "appendfilename"))
    target = (
        f"{directory}/{KEPT_PREFIX}{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    )
    files = (f"{directory}/{each}" for each in names if each)
    kept = (e for e in Path(directory).iterdir() if _KEPT_NAME.fullmatch(e.name))
    surplus = sorted({*map(str, kept)} - {target}, reverse=True)[_KEPT_MAX - 1 :]
    try:
        run_as(instance.call, instance.user, "sh", "-c", _LINK_FILES, target, *files)
        for each in surplus:
            log_warning(f"deleting {each}, because only {_KEPT_MAX} copies are kept")
            run_as(instance.call, instance.user, "rm", "-rf", each)
    except Failed as error:
        raise Failed(f"cannot keep the server's data: {error}") from None
    return target
