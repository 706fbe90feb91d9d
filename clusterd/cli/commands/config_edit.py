"""`clusterctl config edit`, `rollback`, `set`, `unset` and `export`."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Unpack

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import (
    edit_config,
    submit_config,
    translate_edit_errors,
    update_draft,
)
from clusterd.cli.config_export import canonical_text, export_commands
from clusterd.cli.config_listing import node_to_json, working_text
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.drafts import active_draft, load_draft, state_directory, write_private
from clusterd.cli.errors import CommandLineError, format_error
from clusterd.cli.options import session_options
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Drop, Edit, Put, value_of
from clusterd.config.editing.document import YamlDocument
from clusterd.config.editing.objects import UnknownObjectError

_INITIAL_TEXT = """\
# Every field is in docs/reference/configuration.md
cluster:
  name: cluster

resources:
  # vip:
  #   agent: clusterd:VIP
  #   params: {ip: 203.0.113.10, prefix: 24}
"""


@click.command(cls=Command)
@config_command
def edit(session: Session, **options: Unpack[ConfigEditOptions]) -> int:
    """Edit the configuration in your editor, preview the changes and apply them.

    If there are errors, you can edit again. Edits that are not applied are saved to a
    file.

    Examples:
      clusterctl config edit
      EDITOR=nano clusterctl config edit -m "second address"
    """
    if not session.is_interactive:
        raise CommandLineError(
            "`config edit` needs a terminal; in scripts, use: clusterctl config apply"
            " FILE"
        )
    name = active_draft()
    if name is not None:
        draft = load_draft(name)
        base, old = draft.base, draft.text
    else:
        current = fetch_config(session, options["if_version"])
        base, old = current["version"], current["text"]
    path = state_directory() / f"edit-v{base}.yaml"
    write_private(path, old or _INITIAL_TEXT)
    while (text := _run_editor(path, base)) not in (old, _INITIAL_TEXT):
        code = _try_apply(session, name, text, base, options)
        if code is not None and not options["dry_run"]:
            path.unlink()
            return code
        if code is not None or not click.confirm(
            "Edit it again?", default=True, err=True
        ):
            _report_saved_text(session, path, base)
            return Exit.REFUSED if code is None else code
    path.unlink()
    session.inform("nothing was changed")
    return Exit.DONE


def _try_apply(
    session: Session,
    draft: str | None,
    text: str,
    base: int,
    options: ConfigEditOptions,
) -> int | None:
    """Apply the text and return the exit code, or None if it needs more editing."""
    try:
        if draft is not None:
            code = update_draft(session, load_draft(draft), text, options)
        else:
            code = submit_config(session, text, base, options)
    except ApiError as error:
        session.inform(format_error(error.fault))
        return None
    except click.Abort:
        session.inform("not applied")
        return None
    return None if code == Exit.USAGE else code


def _run_editor(path: Path, base: int) -> str:
    """Open the file in the user's editor and return the edited text."""
    try:
        click.edit(filename=str(path))
    except click.ClickException as error:
        message = (
            f"{error.format_message()}; your edits are saved in {path} (based on"
            f" configuration v{base})"
        )
        raise CommandLineError(message) from None
    return path.read_text(encoding="utf-8", errors="surrogateescape")


def _report_saved_text(session: Session, path: Path, base: int) -> None:
    session.inform(
        f"Nothing was changed. Your edits are saved in {path}; to apply them:"
    )
    session.inform(f"  clusterctl config apply {path} --if-version {base}")


@click.command(cls=Command)
@click.argument("version", type=int)
@config_command
def rollback(
    session: Session, version: int, **options: Unpack[ConfigEditOptions]
) -> int:
    """Roll back to configuration VERSION; this creates a new version.

    Holds stay in force, such as those of `cluster stop` and `resource stop`.

    Examples:
      clusterctl config log                     list the versions
      clusterctl config rollback 12 --dry-run   preview the change
    """
    old = fetch_config(session, version)["text"]
    options["message"] = options["message"] or f"rollback to v{version}"
    return edit_config(session, lambda _: old, options)


def _path(text: str) -> tuple[str, ...]:
    parts = text.split("/")
    if not all(parts):
        raise CommandLineError(
            f"invalid path `{text}`; example: resources/vip/params/ip"
        )
    return tuple(parts)


@click.command("set", cls=Command)
@click.argument("assignments", nargs=-1, required=True, metavar="PATH=VALUE...")
@config_command
def set_value(
    session: Session, assignments: tuple[str, ...], **options: Unpack[ConfigEditOptions]
) -> int:
    """Set the configuration key at PATH to VALUE, which is one line of YAML.

    Examples:
      clusterctl config set defaults/stickiness=strongly
      clusterctl config set 'resources/db/operations/monitor=[{interval: 5s}]'
    """

    def edit(_: str) -> Iterator[Edit]:
        for each in assignments:
            key, equals, value = each.partition("=")
            if not equals:
                raise CommandLineError(
                    f"invalid argument `{each}`: expected PATH=VALUE"
                )
            yield Put(_path(key), value_of(value))

    return edit_config(session, edit, options)


@click.command(cls=Command)
@click.argument("paths", nargs=-1, required=True, metavar="PATH...")
@config_command
def unset(
    session: Session, paths: tuple[str, ...], **options: Unpack[ConfigEditOptions]
) -> int:
    """Remove the configuration key at PATH.

    Examples:
      clusterctl config unset defaults/stickiness
    """

    def edit(text: str) -> Iterator[Edit]:
        for each in paths:
            path = _path(each)
            if YamlDocument.of(text).find(path) is None:
                raise UnknownObjectError("value", each, ())
            yield Drop(path)

    return edit_config(session, edit, options)


@click.command(cls=Command)
@session_options("yaml", "json", "commands")
def export(session: Session) -> None:
    """Print the configuration as normalized YAML, JSON or clusterctl commands.

    To print it as it was written, use `config show`.

    Examples:
      clusterctl config export -o json
      clusterctl config export -o commands > recreate.sh
    """
    protect_stdout()
    text = working_text(session)
    with translate_edit_errors():
        if session.output == "commands":
            output = "\n".join(export_commands(text))
        else:
            canonical = canonical_text(text)
            output = canonical.rstrip("\n")
            if session.output == "json":
                document = YamlDocument.of(canonical)
                # No apiVersion or kind, so that `config apply` accepts it.
                output = json.dumps(node_to_json(document, document.root), indent=2)
    session.write(output)
