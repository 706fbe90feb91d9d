"""`clusterctl config draft`: stage configuration changes before applying them."""

from typing import TypedDict, Unpack

import click

from clusterd.api.protocol import Exit
from clusterd.cli import drafts
from clusterd.cli.click_types import Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import diff_config, submit_config
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.drafts import Draft, active_draft, load_draft
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.options import FORMATS, completer, session_options
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session


class DraftDocument(TypedDict):
    """A draft and the configuration version it is based on."""

    name: str
    base: int


@click.group(cls=Group)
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


_complete = completer(lambda _: drafts.list_names())


_NAME = click.argument("name", required=False, shell_complete=_complete)


def _select_draft(name: str | None) -> Draft:
    """Return the named draft, or else the active one. Raises ApiError."""
    chosen = name or active_draft()
    if chosen is None:
        raise CommandLineError(
            "no configuration draft is in use; name a draft, or create one: clusterctl"
            " config draft new NAME"
        )
    return load_draft(chosen)


@draft.command()
@click.argument("name")
@session_options("text", "json", "yaml")
@direct_change("create draft {name} and use it")
def new(session: Session, name: str) -> None:
    """Copy the configuration to draft NAME, which later commands then edit.

    Examples:
      clusterctl config draft new spring
    """
    if name in drafts.list_names():
        hint = (
            f"clusterctl config draft use {name}, or clusterctl config draft drop"
            f" {name}"
        )
        text = f"draft {name} already exists"
        raise api_error("E-EXISTS", text, hint, Exit.CONFLICT)
    current = fetch_config(session)
    drafts.save_draft(Draft(name, current["version"], current["text"]))
    drafts.activate(name)
    session.inform(f"Commands now change configuration draft {name}, not the cluster.")


@draft.command()
@_NAME
@session_options("text", "json", "yaml")
@direct_change("change the draft in use")
def use(session: Session, name: str | None) -> None:
    """Make later commands edit draft NAME; without NAME, the live configuration.

    Examples:
      clusterctl config draft use spring
      clusterctl config draft use
    """
    drafts.activate(name)
    target = f"configuration draft {name}, not the cluster" if name else "the cluster"
    session.inform(f"Commands now change {target}.")


@draft.command("list")
@session_options(*FORMATS)
def list_drafts(session: Session) -> None:
    """List your configuration drafts.

    Examples:
      clusterctl config draft list
    """
    found = [load_draft(each) for each in drafts.list_names()]
    if session.is_data_output:
        documents = [DraftDocument(name=e.name, base=e.base) for e in found]
        session.print_list(DraftDocument, documents)
        return
    if not found:
        session.inform("there are no drafts")
    for each in found:
        mark = "  (in use)" if each.name == active_draft() else ""
        session.write(f"{each.name}  from v{each.base}{mark}")


@draft.command()
@_NAME
@session_options()
def diff(session: Session, name: str | None) -> int:
    """Show what the draft would change; exit 10 if there are changes, else 0.

    Examples:
      clusterctl config draft diff
    """
    protect_stdout()
    selected = _select_draft(name)
    response = diff_config(session, selected.text, f"draft {selected.name}")
    if session.is_data_output:
        session.print_document(ComparisonDocument, response)
    if not response["ok"]:
        return Exit.USAGE
    return Exit.DIFFERS if response["changes"] else Exit.DONE


@draft.command()
@_NAME
@config_command
def commit(
    session: Session, name: str | None, **options: Unpack[ConfigEditOptions]
) -> int:
    """Apply and delete the draft, keeping changes made since it was created.

    Examples:
      clusterctl config draft commit --dry-run
      clusterctl config draft commit -m "CHG123"
    """
    selected = _select_draft(name)
    code = submit_config(session, selected.text, selected.base, options)
    if code in (Exit.DONE, Exit.INTERRUPTED) and not options["dry_run"]:
        drafts.delete_draft(selected.name)
    return code


@draft.command()
@_NAME
@session_options("text", "json", "yaml")
@direct_change("delete the draft")
def drop(session: Session, name: str | None) -> None:
    """Delete a configuration draft without applying it.

    Examples:
      clusterctl config draft drop spring
    """
    selected = _select_draft(name)
    drafts.delete_draft(selected.name)
    active = active_draft()
    target = f"still change draft {active}" if active else "now change the cluster"
    session.inform(f"Draft {selected.name} deleted. Commands {target}.")
