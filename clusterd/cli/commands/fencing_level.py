"""`clusterctl fencing level`: which devices fence a node, one level after the other."""

from collections.abc import Iterator
from typing import TypedDict, Unpack

import click

from clusterd.api.protocol import Exit
from clusterd.cli.listing import text_in_use
from clusterd.cli.options import (
    FORMATS,
    UsageFault,
    complete_nodes,
    complete_resources,
    session_options,
)
from clusterd.cli.rewriting import (
    WritingOptions,
    listing_nodes,
    rewrite,
    writing_options,
)
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.config.editing.assignments import Add, Drop, Edit
from clusterd.config.editing.document import YamlDocument
from clusterd.config.editing.objects import UnknownObjectError
from clusterd.config.emitter import Block, Items, quoted

_SECTION = "fencing-levels"
_LEVEL = click.IntRange(1, 9)


class LevelDocument(TypedDict):
    """The devices that fence a node together, if those of lower levels failed.

    `target`: a node, or `pattern=...` or `attribute=...` for several.
    """

    target: str
    level: int
    devices: list[str]


@click.group(cls=Noun)
def level() -> None:
    """Say which devices fence a node: all of a level, and the next one if that fails.

    A node without levels is fenced by any device that can.

    Examples:
      clusterctl fencing level add node1 ipmi1
      clusterctl fencing level add node1 pdu-a pdu-b
    """


def _levels(text: str) -> list[LevelDocument]:
    node = YamlDocument.of(text).find((_SECTION,))
    known = node.plain() if node is not None else None
    found: list[LevelDocument] = []
    for each in known if isinstance(known, list) else ():
        assert isinstance(each, dict), "what is in force was read before"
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
def list_levels(session: Session) -> int:
    """List the levels of all nodes.

    Examples:
      clusterctl fencing level list
    """
    found = _levels(text_in_use(session))
    found.sort(key=lambda each: (each["target"], each["level"]))
    if session.is_data:
        session.items(LevelDocument, found)
    elif found:
        rows = [(e["target"], str(e["level"]), ", ".join(e["devices"])) for e in found]
        session.tabulate(("NODE", "LEVEL", "DEVICES"), rows)
    else:
        session.say("no levels: each node is fenced by any device that can")
    return int(Exit.DONE)


@level.command()
@click.argument("node", shell_complete=complete_nodes)
@click.argument("devices", nargs=-1, required=True, shell_complete=complete_resources)
@click.option("--level", "number", type=_LEVEL, help="Which.  [default: the next]")
@writing_options
@session_options()
def add(
    session: Session,
    node: str,
    devices: tuple[str, ...],
    number: int | None,
    **options: Unpack[WritingOptions],
) -> int:
    """Fence NODE by all of DEVICES together, if the levels before have failed.

    Two power supplies need two devices on one level: both must be off at once.

    Examples:
      clusterctl fencing level add node1 ipmi1
      clusterctl fencing level add node1 pdu-a pdu-b --level 2
    """

    def edit(text: str) -> Iterator[Edit]:
        known = [each for each in _levels(text) if each["target"] == node]
        wanted = number or max((each["level"] for each in known), default=0) + 1
        taken = next((each for each in known if each["level"] == wanted), None)
        if taken is not None and taken["devices"] == list(devices):
            return
        if taken is not None:
            said = f"level {wanted} of {node} is {', '.join(taken['devices'])}"
            raise UsageFault(f"{said}; to change it, delete it first")
        yield from listing_nodes(session, text)
        fields = (
            ("node", quoted(node)),
            ("level", str(wanted)),
            ("devices", Items(tuple(quoted(each) for each in devices))),
        )
        yield Add((_SECTION,), Block(fields))

    return rewrite(session, edit, options)


@level.command()
@click.argument("node", shell_complete=complete_nodes)
@click.argument("number", metavar="LEVEL", type=_LEVEL, required=False)
@writing_options
@session_options()
def delete(
    session: Session,
    node: str,
    number: int | None,
    **options: Unpack[WritingOptions],
) -> int:
    """Delete a level of NODE, or all of them.

    Examples:
      clusterctl fencing level delete node1 2
    """

    def edit(text: str) -> Iterator[Edit]:
        gone = [
            place
            for place, each in enumerate(_levels(text))
            if each["target"] == node and number in (None, each["level"])
        ]
        if not gone:
            known = (f"{e['level']} of {e['target']}" for e in _levels(text))
            wanted = f"{number} of {node}" if number else f"of {node}"
            raise UnknownObjectError("fencing level", wanted, tuple(known))
        yield from (Drop((_SECTION, place)) for place in reversed(gone))

    return rewrite(session, edit, options)
