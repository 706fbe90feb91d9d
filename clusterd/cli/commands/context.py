"""`clusterctl context`: which cluster is asked, when it is not this machine's."""

import sys
from pathlib import Path
from typing import TypedDict

import click
from click.shell_completion import CompletionItem

from clusterd.api.access_file import AccessFileError, parse_access_file
from clusterd.api.protocol import Exit
from clusterd.cli import contexts
from clusterd.cli.chosen_context import chosen
from clusterd.cli.options import FORMATS, UsageFault, session_options
from clusterd.cli.picture import line
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun


class ContextDocument(TypedDict):
    """A context, as `context list -o json` prints it."""

    name: str
    cluster: str
    user: str
    chosen: bool
    doors: list[str]


def complete_contexts(
    _: click.Context, __: click.Parameter, begun: str
) -> list[CompletionItem]:
    """Return the names of contexts that begin so."""
    return [CompletionItem(n) for n in contexts.names() if n.startswith(begun)]


@click.group(cls=Noun)
def context() -> None:
    """Ask clusters elsewhere, with an access that `clusterctl user create` made.

    Examples:
      clusterctl context add alice.access
      clusterctl context use prod
      clusterctl --context prod status     this once
    """


@context.command()
@click.argument("file")
@click.option("--name", help="What to call it; default: the cluster's name.")
@session_options()
def add(session: Session, file: str, name: str | None) -> int:
    """Keep the access in FILE (- reads it from stdin), and use it from now on.

    Examples:
      clusterctl context add alice.access
      ssh node1 clusterctl user create alice | clusterctl context add -
    """
    text = _read(file)
    try:
        access = parse_access_file(text)
    except AccessFileError as fault:
        hint = "make one on a node: clusterctl user create NAME"
        raise UsageFault(f"{file} is no access: {fault}; {hint}") from None
    name = name or access.cluster
    if not name.replace("-", "").replace("_", "").replace(".", "").isalnum():
        raise UsageFault(f'"{name}" is no name for a context')
    contexts.keep(name, text)
    contexts.choose(name)
    session.write(f"context {name}: {access.cluster} as {access.user}")
    session.say("Back to this machine's daemon: clusterctl context use --none")
    return int(Exit.DONE)


@context.command()
@click.argument("name", required=False, shell_complete=complete_contexts)
@click.option("--none", "is_none", is_flag=True, help="The daemon of this machine.")
@session_options()
def use(session: Session, name: str | None, *, is_none: bool) -> int:
    """Ask this cluster from now on.

    Examples:
      clusterctl context use prod
      clusterctl context use --none
    """
    if is_none == bool(name):
        raise UsageFault("say either a NAME or --none")
    if name:
        _known(name)
    contexts.choose(name or "")
    session.write(f"asking {name or 'the daemon of this machine'}")
    return int(Exit.DONE)


@context.command("list")
@session_options(*FORMATS)
def list_contexts(session: Session) -> int:
    """List what can be asked.

    Examples:
      clusterctl context list
    """
    used = chosen()
    found = [_document(name, used) for name in contexts.names()]
    if session.is_data:
        session.items(ContextDocument, found)
    elif found:
        rows = [
            ["*" * each["chosen"], each["name"], each["cluster"], each["user"]]
            for each in found
        ]
        session.tabulate(["", "NAME", "CLUSTER", "USER"], rows)
    else:
        session.draw((line("none: the daemon of this machine is asked"),))
    return int(Exit.DONE)


@context.command()
@click.argument("name", shell_complete=complete_contexts)
@session_options()
def remove(session: Session, name: str) -> int:
    """Forget an access; the user stays one until `clusterctl user remove`.

    Examples:
      clusterctl context remove prod
    """
    _known(name)
    contexts.forget(name)
    session.write(f"context {name} is gone")
    return int(Exit.DONE)


def _document(name: str, chosen: str) -> ContextDocument:
    try:
        access = parse_access_file(contexts.file_of(name).read_text())
    except (OSError, AccessFileError) as fault:
        raise UsageFault(f"{contexts.file_of(name)}: {fault}") from None
    return ContextDocument(
        name=name,
        cluster=access.cluster,
        user=access.user,
        chosen=name == chosen,
        doors=[address for _, address in access.endpoints],
    )


def _known(name: str) -> None:
    if name not in contexts.names():
        known = ", ".join(contexts.names()) or "none"
        raise UsageFault(f'no context "{name}"; there are: {known}')


def _read(file: str) -> str:
    try:
        return sys.stdin.read() if file == "-" else Path(file).read_text()
    except OSError as error:
        raise UsageFault(f"{file}: {(error.strerror or '').lower()}") from None
    except UnicodeDecodeError:
        raise UsageFault(f"{file} is no text") from None
