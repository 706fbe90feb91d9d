"""`clusterctl config set`, `unset` and `export`."""

import json
from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.api.protocol import Exit
from clusterd.cli.listing import data_of, text_in_use
from clusterd.cli.options import UsageFault, session_options
from clusterd.cli.recreating import canonical_text, commands
from clusterd.cli.rewriting import WritingOptions, in_words, rewrite, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.assignments import Drop, Edit, Put, value_of
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.objects import UnknownObjectError


def _path(text: str) -> Path:
    parts = text.split("/")
    if not all(parts):
        raise UsageFault(f"`{text}` is no place; write resources/vip/params/ip")
    return tuple(parts)


@click.command("set", cls=Verb)
@click.argument("given", nargs=-1, required=True, metavar="PLACE=VALUE...")
@writing_options
@session_options()
def set_value(
    session: Session, given: tuple[str, ...], **options: Unpack[WritingOptions]
) -> int:
    """Set any value of the configuration by its place; VALUE is YAML on one line.

    Examples:
      clusterctl config set defaults/stickiness=strongly
      clusterctl config set 'resources/db/operations/monitor=[{interval: 5s}]'
    """

    def edit(_: str) -> Iterator[Edit]:
        for each in given:
            place, equals, value = each.partition("=")
            if not equals:
                raise UsageFault(f"`{each}` is not PLACE=VALUE")
            yield Put(_path(place), value_of(value))

    return rewrite(session, edit, options)


@click.command(cls=Verb)
@click.argument("places", nargs=-1, required=True, metavar="PLACE...")
@writing_options
@session_options()
def unset(
    session: Session, places: tuple[str, ...], **options: Unpack[WritingOptions]
) -> int:
    """Remove any value of the configuration by its place.

    Examples:
      clusterctl config unset defaults/stickiness
    """

    def edit(text: str) -> Iterator[Edit]:
        for each in places:
            path = _path(each)
            if YamlDocument.of(text).find(path) is None:
                raise UnknownObjectError("value", each, ())
            yield Drop(path)

    return rewrite(session, edit, options)


@click.command(cls=Verb)
@session_options("yaml", "json", "commands")
def export(session: Session) -> int:
    """Print the configuration for programs: YAML in one form, JSON, or commands.

    `config show` prints it as its author wrote it.

    Examples:
      clusterctl config export -o json
      clusterctl config export -o commands > recreate.sh
    """
    text = text_in_use(session)
    with in_words():
        if session.output == "commands":
            told = "\n".join(commands(text))
        else:
            canonical = canonical_text(text)
            told = canonical.rstrip("\n")
            if session.output == "json":
                sheet = YamlDocument.of(canonical)
                # No answer but a configuration: `config apply` takes it back.
                told = json.dumps(data_of(sheet, sheet.root), indent=2)
    session.write(told)
    return int(Exit.DONE)
