"""`clusterctl context`: manage access to remote clusters."""

import sys
from pathlib import Path
from typing import TypedDict

import click

from clusterd.api.access_file import AccessFileError, parse_access_file
from clusterd.api.client import describe_os_error
from clusterd.cli import contexts
from clusterd.cli.click_types import Group
from clusterd.cli.current_context import current_name
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import FORMATS, completer, session_options
from clusterd.cli.session import Session


class ContextDocument(TypedDict):
    """A context. `chosen`: it is the current one. `doors`: the API addresses."""

    name: str
    cluster: str
    user: str
    chosen: bool
    doors: list[str]


complete_contexts = completer(lambda _: contexts.list_names())


@click.group(cls=Group)
def context() -> None:
    """Select a remote cluster to work with.

    A context holds the addresses of a remote cluster and your credentials for it. It
    is created from the credentials file that `clusterctl user create` prints.

    Examples:
      clusterctl context add alice.access
      clusterctl context use prod
      clusterctl --context prod status     for one command only
    """


@context.command()
@click.argument("file")
@click.option(
    "--name", help="Local name for the remote cluster.  [default: the cluster's name]"
)
@session_options()
@direct_change("save {file} as a context and use it")
def add(session: Session, file: str, name: str | None) -> None:
    """Save a remote cluster's credentials FILE (- for stdin) and use that cluster.

    Examples:
      clusterctl context add alice.access
      ssh node1 clusterctl user create alice | clusterctl context add -
    """
    text = _read(file)
    try:
        access = parse_access_file(text)
    except AccessFileError as error:
        hint = "to get credentials, run on a cluster node: clusterctl user create NAME"
        raise CommandLineError(
            f"{file} is not a valid access file (credentials): {error}; {hint}"
        ) from None
    name = name or access.cluster
    if not name.replace("-", "").replace("_", "").replace(".", "").isalnum():
        raise CommandLineError(f'invalid context name "{name}"')
    contexts.save(name, text)
    contexts.select(name)
    session.write(f"context {name}: {access.cluster} as {access.user}")
    session.inform("To switch back to the local daemon: clusterctl context use --none")


@context.command()
@click.argument("name", required=False, shell_complete=complete_contexts)
@click.option(
    "--none", "is_none", is_flag=True, help="Send further commands to the local daemon."
)
@session_options()
@direct_change("change the current context")
def use(session: Session, name: str | None, *, is_none: bool) -> None:
    """Send further commands to the remote cluster saved as context NAME.

    Examples:
      clusterctl context use prod
      clusterctl context use --none
    """
    if is_none == bool(name):
        raise CommandLineError("specify either NAME or --none")
    if name:
        contexts.require(name)
    contexts.select(name or "")
    session.write(f"using {name or 'the local daemon'}")


@context.command("list")
@session_options(*FORMATS)
def list_contexts(session: Session) -> None:
    """List the contexts (saved remote clusters); `*` marks the current one.

    Examples:
      clusterctl context list
    """
    used = current_name()
    found = [_document(name, used) for name in contexts.list_names()]
    rows = [
        ["*" * each["chosen"], each["name"], each["cluster"], each["user"]]
        for each in found
    ]
    header = ["", "NAME", "CLUSTER", "USER"]
    empty = "no remote clusters (contexts) are saved; using the local daemon"
    session.print_rows(ContextDocument, found, header, rows, empty)


@context.command()
@click.argument("name", shell_complete=complete_contexts)
@session_options()
@direct_change("delete context {name}")
def remove(session: Session, name: str) -> None:
    """Delete a context (a saved remote cluster) from this machine.

    Its credentials remain valid until `clusterctl user remove` revokes them.

    Examples:
      clusterctl context remove prod
    """
    contexts.require(name)
    contexts.remove(name)
    session.write(f"context {name} removed")


def _document(name: str, chosen: str) -> ContextDocument:
    access = contexts.read(name)
    return ContextDocument(
        name=name,
        cluster=access.cluster,
        user=access.user,
        chosen=name == chosen,
        doors=[address for _, address in access.endpoints],
    )


def _read(file: str) -> str:
    try:
        return sys.stdin.read() if file == "-" else Path(file).read_text()
    except OSError as error:
        raise CommandLineError(f"{file}: {describe_os_error(error)}") from None
    except UnicodeDecodeError:
        raise CommandLineError(f"{file} is not a text file") from None
