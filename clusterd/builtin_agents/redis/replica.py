"""Decide whether a replica may be promoted, and make it follow the primary."""

import re
import time
from contextlib import suppress

from clusterd.builtin_agents.redis.client import Client, NoResponse
from clusterd.builtin_agents.redis.instance import NOWHERE, Instance
from clusterd.builtin_agents.redis.positions import NONE, Server, Term, first_primary
from clusterd.ocf.command import run_command
from clusterd.ocf.faults import IN_PROGRESS, Failed
from clusterd.ocf.journal import log_warning
from clusterd.ocf.launch import owner
from clusterd.ocf.replication import Record, mark_outdated
from clusterd.ocf.safe_files import open_file

KEPT_PREFIX = "clusterd-kept-"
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
    if own.info["aof_enabled"] != "1" or own.keys or own.position != NONE:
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


def elect_first_primary(
    instance: Instance, own: Server, source: str
) -> tuple[str, str]:
    """Return the first primary, or why there is none yet. It needs every member."""
    servers, errors = instance.servers(instance.peers)
    servers[instance.node] = own
    errors |= {k: "it is loading its data" for k, v in servers.items() if v.is_loading}
    for node, error in sorted(errors.items()):
        return "", f"the first promotion waits for {node}: {error}"
    return first_primary({node: servers[node] for node in instance.members}, source)


def update_score(instance: Instance, own: Server, record: Record, source: str) -> str:
    """Offer a replica for a promotion if it has the data; return what it waits for."""
    if not record.revision:
        node, why = elect_first_primary(instance, own, source)
        instance.set_score(is_eligible=node == instance.node)
        return why
    is_eligible = own.position != NONE or _offer_for_override(instance, own, record)
    instance.set_score(is_eligible=is_eligible)
    return ""


def _offer_for_override(instance: Instance, own: Server, record: Record) -> bool:
    """Tell whether an override may promote a server that has no position.

    A flush or an eviction removes the position on all servers. If the primary fails
    before it writes the next one, no server can show that it has the cluster's data.
    This first records the server as outdated, so that only an override promotes it.
    """
    if own.is_loading or not own.keys:
        return False
    recorded = {record.primary, *record.synchronous}
    peers, _ = instance.servers(recorded - record.outdated - {instance.node})
    if any(e.is_primary or e.is_loading or e.position != NONE for e in peers.values()):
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
    if own.position == NONE and instance.recall("score"):
        return "it has data but no position, so only an override promotes it"
    if own.position == NONE:
        return _without_data(instance, record)
    return ""


def _without_data(instance: Instance, record: Record) -> str:
    others = sorted({record.primary, *record.synchronous} - {instance.node})
    waits = f"; waiting for {' or '.join(others)}" if others else ""
    return f"it does not have the cluster's data, so it is not promoted{waits}"


def _keep_data(instance: Instance, client: Client, own: Server, primary: str) -> None:
    """Keep the server's files, before the primary's data replaces them."""
    if instance.recall("kept") == str(own.position):
        return
    if (
        own.info["aof_enabled"] != "1"
        and own.info["rdb_changes_since_last_save"] != "0"
    ):
        client.call("SAVE")
    target = _keep_files(instance, client)
    instance.remember("kept", str(own.position))
    log_warning(f"{primary} may lack writes of this server; kept its data in {target}")


def _keep_files(instance: Instance, client: Client) -> str:
    """Link the server's files into a new directory, and return its path."""
    directory = client.setting("dir")
    names = map(client.setting, ("dbfilename", "appenddirname", "appendfilename"))
    target = (
        f"{directory}/{KEPT_PREFIX}{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    )
    files = (f"{directory}/{each}" for each in names if each)
    _run(instance, "sh", "-c", _LINK_FILES, target, *files)
    return target


def _run(instance: Instance, *argv: str) -> None:
    """Run a command as the server's user, who controls these paths."""
    seconds = instance.call.remaining(reserve=10.0)
    done = run_command(argv, seconds, account=owner(instance.user))
    if done.status:
        raise Failed(f"cannot keep the server's data: {' '.join(done.output.split())}")
