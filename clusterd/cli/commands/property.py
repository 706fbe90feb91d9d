"""`clusterctl property`: show and set cluster-wide options."""

from collections.abc import Mapping
from typing import TypedDict, Unpack

import click
from click.shell_completion import CompletionItem

from clusterd.api.close_match import closest_match
from clusterd.api.protocol import Exit
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import edit_config
from clusterd.cli.config_listing import working_text
from clusterd.cli.errors import api_error
from clusterd.cli.options import FORMATS, completer, session_options
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Drop, field_edits, field_of
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.field import Field
from clusterd.config.schema_properties import PROPERTIES


class PropertyDocument(TypedDict):
    """A cluster property. `unset`: the default that applies while `value` is null."""

    name: str
    value: str | None
    unset: str


_PATH: Path = ("cluster", "properties")


@click.group(cls=Group, name="property")
def property_() -> None:
    """Show and set cluster properties.

    Examples:
      clusterctl property list --all
      clusterctl property set no-quorum-policy=freeze
    """


def _complete(
    _: click.Context, __: click.Parameter, prefix: str
) -> list[CompletionItem]:
    return [
        CompletionItem(each.key, help=each.description)
        for each in PROPERTIES.fields
        if each.key.startswith(prefix)
    ]


_complete_pairs = completer(lambda _: (f"{each.key}=" for each in PROPERTIES.fields))


def _values(session: Session) -> dict[str, str]:
    node = YamlDocument.of(working_text(session)).find(_PATH)
    entries = node.entries if node is not None else ()
    return {each.key: each.value.text for each in entries}


def _document(field: Field, values: Mapping[str, str]) -> PropertyDocument:
    return {
        "name": field.key,
        "value": values.get(field.key),
        "unset": _default_value(field),
    }


def _default_value(field: Field) -> str:
    return field.default if field.default is not None else field.unset


@property_.command("list")
@click.option(
    "--all", "everything", is_flag=True, help="Include properties that are not set."
)
@session_options(*FORMATS)
def list_properties(session: Session, *, everything: bool) -> None:
    """List the properties that are set, or all with --all.

    Examples:
      clusterctl property list
      clusterctl property list --all
    """
    values = _values(session)
    fields = [e for e in PROPERTIES.fields if everything or e.key in values]
    rows = [
        (e.key, values.get(e.key, ""), _default_value(e), e.description) for e in fields
    ]
    documents = [_document(each, values) for each in fields]
    header = ("PROPERTY", "VALUE", "DEFAULT", "DESCRIPTION")
    empty = "no properties are set; to list all: clusterctl property list --all"
    session.print_rows(PropertyDocument, documents, header, rows, empty)


@property_.command()
@click.argument("name", shell_complete=_complete)
@session_options("text", "json", "yaml")
def show(session: Session, name: str) -> None:
    """Print the value of property NAME.

    Examples:
      clusterctl property show no-quorum-policy
    """
    field = field_of(PROPERTIES, name)
    if field is None:
        near = closest_match(name, PROPERTIES.allowed)
        tail = f" Did you mean {near}?" if near else ""
        text, hint = f'no property "{name}".{tail}', "clusterctl property list --all"
        raise api_error("E-UNKNOWN", text, hint, Exit.NOT_FOUND)
    values = _values(session)
    value = values.get(name, _default_value(field))
    session.print_result(PropertyDocument, _document(field, values), value)


@property_.command("set")
@click.argument(
    "assignments", nargs=-1, required=True, metavar="NAME=VALUE...",
    shell_complete=_complete_pairs,
)  # fmt: skip
@config_command
def set_properties(
    session: Session, assignments: tuple[str, ...], **options: Unpack[ConfigEditOptions]
) -> int:
    """Set cluster properties.

    Examples:
      clusterctl property set no-quorum-policy=freeze --dry-run
    """
    edits = list(field_edits(PROPERTIES, _PATH, parse_assignments(assignments)))
    return edit_config(session, lambda _: edits, options)


@property_.command()
@click.argument("names", nargs=-1, required=True, shell_complete=_complete)
@config_command
def unset(
    session: Session, names: tuple[str, ...], **options: Unpack[ConfigEditOptions]
) -> int:
    """Reset properties to their defaults.

    Examples:
      clusterctl property unset no-quorum-policy
    """
    edits = [Drop((*_PATH, each)) for each in names]
    return edit_config(session, lambda _: edits, options)
