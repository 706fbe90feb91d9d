"""`clusterctl config draft`: prepare a configuration in peace."""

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
    """A draft, and the version it was made from."""

    name: str
    base: int


@click.group(cls=Noun)
def draft() -> None:
    """Prepare a configuration that is not in force yet.

    While a draft is in use, commands such as `resource create` change the draft.

    Examples:
      clusterctl config draft new spring
      clusterctl resource create db clusterd:Dummy
      clusterctl config draft diff
      clusterctl config draft commit -m "CHG123"
    """


def _complete(
    _: click.Context, __: click.Parameter, begun: str
) -> list[CompletionItem]:
    return [CompletionItem(each) for each in drafts.names() if each.startswith(begun)]


_NAME = click.argument("name", required=False, shell_complete=_complete)


def _meant(name: str | None) -> Draft:
    """Return the draft of that name, or the one in use. Raises AnswerFault."""
    chosen = name or in_use()
    if chosen is None:
        raise UsageFault(
            "no draft is in use; name one, or: clusterctl config draft new"
        )
    return draft_of(chosen)


@draft.command()
@click.argument("name")
@session_options("text", "json", "yaml")
def new(session: Session, name: str) -> int:
    """Begin the draft NAME from what is in force, and use it.

    Examples:
      clusterctl config draft new spring
    """
    if name in drafts.names():
        hint = f"clusterctl config draft use {name}, or drop {name}"
        text = f"draft {name} is there already"
        fault = Fault(code="E-EXISTS", text=text, hint=hint, exit=Exit.CONFLICT)
        raise ApiError(fault)
    shown = text_of(session)
    drafts.keep(Draft(name, shown["version"], shown["text"]))
    drafts.use(name)
    session.say(f"Commands change draft {name} now, not the cluster.")
    return int(Exit.DONE)


@draft.command()
@_NAME
@session_options("text", "json", "yaml")
def use(session: Session, name: str | None) -> int:
    """Let commands change the draft NAME; without a name the cluster again.

    Examples:
      clusterctl config draft use spring
      clusterctl config draft use
    """
    drafts.use(name)
    told = f"draft {name} now, not the cluster" if name else "the cluster again"
    session.say(f"Commands change {told}.")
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
        told = [DraftDocument(name=e.name, base=e.base) for e in found]
        session.items(DraftDocument, told)
        return int(Exit.DONE)
    if not found:
        session.say("there is no draft")
    for each in found:
        mark = "  (in use)" if each.name == in_use() else ""
        session.write(f"{each.name}  from v{each.base}{mark}")
    return int(Exit.DONE)


@draft.command()
@_NAME
@session_options()
def diff(session: Session, name: str | None) -> int:
    """Show what the draft would change (exit 10), or that it changes nothing.

    Examples:
      clusterctl config draft diff
    """
    meant = _meant(name)
    answer = compare(session, meant.text, f"draft {meant.name}")
    if session.is_data:
        session.data(ComparisonDocument, answer)
    if not answer["ok"]:
        return int(Exit.USAGE)
    return int(Exit.DIFFERS if answer["changes"] else Exit.DONE)


@draft.command()
@_NAME
@writing_options
@session_options()
def commit(
    session: Session, name: str | None, **options: Unpack[WritingOptions]
) -> int:
    """Put the draft in force, with what others changed meanwhile, and drop it.

    Examples:
      clusterctl config draft commit --dry-run
      clusterctl config draft commit -m "CHG123"
    """
    meant = _meant(name)
    code = submit(session, meant.text, meant.base, options)
    if code in (Exit.DONE, Exit.INTERRUPTED) and not options["dry_run"]:
        drafts.drop(meant.name)
    return code


@draft.command()
@_NAME
@session_options("text", "json", "yaml")
def drop(session: Session, name: str | None) -> int:
    """Delete a draft.

    Examples:
      clusterctl config draft drop spring
    """
    meant = _meant(name)
    drafts.drop(meant.name)
    session.say(f"Draft {meant.name} is gone. Commands change the cluster.")
    return int(Exit.DONE)
