"""`clusterctl config apply`, `edit` and `rollback`."""

from pathlib import Path
from typing import Unpack

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.cli.applying import apply_text
from clusterd.cli.changing import manner_of
from clusterd.cli.config_files import FileOptions, file_options, text_of_file
from clusterd.cli.drafts import draft_of, folder, in_use, save
from clusterd.cli.errors import fault_text
from clusterd.cli.options import UsageFault, session_options
from clusterd.cli.rebasing import text_of
from clusterd.cli.rewriting import (
    WritingOptions,
    revise,
    rewrite,
    submit,
    writing_options,
)
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb

_FIRST = """\
# Every field is in docs/reference/configuration.md
cluster:
  name: cluster

resources:
  # vip:
  #   agent: clusterd:VIP
  #   params: {ip: 203.0.113.10, prefix: 24}
"""


class ApplyOptions(FileOptions, WritingOptions):
    """The options of `apply`."""


@click.command(cls=Verb)
@file_options
@writing_options
@session_options()
def apply(session: Session, **options: Unpack[ApplyOptions]) -> int:
    """Replace the configuration with FILE.

    FILE may `include` other files and define `variables`, so that one configuration can
    serve several environments.

    Examples:
      clusterctl config apply site.yaml --dry-run
      clusterctl config apply site.yaml --if-version 14 -m "CHG123"
      clusterctl config apply site.yaml --var vip=203.0.113.10
    """
    text, name = text_of_file(options)
    args: dict[str, Json] = {
        "text": text,
        "file": name,
        "if_version": options["if_version"],
        "message": options["message"],
    }
    return apply_text(session, args, manner_of(options), is_whole_file=True)


@click.command(cls=Verb)
@writing_options
@session_options()
def edit(session: Session, **options: Unpack[WritingOptions]) -> int:
    """Edit the configuration in your editor, review the plan and apply it.

    If the text has errors, you can edit it again. A text that is not applied is saved
    to a file.

    Examples:
      clusterctl config edit
      EDITOR=nano clusterctl config edit -m "second address"
    """
    if not session.is_terminal:
        raise UsageFault("an editor needs a terminal; use: clusterctl config apply")
    name = in_use()
    if name is not None:
        draft = draft_of(name)
        base, old = draft.base, draft.text
    else:
        current = text_of(session, options["if_version"])
        base, old = current["version"], current["text"]
    path = folder() / f"edit-v{base}.yaml"
    save(path, old or _FIRST)
    while (text := _edited(path, base)) not in (old, _FIRST):
        code = _tried(session, name, text, base, options)
        if code is not None and not options["dry_run"]:
            path.unlink()
            return code
        if code is not None or not click.confirm(
            "Edit it again?", default=True, err=True
        ):
            _tell_kept(session, path, base)
            return int(Exit.REFUSED if code is None else code)
    path.unlink()
    session.say("nothing was changed")
    return int(Exit.DONE)


def _tried(
    session: Session, draft: str | None, text: str, base: int, options: WritingOptions
) -> int | None:
    """Apply the text and return the exit code, or None if it needs more editing."""
    try:
        if draft is not None:
            code = revise(session, draft_of(draft), text, options)
        else:
            code = submit(session, text, base, options)
    except ApiError as error:
        session.say(fault_text(error.fault))
        return None
    except click.Abort:
        session.say("not applied")
        return None
    return None if code == Exit.USAGE else code


def _edited(path: Path, base: int) -> str:
    """Let the user edit the file and return its text."""
    try:
        click.edit(filename=str(path))
    except click.ClickException as error:
        message = f"{error.format_message()}; your text is in {path} (based on v{base})"
        raise UsageFault(message) from None
    return path.read_text(encoding="utf-8", errors="surrogateescape")


def _tell_kept(session: Session, path: Path, base: int) -> None:
    session.say(f"Nothing was changed. Your text is in {path}; to apply it:")
    session.say(f"  clusterctl config apply {path} --if-version {base}")


@click.command(cls=Verb)
@click.argument("version", type=int)
@writing_options
@session_options()
def rollback(session: Session, version: int, **options: Unpack[WritingOptions]) -> int:
    """Restore configuration VERSION, as a new version.

    Examples:
      clusterctl config log                     list the versions
      clusterctl config rollback 12 --dry-run   preview the change
    """
    old = text_of(session, version)["text"]
    options["message"] = options["message"] or f"rollback to v{version}"
    return rewrite(session, lambda _: old, options)
