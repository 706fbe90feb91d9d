"""`clusterctl config draft`: stage configuration changes before applying them."""

from typing import TypedDict, Unpack

import click
from click.shell_completion import CompletionItem

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli import drafts
from clusterd.cli.drafts import Draft, draft_of, in_use
from clusterd.cli.options import FORMATS, UsageFault, session_options
from clusterd.cli.rebasing import text_of
from clusterd.cli.render.config import ComparisonDocument
from clusterd.cli.rewriting import WritingOptions, compare, submit, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun


class DraftDocument(TypedDict):
    """A draft and the configuration version it is based on."""

    name: str
    base: int


@click.group(cls=Noun)
def draft() -> None:
    """Stage configuration changes in a draft and apply them together.

    While a draft is in use, commands such as `resource create` change the draft instead
    of the cluster.

    Examples:
      clusterctl config draft new spring
      clusterctl resource create db clusterd:Dummy
      clusterctl config draft diff
      clusterctl config draft commit -m "CHG123"
    """


def _complete(
    _: click.Context, __: click.Parameter, prefix: str
) -> list[CompletionItem]:
    return [CompletionItem(each) for each in drafts.names() if each.startswith(prefix)]


_NAME = click.argument("name", required=False, shell_complete=_complete)


def _meant(name: str | None) -> Draft:
    """Return the named draft, or else the active one. Raises AnswerFault."""
    chosen = name or in_use()
    if chosen is None:
        raise UsageFault(
            "no draft is in use; specify its name, or run: clusterctl config draft new"
        )
    return draft_of(chosen)


@draft.command()
@click.argument("name")
@session_options("text", "json", "yaml")
def new(session: Session, name: str) -> int:
    """Create draft NAME from the current configuration and switch to it.

    Examples:
      clusterctl config draft new spring
    """
    if name in drafts.names():
        hint = f"clusterctl config draft use {name}, or drop {name}"
        text = f"draft {name} already exists"
        error = Fault(code="E-EXISTS", text=text, hint=hint, exit=Exit.CONFLICT)
        raise ApiError(error)
    current = text_of(session)
    drafts.keep(Draft(name, current["version"], current["text"]))
    drafts.use(name)
    session.say(f"Commands now change draft {name}, not the cluster.")
    return int(Exit.DONE)


@draft.command()
@_NAME
@session_options("text", "json", "yaml")
def use(session: Session, name: str | None) -> int:
    """Switch to draft NAME, or back to the cluster if no name is given.

    Examples:
      clusterctl config draft use spring
      clusterctl config draft use
    """
    drafts.use(name)
    target = f"draft {name}, not the cluster" if name else "the cluster"
    session.say(f"Commands now change {target}.")
    return int(Exit.DONE)


@draft.command("list")
@session_options(*FORMATS)
def list_drafts(session: Session) -> int:
    """List your drafts.

    Examples:
      clusterctl config draft list
    """
    found = [draft_of(each) for each in drafts.names()]
    if session.is_data:
        documents = [DraftDocument(name=e.name, base=e.base) for e in found]
        session.items(DraftDocument, documents)
        return int(Exit.DONE)
    if not found:
        session.say("there are no drafts")
    for each in found:
        mark = "  (in use)" if each.name == in_use() else ""
        session.write(f"{each.name}  from v{each.base}{mark}")
    return int(Exit.DONE)


@draft.command()
@_NAME
@session_options()
def diff(session: Session, name: str | None) -> int:
    """Show what the draft would change; exit 10 if anything, else 0.

    Examples:
      clusterctl config draft diff
    """
    selected = _meant(name)
    response = compare(session, selected.text, f"draft {selected.name}")
    if session.is_data:
        session.data(ComparisonDocument, response)
    if not response["ok"]:
        return int(Exit.USAGE)
    return int(Exit.DIFFERS if response["changes"] else Exit.DONE)


@draft.command()
@_NAME
@writing_options
@session_options()
def commit(
    session: Session, name: str | None, **options: Unpack[WritingOptions]
) -> int:
    """Apply the draft, merging concurrent changes, and then delete it.

    Examples:
      clusterctl config draft commit --dry-run
      clusterctl config draft commit -m "CHG123"
    """
    selected = _meant(name)
    code = submit(session, selected.text, selected.base, options)
    if code in (Exit.DONE, Exit.INTERRUPTED) and not options["dry_run"]:
        drafts.drop(selected.name)
    return code


@draft.command()
@_NAME
@session_options("text", "json", "yaml")
def drop(session: Session, name: str | None) -> int:
    """Delete a draft.

    Examples:
      clusterctl config draft drop spring
    """
    selected = _meant(name)
    drafts.drop(selected.name)
    session.say(f"Draft {selected.name} deleted. Commands now change the cluster.")
    return int(Exit.DONE)
