"""`clusterctl config apply`, `edit` and `rollback`."""

from pathlib import Path
from typing import Unpack

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.cli.click_types import Command
from clusterd.cli.config_apply import apply_text
from clusterd.cli.config_changes import (
    ConfigEditOptions,
    config_command,
    edit_config,
    submit_config,
    update_draft,
)
from clusterd.cli.config_files import FileOptions, file_options, read_config_file
from clusterd.cli.config_rebase import fetch_config
from clusterd.cli.drafts import active_draft, load_draft, state_directory, write_private
from clusterd.cli.errors import CommandLineError, format_error
from clusterd.cli.session import Session

_INITIAL_TEXT = """\
# Every field is in docs/reference/configuration.md
cluster:
  name: cluster

resources:
  # vip:
  #   agent: clusterd:VIP
  #   params: {ip: 203.0.113.10, prefix: 24}
"""


class ApplyOptions(FileOptions, ConfigEditOptions):
    """The options of `apply`."""

    adopt: tuple[str, ...]


@click.command(cls=Command)
@file_options
@click.option(
    "--adopt", metavar="NAME", multiple=True,
    help="Take over this load balancer from the Octavia API; FILE must declare it. See"
    " `lb export`. Repeatable.",
)  # fmt: skip
@config_command
def apply(session: Session, **options: Unpack[ApplyOptions]) -> int:
    """Replace the configuration with FILE.

    FILE may `include` other files and define `variables`, so that one configuration can
    serve several environments.

    Examples:
      clusterctl config apply site.yaml --dry-run
      clusterctl config apply site.yaml --if-version 14 -m "CHG123"
      clusterctl config apply site.yaml --var vip=203.0.113.10
    """
    file = read_config_file(options)
    args: dict[str, Json] = {
        **file.request,
        "if_version": options["if_version"],
        "message": options["message"],
    }
    if options["adopt"]:
        args["adopt"] = [*options["adopt"]]
    return apply_text(session, args, options, file=file)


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

    Examples:
      clusterctl config log                     list the versions
      clusterctl config rollback 12 --dry-run   preview the change
    """
    old = fetch_config(session, version)["text"]
    options["message"] = options["message"] or f"rollback to v{version}"
    return edit_config(session, lambda _: old, options)
