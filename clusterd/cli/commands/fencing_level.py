"""`clusterctl fencing level`: edit the fencing topology."""

from collections.abc import Iterator
from typing import TypedDict, Unpack

import click

from clusterd.cli.click_types import Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import declare_nodes, edit_config
from clusterd.cli.config_listing import working_text
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import (
    FORMATS,
    complete_nodes,
    complete_resources,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Add, Drop, Edit
from clusterd.config.editing.document import YamlDocument
from clusterd.config.editing.objects import UnknownObjectError
from clusterd.config.emitter import Block, Items, quoted

_SECTION = "fencing-levels"
_LEVEL = click.IntRange(1, 9)


class LevelDocument(TypedDict):
    """A fencing level: devices that are used together if all lower levels fail.

    `target`: a node name, or `pattern=...` or `attribute=...` for several nodes.
    """

    target: str
    level: int
    devices: list[str]


@click.group(cls=Group)
def level() -> None:
    """Manage fencing levels (the fencing topology).

    All devices of a level must succeed; otherwise the next level is tried. A node
    without levels is fenced by any device that can fence it.

    Examples:
      clusterctl fencing level add node1 ipmi1
      clusterctl fencing level add node1 pdu-a pdu-b
    """


def _levels(text: str) -> list[LevelDocument]:
    node = YamlDocument.of(text).find((_SECTION,))
    known = node.plain() if node is not None else None
    found: list[LevelDocument] = []
    for each in known if isinstance(known, list) else ():
        assert isinstance(each, dict), "the configuration has been validated"
        devices = each.get("devices")
        key = next(key for key in ("node", "pattern", "attribute") if key in each)
        value = f"{each[key]}={each['value']}" if "value" in each else f"{each[key]}"
        found.append(
            LevelDocument(
                target=value if key == "node" else f"{key}={value}",
                level=int(str(each["level"])),
                devices=[str(e) for e in devices] if isinstance(devices, list) else [],
            )
        )
    return found


@level.command("list")
@session_options(*FORMATS)
def list_levels(session: Session) -> None:
    """List the fencing levels of all nodes.

    Examples:
      clusterctl fencing level list
    """
    found = _levels(working_text(session))
    found.sort(key=lambda each: (each["target"], each["level"]))
    rows = ((e["target"], str(e["level"]), ", ".join(e["devices"])) for e in found)
    empty = "no fencing levels: each node is fenced by any device that can fence it"
    session.print_rows(LevelDocument, found, ("NODE", "LEVEL", "DEVICES"), rows, empty)


@level.command()
@click.argument("node", shell_complete=complete_nodes)
@click.argument("devices", nargs=-1, required=True, shell_complete=complete_resources)
@click.option(
    "--level", "number", type=_LEVEL, help="Level number.  [default: the next one]"
)
@config_command
def add(
    session: Session,
    node: str,
    devices: tuple[str, ...],
    number: int | None,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Add a level that fences NODE with all DEVICES if the lower levels fail.

    For redundant power supplies, put both devices on one level so that both are off at
    the same time.

    Examples:
      clusterctl fencing level add node1 ipmi1
      clusterctl fencing level add node1 pdu-a pdu-b --level 2
    """

    def edit(text: str) -> Iterator[Edit]:
        known = [each for each in _levels(text) if each["target"] == node]
        index = number or max((each["level"] for each in known), default=0) + 1
        existing = next((each for each in known if each["level"] == index), None)
        if existing is not None and existing["devices"] == list(devices):
            return
        if existing is not None:
            message = (
                f"fencing level {index} of {node} already exists, with"
                f" {', '.join(existing['devices'])}"
            )
            raise CommandLineError(f"{message}; to change the level, delete it first")
        yield from declare_nodes(session, text)
        fields = (
            ("node", quoted(node)),
            ("level", str(index)),
            ("devices", Items(tuple(quoted(each) for each in devices))),
        )
        yield Add((_SECTION,), Block(fields))

    return edit_config(session, edit, options)


@level.command()
@click.argument("node", shell_complete=complete_nodes)
@click.argument("number", metavar="[LEVEL]", type=_LEVEL, required=False)
@config_command
def delete(
    session: Session,
    node: str,
    number: int | None,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Delete one fencing level of NODE, or all of them.

    Examples:
      clusterctl fencing level delete node1 2
    """

    def edit(text: str) -> Iterator[Edit]:
        matches = [
            index
            for index, each in enumerate(_levels(text))
            if each["target"] == node and number in (None, each["level"])
        ]
        if not matches:
            known = (f"{e['level']} of {e['target']}" for e in _levels(text))
            label = f"{number} of {node}" if number else f"of {node}"
            raise UnknownObjectError("fencing level", label, tuple(known))
        yield from (Drop((_SECTION, index)) for index in reversed(matches))

    return edit_config(session, edit, options)
