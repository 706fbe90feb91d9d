"""`clusterctl cluster backup`, `restore` and `confirm-restore`."""

import base64
import dataclasses
import hashlib
import shlex
import sys
import time
from pathlib import Path
from typing import TypedDict, Unpack, cast

import click

from clusterd.api.client import describe_os_error
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import DifferenceDocument
from clusterd.cli.backup_file import (
    CONTENT_BYTES,
    MAGIC,
    BackupFileError,
    check_backup,
    decrypt_backup,
    encrypt_backup,
)
from clusterd.cli.changes import ChangeOptions, run_change, wait_after_change
from clusterd.cli.click_types import Command
from clusterd.cli.drafts import state_directory
from clusterd.cli.durations import format_timestamp
from clusterd.cli.errors import CommandLineError, api_error, file_errors
from clusterd.cli.options import (
    change_command,
    message_option,
    session_options,
)
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session
from clusterd.host.files import write_atomically
from clusterd.model.attribute import AttributeKind
from clusterd.state.backup import Backup
from clusterd.state.name_lists import abbreviate
from clusterd.wire.backup import BACKUPS, PART_BYTES
from clusterd.wire.errors import WireError

TRANSFER_TIMEOUT = 60.0
PASSPHRASE_MIN = 8

_file_argument = click.argument("file", type=click.Path(path_type=Path))
_passphrase_option = click.option(
    "--passphrase-file", metavar="FILE",
    help="Read the passphrase from the first line of FILE (- for stdin) instead of a"
    " prompt.",
)  # fmt: skip


class BackupDocument(TypedDict):
    """A backup file: its origin, and the number of objects of each kind in it."""

    file: str
    cluster: str
    created_wall: float
    author: str
    version: int
    nodes: list[str]
    contents: dict[str, int]
    warnings: list[str]


class RestoreDocument(BackupDocument):
    """A restored backup. `tickets` must be granted again; `users` need credentials.

    `old_members` tells what responds at each address of the old cluster. `changes` are
    those of the configuration, the managed files and the secrets. `previous_backup` is
    the file with the state that `--replace` has overwritten.
    """

    index: int
    changed: bool
    changes: list[DifferenceDocument]
    previous_backup: str | None
    old_members: list[dict[str, str | bool]]
    tickets: list[str]
    users: list[dict[str, str]]


@click.command(cls=Command)
@_file_argument
@_passphrase_option
@click.option(
    "--verify", is_flag=True,
    help="Decrypt the existing FILE and show what it contains. Needs no cluster.",
)  # fmt: skip
@session_options()
def backup(
    session: Session, file: Path, passphrase_file: str | None, *, verify: bool
) -> None:
    """Write an encrypted backup of the cluster to FILE.

    It contains the configuration with its history, load balancers, installed agents and
    files, secrets, users, tickets, attributes and holds. It contains no certificates,
    keys or tokens of the cluster, and none of your services' data. An earlier backup in
    FILE is replaced atomically.

    Examples:
      clusterctl cluster backup prod.backup
      clusterctl cluster backup prod.backup --passphrase-file passphrase
      clusterctl cluster backup prod.backup --verify
    """
    if verify:
        content, _ = _read_backup(file, passphrase_file)
        document = _describe(file, _decode(file, content), [])
    else:
        document = _write_backup(session, file, passphrase_file)
    session.print_result(BackupDocument, document, _summary(document))
    if not session.is_data_output:
        _warn(session, document["warnings"])


@click.command(cls=Command)
@_file_argument
@_passphrase_option
@click.option(
    "--replace", is_flag=True,
    help="Overwrite a cluster that is not empty. Running resources keep running.",
)  # fmt: skip
@click.option(
    "--override", type=click.Choice(["nodes"]), multiple=True,
    help="Skip a safety check. nodes: restore although nodes of the backup are not"
    " members, and leave out their holds and attributes.",
)  # fmt: skip
@change_command
def restore(
    session: Session,
    file: Path,
    passphrase_file: str | None,
    override: tuple[str, ...],
    *,
    replace: bool,
    **options: Unpack[ChangeOptions],
) -> int:
    """Restore the backup FILE into this cluster, without starting resources.

    First create a cluster whose nodes have the old names. The restore is all or
    nothing. The cluster then stays in maintenance until `cluster confirm-restore`.
    Granted tickets are restored in standby, and users need new credentials. With
    --replace, the command shows what changes, and first saves the current state as a
    backup with the same passphrase.

    Examples:
      clusterctl cluster restore prod.backup --dry-run
      clusterctl cluster restore prod.backup
      clusterctl cluster restore prod.backup --replace
    """
    content, passphrase = _read_backup(file, passphrase_file)
    described = _describe(file, _decode(file, content), [])
    protect_stdout()

    def request(*, is_dry_run: bool) -> RestoreDocument:
        args: dict[str, Json] = {
            "digest": _upload(session, content),
            "replace": replace,
            "override": [*override],
            "dry_run": is_dry_run,
            "request_id": options["request_id"],
        }
        response = session.change("restore", args, TRANSFER_TIMEOUT)
        # COMPAT(0.6.0): It sends no `changes`.
        return cast(
            "RestoreDocument", {"changes": [], **cast("dict[str, Json]", response)}
        )

    previous = None
    if replace and not options["dry_run"]:
        changes = [each["rendered"] for each in request(is_dry_run=True)["changes"]]
        name = session.status()["cluster"]
        question = f"This overwrites cluster {name}. Proceed?"
        session.confirm(
            "\n".join((_summary(described), *changes, question)),
            f"cluster {name} would be overwritten; pass --yes to confirm",
        )
        previous = str(_save_current_state(session, passphrase))
    response = request(is_dry_run=options["dry_run"])
    document: RestoreDocument = {
        **described,
        "warnings": response["warnings"],
        "index": response["index"],
        "changed": response["changed"],
        "changes": response["changes"],
        "previous_backup": previous,
        "old_members": response["old_members"],
        "tickets": response["tickets"],
        "users": response["users"],
    }
    if session.is_data_output:
        session.print_document(RestoreDocument, document)
    else:
        _print_restore(session, document, passphrase_file, shows_changes=replace)
    if options["dry_run"]:
        return Exit.DIFFERS
    waited = wait_after_change(session, response["index"], options, names=None)
    return Exit.DONE if waited is None else waited.exit_code


@click.command(cls=Command)
@click.option(
    "--override", type=click.Choice(["old-cluster"]), multiple=True,
    help="Skip a safety check. old-cluster: confirm although clusterd responds at an"
    " address of the old cluster.",
)  # fmt: skip
@message_option
@change_command
def confirm_restore(
    session: Session,
    override: tuple[str, ...],
    message: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Confirm that the old cluster is permanently off, and start the resources.

    Refused while clusterd responds at an address of the old cluster. Silence proves
    nothing: hosts that are only cut off or powered off run every resource a second time
    when a majority of them returns. Wipe them, or keep them from booting.

    Examples:
      clusterctl cluster confirm-restore --dry-run
      clusterctl cluster confirm-restore --wait
    """
    args: dict[str, Json] = {"override": [*override], "message": message}
    session.confirm(
        "Is the old cluster off, and unable to come back?",
        "pass --yes to confirm that the old cluster is off and cannot come back",
    )
    session = dataclasses.replace(session, timeout=session.timeout or TRANSFER_TIMEOUT)
    return run_change(session, "restore-confirm", args, options)


def _write_backup(
    session: Session, file: Path, passphrase_file: str | None
) -> BackupDocument:
    _require_replaceable(file)
    passphrase = _passphrase(passphrase_file, is_new=True)
    content, warnings = _download(session)
    document = _describe(file, _decode(file, content), warnings)
    try:
        write_atomically(file, encrypt_backup(content, passphrase))
    except OSError as error:
        text = f"cannot write {file}: {describe_os_error(error)}"
        raise api_error("E-BACKUP", text) from None
    return document


def _save_current_state(session: Session, passphrase: str) -> Path:
    """Write a backup of what a restore is about to overwrite; return its file."""
    content, warnings = _download(session)
    _warn(session, warnings)
    digest = hashlib.sha256(content).hexdigest()[:8]
    name = f"before-restore-{time.strftime('%Y%m%d-%H%M%S')}-{digest}.backup"
    file = state_directory() / name
    try:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(file, encrypt_backup(content, passphrase))
    except OSError as error:
        raise api_error(
            "E-BACKUP",
            f"cannot save the current state as {file}: {describe_os_error(error)};"
            " nothing was restored",
            "set XDG_STATE_HOME to a writable directory",
        ) from None
    return file


def _require_replaceable(file: Path) -> None:
    """Refuse to overwrite anything but a backup, such as the passphrase file."""
    with file_errors(file):
        if file.is_file():
            with file.open("rb") as opened:
                is_replaceable = opened.read(len(MAGIC)) in (MAGIC, b"")
        else:
            is_replaceable = not file.exists()
    if not is_replaceable or file.is_symlink() or str(file) == "-":
        raise CommandLineError(
            f"{file} is neither a new file nor an earlier backup; nothing was written"
        )


def _passphrase(file: str | None, *, is_new: bool) -> str:
    if file is None:
        if not sys.stdin.isatty():
            raise CommandLineError("without a terminal, pass --passphrase-file FILE")
        text = click.prompt(
            "Passphrase", hide_input=True, confirmation_prompt=is_new, err=True
        )
    else:
        with file_errors(file), click.open_file(file, "rb") as opened:
            line = opened.readline(4096)
        text = line.rstrip(b"\r\n").decode(errors="surrogateescape")
    if is_new and len(text) < PASSPHRASE_MIN:
        raise CommandLineError(
            f"the passphrase must have at least {PASSPHRASE_MIN} characters"
        )
    return str(text)


def _read_backup(file: Path, passphrase_file: str | None) -> tuple[bytes, str]:
    """Return the decrypted content and the passphrase."""
    with file_errors(file), file.open("rb") as opened:
        data = opened.read(CONTENT_BYTES)
    try:
        check_backup(data)
        passphrase = _passphrase(passphrase_file, is_new=False)
        return decrypt_backup(data, passphrase), passphrase
    except BackupFileError as error:
        raise api_error("E-BACKUP", f"{file} {error}; nothing was changed") from None


def _decode(file: Path, content: bytes) -> Backup:
    try:
        return BACKUPS.unpack(content)
    except WireError as error:
        raise api_error(
            "E-BACKUP",
            f"cannot read the content of {file}: {error}; nothing was changed",
            "use a clusterd version that is at least as new as that of the backup",
        ) from None


def _download(session: Session) -> tuple[bytes, list[str]]:
    timeout = session.timeout or TRANSFER_TIMEOUT
    with session.stream("backup", {}, timeout, endless=False) as stream:
        content = b"".join(base64.b64decode(str(each)) for each in stream)
        result = cast("dict[str, Json]", stream.result)
    if hashlib.sha256(content).hexdigest() != result["digest"]:
        raise api_error("E-BACKUP", "the backup was damaged in transfer")
    return content, cast("list[str]", result["warnings"])


def _upload(session: Session, content: bytes) -> str:
    digest = hashlib.sha256(content).hexdigest()
    for offset in range(0, len(content), PART_BYTES):
        part = base64.b64encode(content[offset : offset + PART_BYTES]).decode()
        args: dict[str, Json] = {"digest": digest, "offset": offset, "part": part}
        session.change("restore-upload", args, TRANSFER_TIMEOUT)
    return digest


def _describe(file: Path, found: Backup, warnings: list[str]) -> BackupDocument:
    state = found.state
    attributes = state.status.attributes
    tickets = sum(each.kind is AttributeKind.TICKET for each in attributes)
    drains = sum(len(each.drains) for each in state.balancers.values())
    return {
        "file": str(file),
        "cluster": state.cluster,
        "created_wall": found.wall,
        "author": found.author,
        "version": state.version,
        "nodes": [each.name for each in state.members],
        "contents": {
            "configuration_versions": len(state.versions),
            "resources": len(state.configuration.resources),
            "load_balancers": len(state.configuration.load_balancers),
            "agents": sum(each.is_agent for each in state.files),
            "files": sum(not each.is_agent for each in state.files),
            "secrets": len(found.secrets),
            "users": len(state.users),
            "tickets": tickets,
            "attributes": len(attributes) - tickets,
            "holds": len(state.status.holds) + drains,
        },
        "warnings": warnings,
    }


def _summary(document: BackupDocument) -> str:
    when = format_timestamp(document["created_wall"], time.localtime)
    counts = (
        f"{count} {kind.replace('_', ' ').removesuffix('s' * (count == 1))}"
        for kind, count in document["contents"].items()
        if count
    )
    return (
        f"{document['file']}: cluster {document['cluster']}"
        f" ({abbreviate(document['nodes'])}) at {when}\n"
        f"  {', '.join(counts) or 'nothing is configured'}"
    )


def _print_restore(
    session: Session,
    document: RestoreDocument,
    passphrase_file: str | None,
    *,
    shows_changes: bool,
) -> None:
    session.write(_summary(document))
    if shows_changes:
        for change in document["changes"]:
            session.write(change["rendered"])
    for old in document["old_members"]:
        session.write(f"old {old['name']} at {old['address']}: {old['text']}")
    _warn(session, document["warnings"])
    if not document["changed"]:
        session.inform("All checks passed. Nothing was changed.")
        return
    session.write("restored; the cluster is in maintenance and starts no resource")
    if previous := document["previous_backup"]:
        undo = ["clusterctl", "cluster", "restore", previous, "--replace"]
        if passphrase_file is not None:
            undo += ["--passphrase-file", passphrase_file]
        session.inform(f"To undo this: {shlex.join(undo)}")
    steps = [
        "once the old cluster is permanently off: clusterctl cluster confirm-restore",
        *(
            f"if no other site has the ticket: clusterctl ticket grant {each}"
            for each in document["tickets"]
        ),
        *(
            f"new credentials: clusterctl user create {e['name']} --role {e['role']}"
            for e in document["users"]
        ),
    ]
    session.inform("\n  ".join(["Next:", *steps]))


def _warn(session: Session, warnings: list[str]) -> None:
    for each in warnings:
        session.inform(f"warning: {each}")
