"""API methods that back up the cluster and restore it.

The content travels unencrypted, in parts; the client encrypts the file.
"""

import asyncio
import base64
import contextlib
import hashlib
from collections.abc import Generator, Iterator, Mapping
from dataclasses import replace
from typing import Literal, TypedDict, TypeVar, cast

from clusterd.api.arguments import REQUEST_ID, Deferred, Texts, one_line
from clusterd.api.backend import Backend
from clusterd.api.change import Change, commit_change
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    not_finalized,
    not_safe,
    request_error,
    usage_error,
)
from clusterd.api.handlers.cluster import audit
from clusterd.api.handlers.config import reload_agent_metadata
from clusterd.api.old_cluster import OldMemberDocument, probe_old_members
from clusterd.api.peers import ask
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Exit
from clusterd.api.registry import Emit, MethodGroup
from clusterd.api.responses import ChangeAnswer, DifferenceDocument
from clusterd.api.restore_changes import restore_changes, with_current_access
from clusterd.api.secret_changes import (
    await_secrets,
    install_query,
    repeated_stamp,
    secret_holders,
    stage_secret,
)
from clusterd.host.storage.secret_files import is_secret_file_name
from clusterd.model.attribute import AttributeKind
from clusterd.model.format_changes import RESTORE_KEEPS_SCORES_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.user import Role
from clusterd.state.backup import Backup, is_empty, replication_attributes, saved_part
from clusterd.state.command import ConfirmRestore, Restore
from clusterd.state.formats import FORMAT, FORMAT_2, FORMAT_3
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.wire.backup import BACKUP_BYTES, BACKUPS, PART_BYTES
from clusterd.wire.errors import WireError
from clusterd.wire.peer_calls import AWAIT_SECRETS, Failure

methods = MethodGroup("Backup and restore")

T = TypeVar("T")


class _Sent(TypedDict):
    digest: str
    warnings: list[str]


class _Restored(TypedDict):
    index: int
    changed: bool
    version: int
    changes: list[DifferenceDocument]
    old_members: list[OldMemberDocument]
    tickets: list[str]
    users: list[dict[str, str]]
    warnings: list[str]


@methods.add("backup", Role.ADMIN, witness_may_not="make a backup")
async def back_up(context: RequestContext, emit: Emit) -> _Sent:
    """Send the content of a backup, including this node's secrets in plain text.

    Each event is a part in base64; `digest` is the SHA-256 of all parts. This also
    works without quorum, with a warning.
    """
    context.state()
    backend, support = context.backend, context.backend.backup_support()
    warnings = []
    if backend.live().has_quorum:
        await audit(context, "backup")  # The commit also brings this node up to date.
    else:
        warnings.append("this node has no quorum, so recent changes may be missing")
    behind = await ask(
        backend, AWAIT_SECRETS, backend.live().node, install_query(context)
    )
    assert not isinstance(behind, Failure), "every state has reached index 0"
    secrets = {
        k: v for k, v in (await support.read_secrets()).items() if k not in behind
    }
    warnings[:0] = [
        f"secret {name} is {'outdated' if name in behind else 'missing'} on this node,"
        " so the backup does not contain it"
        for name in sorted({*behind, *support.missing_secrets()})
    ]
    backup = Backup(
        state=saved_part(context.state()),
        secrets=secrets,
        fingerprint=support.ca_fingerprint(),
        timing=backend.live().timing,
        node=backend.live().node,
        author=context.request.author,
        wall=backend.now_wall(),
    )
    content = await _run_steps(BACKUPS.pack_in_steps(backup))
    if len(content) > BACKUP_BYTES:
        text = f"the backup would exceed the limit of {BACKUP_BYTES} bytes"
        raise request_error("E-BACKUP", text, "clusterctl config export")
    digest = hashlib.sha256()
    for offset in range(0, len(content), PART_BYTES):
        part = content[offset : offset + PART_BYTES]
        digest.update(part)
        await emit(base64.b64encode(part).decode())
        await asyncio.sleep(0)
    return {"digest": digest.hexdigest(), "warnings": warnings}


@methods.add("restore-upload", Role.ADMIN)
async def upload(
    context: RequestContext, *, digest: str, offset: int = 0, part: str
) -> dict[Literal["size"], int]:
    """Receive a base64 `part` of the backup whose SHA-256 is `digest`, for `restore`.

    Parts must arrive in order and at the same node, which keeps them for a minute.
    """
    context.state()
    try:
        data = base64.b64decode(part, validate=True)
    except ValueError:
        raise usage_error("`part` must be base64") from None
    return {"size": context.backend.backup_support().upload.add(digest, offset, data)}


@methods.add(
    "restore", Role.ADMIN, witness_may_not="restore a backup", options=(REQUEST_ID,)
)
async def restore(
    context: RequestContext,
    *,
    digest: str,
    replace_: Deferred[bool],
    override: Deferred[Texts],
    dry_run: bool = False,
) -> _Restored:
    """Restore the uploaded backup; no resource starts until `restore-confirm`.

    Refused if the cluster is not empty, unless `replace` is set, and if it lacks a node
    of the backup, unless `override` lists `nodes`. `tickets` were granted in the backup
    and are now in standby. `users` need new credentials. `changes` are those of the
    configuration, the managed files and the secrets; to undo them, `backup` first.
    """
    support = context.backend.backup_support()
    backup = await _decode(await support.upload.take(digest))
    async with support.restoring:
        context.state()
        secrets, state = await support.read_secrets(), context.state()
        is_repeated = context.previous_reply() is not None
        if not is_repeated:
            _check_restorable(context, state, backup, secrets, replace_, override)
        command = Restore(
            saved=backup.state,
            fingerprint=backup.fingerprint,
            base=state.version,
            author=context.request.author,
            wall=context.backend.now_wall(),
        )
        warnings: list[str] = []
        if not is_repeated:
            command, warnings = await with_current_access(context, command, state)
        after = state if is_repeated else simulate_commands(state, [command])
        if after.restored is None:
            raise usage_error("this request ID was used for another request")
        old_members = await probe_old_members(context.backend, after.restored)
        changes = await asyncio.to_thread(
            restore_changes, state, after, secrets, backup.secrets
        )
        index, commits = state.index, not (is_repeated or dry_run)
        if commits:
            index = await _commit(context, command, backup.secrets)
        elif not is_repeated:
            context.require_quorum()
    return {
        "index": index,
        "changed": commits,
        "version": after.version,
        "changes": changes,
        "old_members": old_members,
        "tickets": sorted(_granted(backup.state) - _granted(after)),
        "users": [
            {"name": each.name, "role": each.role.value}
            for each in after.users
            if not each.fingerprint
        ],
        "warnings": [*_warnings(backup, after, context.backend), *warnings],
    }


@methods.add("restore-confirm", Role.ADMIN)
async def confirm_restore(
    context: RequestContext, *, override: Deferred[Texts], message: str = ""
) -> ChangeAnswer:
    """Declare that the old cluster is permanently off, and let resources start.

    Refused while clusterd responds at an address of the old cluster, unless `override`
    lists `old-cluster`. `summary` has the result for each address.
    """
    state = context.state()
    if state.restored is None or state.restored.is_confirmed:
        change = Change(summary=("no restore is waiting for confirmation",))
        return await commit_change(context, state, change)
    found = await probe_old_members(context.backend, state.restored)
    lines = [f"old {e['name']} at {e['address']}: {e['text']}" for e in found]
    running = [line for line, e in zip(lines, found, strict=True) if e["running"]]
    if running and "old-cluster" not in (override() or ()):
        raise not_safe(
            f"resources could run twice, so nothing was started: {'; '.join(running)}",
            "destroy the old cluster or power it off; if it cannot run the same"
            " resources: --override old-cluster",
        )
    command = ConfirmRestore(
        author=context.request.author,
        message=one_line(message),
        wall=context.backend.now_wall(),
    )
    change = Change(commands=(command,), summary=tuple(lines))
    return await commit_change(context, context.state(), change)


async def _decode(content: bytes) -> Backup:
    hint = "if a newer clusterd made the backup, upgrade this cluster first"
    try:
        backup = await _run_steps(BACKUPS.unpack_in_steps(content))
    except WireError as error:
        text = f"cannot read the backup: {error}"
        raise request_error("E-BACKUP", text, hint) from None
    if backup.state.format > FORMAT:
        text = f"the backup has log format {backup.state.format}, which is unknown here"
        raise request_error("E-BACKUP", text, hint)
    if not backup.state.cluster:
        raise request_error("E-BACKUP", "the backup contains no cluster")
    for name in backup.secrets:
        if not is_secret_file_name(name):
            raise request_error("E-BACKUP", f"invalid secret name {name!r} in backup")
    return backup


def _check_restorable(
    context: RequestContext,
    state: Replicated,
    backup: Backup,
    secrets: Mapping[str, str],
    may_replace: Deferred[bool],
    override: Deferred[Texts],
) -> None:
    context.require_quorum()
    if state.format < max(FORMAT_3, backup.state.format):
        raise not_finalized()
    overwrites = any(secrets.get(k, v) != v for k, v in backup.secrets.items())
    if (overwrites or not is_empty(state)) and not may_replace():
        raise request_error(
            "E-EXISTS",
            f"cluster {state.cluster} is not empty; nothing was restored",
            "to overwrite its configuration, holds, attributes, files and secrets:"
            " --replace",
            Exit.CONFLICT,
        )
    away = [e.name for e in state.full_members if e.state is not MemberState.ONLINE]
    if away:
        text = f"a restore needs every node online, but not: {abbreviate(away)}"
        raise not_safe(text, "clusterctl node list")
    absent = _absent_nodes(backup.state, state)
    if absent and "nodes" not in (override() or ()):
        raise not_safe(
            f"the backup has nodes that this cluster lacks: {abbreviate(absent)};"
            " nothing was restored",
            "join hosts under these names (cluster join --name NAME); to restore"
            " without their holds and attributes: --override nodes",
        )


def _absent_nodes(saved: Replicated, state: Replicated) -> list[str]:
    return [each.name for each in saved.hosts if state.member(each.name) is None]


async def _commit(
    context: RequestContext, command: Restore, secrets: Mapping[str, str]
) -> int:
    """Restore the backup with its secrets; return the index of the commit."""
    stamps = {
        name: await _stage(context, name, value)
        for name, value in secrets.items()
        if not await repeated_stamp(context, name, value)
    }
    index = (await context.commit(replace(command, secrets=stamps))).index
    await await_secrets(context, index, secret_holders(context))
    if command.saved.format < FORMAT_2:
        with contextlib.suppress(RequestRefusedError):  # The next change does it too.
            await reload_agent_metadata(context)
    return index


async def _stage(context: RequestContext, name: str, value: str) -> str:
    try:
        stamp, missed = await stage_secret(context, value)
    except OSError as error:
        raise _not_stored(name, f"this node ({error.strerror})") from None
    if missed:
        raise _not_stored(name, ", ".join(sorted(missed)))
    return stamp


def _not_stored(name: str, nodes: str) -> RequestRefusedError:
    text = f"secret {name} could not be stored on {nodes}; nothing was restored"
    return request_error("E-BACKUP", text, "clusterctl cluster health")


def _granted(state: Replicated) -> set[str]:
    tickets = (e for e in state.status.attributes if e.kind is AttributeKind.TICKET)
    return {each.name for each in tickets if each.value != "standby"}


def _warnings(backup: Backup, after: Replicated, backend: Backend) -> Iterator[str]:
    if absent := _absent_nodes(backup.state, after):
        yield (
            "not members, so their holds and attributes are left out:"
            f" {abbreviate(absent)}; review the configuration for these names"
        )
    is_same_cluster = backup.fingerprint == backend.backup_support().ca_fingerprint()
    if after.configuration.devices and not is_same_cluster:
        yield (
            "the fence devices may still control the old hosts; correct them before you"
            " confirm"
        )
    keeps_scores = after.format >= RESTORE_KEEPS_SCORES_FORMAT
    if keeps_scores and replication_attributes(backup.state):
        yield (
            "promotion scores and other attributes of promotable clones' agents are not"
            " restored, because they may be out of date; the current ones are kept"
        )
    if backup.timing != (timing := backend.live().timing):
        yield f"the timing profile was {backup.timing}, and here it is {timing}"


async def _run_steps(steps: Generator[None, None, T]) -> T:
    """Let the event loop run between the steps of a conversion."""
    while True:
        try:
            next(steps)
        except StopIteration as done:
            return cast("T", done.value)
        await asyncio.sleep(0)
