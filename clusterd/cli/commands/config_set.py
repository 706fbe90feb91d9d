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
        raise UsageFault(f"invalid path `{text}`; example: resources/vip/params/ip")
    return tuple(parts)


@click.command("set", cls=Verb)
@click.argument("assignments", nargs=-1, required=True, metavar="PATH=VALUE...")
@writing_options
@session_options()
def set_value(
    session: Session, assignments: tuple[str, ...], **options: Unpack[WritingOptions]
) -> int:
    """Set any configuration value by its path; VALUE is one line of YAML.

    Examples:
      clusterctl config set defaults/stickiness=strongly
      clusterctl config set 'resources/db/operations/monitor=[{interval: 5s}]'
    """

    def edit(_: str) -> Iterator[Edit]:
        for each in assignments:
            key, equals, value = each.partition("=")
            if not equals:
                raise UsageFault(f"invalid argument `{each}`: expected PATH=VALUE")
            yield Put(_path(key), value_of(value))

    return rewrite(session, edit, options)


@click.command(cls=Verb)
@click.argument("paths", nargs=-1, required=True, metavar="PATH...")
@writing_options
@session_options()
def unset(
    session: Session, paths: tuple[str, ...], **options: Unpack[WritingOptions]
) -> int:
    """Remove any configuration value by its path.

    Examples:
      clusterctl config unset defaults/stickiness
    """

    def edit(text: str) -> Iterator[Edit]:
        for each in paths:
            path = _path(each)
            if YamlDocument.of(text).find(path) is None:
                raise UnknownObjectError("value", each, ())
            yield Drop(path)

    return rewrite(session, edit, options)


@click.command(cls=Verb)
@session_options("yaml", "json", "commands")
def export(session: Session) -> int:
    """Print the configuration as canonical YAML, as JSON or as commands.

    To print it as it was written, use `config show`.

    Examples:
      clusterctl config export -o json
      clusterctl config export -o commands > recreate.sh
    """
    text = text_in_use(session)
    with in_words():
        if session.output == "commands":
            output = "\n".join(commands(text))
        else:
            canonical = canonical_text(text)
            output = canonical.rstrip("\n")
            if session.output == "json":
                sheet = YamlDocument.of(canonical)
                # No apiVersion or kind, so that `config apply` accepts it.
                output = json.dumps(data_of(sheet, sheet.root), indent=2)
    session.write(output)
    return int(Exit.DONE)
