"""`clusterctl config set`, `unset`, `export`: edit keys or print the whole config."""

import json
from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.cli.click_types import Command
from clusterd.cli.config_changes import (
    ConfigEditOptions,
    config_command,
    edit_config,
    translate_edit_errors,
)
from clusterd.cli.config_export import canonical_text, export_commands
from clusterd.cli.config_listing import node_to_json, working_text
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import session_options
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Drop, Edit, Put, value_of
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.objects import UnknownObjectError


def _path(text: str) -> Path:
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
