"""`clusterctl file`: keep small configuration files the same on all nodes."""

import base64
import os
import stat
import time
from pathlib import Path
from typing import Unpack, cast

import click

from clusterd.api.protocol import Json
from clusterd.api.responses import FileContentDocument, FileDocument, FileStatusDocument
from clusterd.cli.changes import ChangeOptions
from clusterd.cli.click_types import Group
from clusterd.cli.durations import format_clock
from clusterd.cli.errors import CommandLineError
from clusterd.cli.file_changes import (
    FILE_TIMEOUT,
    change_file,
    read_content,
    render_nodes,
)
from clusterd.cli.layout import BLANK_LINE, table
from clusterd.cli.options import (
    FORMATS,
    change_command,
    complete_resources,
    completer,
    completion_session,
    session_options,
)
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session, now_wall
from clusterd.model.file_access import is_public
from clusterd.state.name_lists import abbreviate


@completer
def complete_files(ctx: click.Context) -> list[str]:
    """Complete the names of the managed files."""
    return [e["name"] for e in completion_session(ctx).query_list("files", "files")]


_name_argument = click.argument("name", shell_complete=complete_files)


@click.group(cls=Group)
def file() -> None:
    """Keep small configuration files the same on all nodes.

    A node writes its files before it probes or starts resources, also when it joins or
    returns later. NAME is a path, or an agent that `agent install` has installed.

    Examples:
      clusterctl file install /etc/haproxy/haproxy.cfg
      clusterctl file list
    """


@file.command()
@click.argument("source", metavar="FILE", type=click.Path(path_type=Path))
@click.argument("path", required=False)
@click.option(
    "--mode",
    metavar="OCTAL",
    help="Permissions, such as 640.  [default: those of the file that it"
    " replaces, or else of FILE]",
)
@click.option(
    "--owner", metavar="USER[:GROUP]",
    help="Owner, looked up on each node.  [default: that of the file that it replaces,"
    " or else root]",
)  # fmt: skip
@click.option(
    "--resource", "resources", multiple=True, metavar="NAME",
    shell_complete=complete_resources,
    help="A resource that needs the file although none of its parameters names it; may"
    " be repeated, and '' clears the list.",
)  # fmt: skip
@change_command
def install(
    session: Session,
    source: Path,
    path: str | None,
    mode: str | None,
    owner: str | None,
    resources: tuple[str, ...],
    **options: Unpack[ChangeOptions],
) -> int:
    """Install FILE as PATH on all nodes; PATH defaults to the path of FILE.

    A remote member gets it only if one of its resources needs it. A local file at PATH
    is saved beside it. A new version keeps the options of the one before, and restarts
    no resource. Only --mode lets every account read a file that was protected. Exits
    with 1 if a node cannot write the file, and with 3 if an online node has not
    confirmed it.

    Examples:
      clusterctl file install /etc/haproxy/haproxy.cfg
      clusterctl file install shop.ini /etc/shop/shop.ini --mode 640 --owner root:shop
      clusterctl file install nginx.conf /etc/nginx/nginx.conf --resource nginx
    """
    name = os.path.abspath(source) if path is None else path  # noqa: PTH100  # Keeps links.
    if not name.startswith("/"):
        raise CommandLineError(f"PATH must be absolute: {name}")
    args: dict[str, Json] = {"name": name, "content": read_content(source)}
    args["source_mode"] = f"{stat.S_IMODE(source.stat().st_mode) & 0o777:03o}"
    args["mode"] = mode
    if _is_first_version_on_old_daemon(session, name):
        args["mode"] = mode or args["source_mode"]
        owner = _owner_of(source) if owner is None and path is None else owner
    if owner is not None:
        args["owner"], _, args["group"] = owner.partition(":")
    if resources:
        args["resources"] = [each for each in resources if each]
    return change_file(session, "file-set", args, options, "installed")


def _is_first_version_on_old_daemon(session: Session, name: str) -> bool:
    """COMPAT(0.6.0): It ignores `source_mode`, and would make a private file public."""
    daemon = cast("dict[str, str]", session.query("version"))
    return daemon["version"].startswith("0.6.") and all(
        each["name"] != name for each in session.query_list("files", "files")
    )


def _owner_of(source: Path) -> str:
    try:
        return f"{source.owner()}:{source.group()}"
    except KeyError:
        text = f"the owner or group of {source} has no name; give one with --owner"
        raise CommandLineError(text) from None


@file.command()
@_name_argument
@change_command
def sync(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Write a managed file again where it was changed or deleted locally.

    A changed copy is saved beside it.

    Examples:
      clusterctl file sync /etc/haproxy/haproxy.cfg
      clusterctl file sync acme:Shop
    """
    return change_file(session, "file-set", {"name": name}, options, "rewritten")


@file.command()
@_name_argument
@change_command
def rollback(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Go back to the previous version of a file; a second rollback undoes this.

    The file does not become more readable.

    Examples:
      clusterctl file rollback /etc/haproxy/haproxy.cfg
    """
    return change_file(session, "file-rollback", {"name": name}, options, "rolled back")


@file.command()
@_name_argument
@change_command
def remove(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Remove a managed file; each node restores the local file that it replaced.

    Both stored versions are deleted; `file get` saves them.

    Examples:
      clusterctl file remove /etc/haproxy/haproxy.cfg
    """
    return remove_file(session, name, options)


def remove_file(session: Session, name: str, options: ChangeOptions) -> int:
    """Remove a managed file, after a confirmation on a terminal."""
    if session.may_ask:
        click.confirm(f"Remove {name} from all nodes?", abort=True, err=True)
    return change_file(session, "file-remove", {"name": name}, options, "removed")


@file.command("list")
@session_options(*FORMATS)
def list_files(session: Session) -> None:
    """List the agents and configuration files that the cluster manages.

    Examples:
      clusterctl file list
    """
    files: list[FileDocument] = session.query_list("files", "files")
    header = ("NAME", "SHA256", "SIZE", "MODE", "OWNER", "USED BY")
    rows = [
        (
            each["name"],
            each["digest"][:12],
            str(each["size"]),
            each["mode"],
            f"{each['owner']}:{each['group']}",
            abbreviate(each["used_by"]),
        )
        for each in files
    ]
    session.print_rows(FileDocument, files, header, rows, "no managed files")


@file.command()
@_name_argument
@session_options()
def show(session: Session, name: str) -> None:
    """Show a managed file's versions, and compare each node's copy with it.

    Examples:
      clusterctl file show /etc/haproxy/haproxy.cfg
    """
    response = session.query("file-show", {"name": name}, FILE_TIMEOUT)
    document = cast("FileStatusDocument", response)
    found, width = document["file"], session.table_width
    when = format_clock(found["since_wall"], now_wall(), time.localtime)
    rows = [
        (found["kind"], found["name"]),
        ("sha256", found["digest"]),
        ("previous", found["previous_digest"] or "none"),
        ("changed", f"{when} by {found['author'] or 'unknown'}"),
        ("mode", f"{found['mode']} {found['owner']}:{found['group']}"),
        ("used by", abbreviate(found["used_by"]) or "no resource"),
    ]
    lines = (
        *table(("", ""), rows, width)[1:],
        BLANK_LINE,
        *render_nodes(document["nodes"], width),
    )
    session.print_result(FileStatusDocument, document, lines)


@file.command()
@_name_argument
@click.option("--previous", is_flag=True, help="Print the previous version.")
@session_options()
def get(session: Session, name: str, *, previous: bool) -> None:
    """Print the stored content of a managed file.

    Examples:
      clusterctl file get /etc/haproxy/haproxy.cfg | diff - /etc/haproxy/haproxy.cfg
      clusterctl file get acme:Shop --previous > Shop
    """
    response = session.query("file-get", {"name": name, "previous": previous})
    document = cast("FileContentDocument", response)
    content = base64.b64decode(document["content"])
    # COMPAT(0.6.0): It sends no `mode`.
    if name.startswith("/") and not is_public(int(document.get("mode", "600"), 8)):
        protect_stdout()
    if session.is_data_output:
        session.print_document(FileContentDocument, document)
    elif session.is_interactive:
        session.write(content.decode(errors="replace").removesuffix("\n"))
    else:
        click.echo(content, nl=False)
