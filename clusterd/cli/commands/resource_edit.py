"""`clusterctl resource create`, `update` ...: they write the configuration."""

from collections.abc import Iterable, Iterator
from typing import Unpack

import click

from clusterd.cli.agent_options import pairs
from clusterd.cli.options import (
    UsageFault,
    complete_agents,
    complete_resources,
    session_options,
)
from clusterd.cli.rewriting import WritingOptions, rewrite, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.assignments import (
    Add,
    Edit,
    Put,
    field_edits,
    table,
    text_edits,
    text_table,
)
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.objects import (
    exists_unchanged,
    inner_names,
    path_of,
    remove_object,
    rename_object,
)
from clusterd.config.emitter import Block, Items, Tree, quoted
from clusterd.config.schema import SHAPES

_PARAMS = click.argument("params", nargs=-1, metavar="[NAME=VALUE]...")
_OPERATIONS = click.option(
    "--op", "operations", nargs=2, multiple=True, metavar="OPERATION FIELD=VALUE,...",
    help="An operation, such as: --op monitor interval=5s,timeout=20s",
)  # fmt: skip
_META = click.option(
    "--meta", "meta", multiple=True, metavar="FIELD=VALUE",
    help="How the cluster treats it, such as migration-threshold=5.",
)  # fmt: skip


class CreateOptions(WritingOptions):
    """The options of `create`."""

    operations: tuple[tuple[str, str], ...]
    meta: tuple[str, ...]
    group: str | None
    clone: bool
    promotable: bool


@click.command(cls=Verb)
@click.argument("name")
@click.argument("agent", shell_complete=complete_agents)
@_PARAMS
@_OPERATIONS
@_META
@click.option("--group", metavar="GROUP", help="Put it last into this group.")
@click.option("--clone", is_flag=True, help="Run a copy on every node.")
@click.option("--promotable", is_flag=True, help="Copies, some of them promoted.")
@writing_options
@session_options()
def create(
    session: Session,
    name: str,
    agent: str,
    params: tuple[str, ...],
    **options: Unpack[CreateOptions],
) -> int:
    """Create the resource NAME, handled by AGENT.

    Parameters of the agent follow as NAME=VALUE; NAME=@FILE reads a secret. Doing it
    again changes nothing.

    Examples:
      clusterctl resource create vip clusterd:VIP ip=203.0.113.10 prefix=24
      clusterctl resource create api clusterd:ApiService command=/usr/bin/api --clone
      clusterctl resource create db heartbeat:pgsql --op monitor interval=5s --dry-run
    """
    group, is_cloned = options["group"], options["clone"] or options["promotable"]
    if group is not None and is_cloned:
        raise UsageFault("--group and --clone exclude each other")
    thing = _thing(agent, pairs(params), options)

    def edit(text: str) -> Iterator[Edit]:
        path: Path = ("resources", name)
        if exists_unchanged(text, path, plain_of(thing)):
            return
        yield Put(path, thing)
        if group is not None:
            yield _joined(text, group, name)
        if is_cloned:
            yield _copies(name, is_promotable=options["promotable"])

    return rewrite(session, edit, options)


def _thing(agent: str, params: dict[str, str], options: CreateOptions) -> Block:
    parts: list[tuple[str, Tree]] = [("agent", quoted(agent))]
    if params:
        parts.append(("params", text_table(params)))
    if options["operations"]:
        parts.append(("operations", _operations(options["operations"])))
    if options["meta"]:
        parts.append(("meta", table(SHAPES["meta"], pairs(options["meta"]))))
    return Block(tuple(parts))


def _operations(given: Iterable[tuple[str, str]]) -> Block:
    by_name: dict[str, list[Tree]] = {}
    for name, fields in given:
        found = table(SHAPES["operation"], pairs(fields.split(",")), is_short=True)
        by_name.setdefault(name, []).append(found)
    return Block(
        tuple(
            (name, found[0] if len(found) == 1 else Items(tuple(found)))
            for name, found in by_name.items()
        )
    )


def _joined(text: str, group: str, name: str) -> Edit:
    if YamlDocument.of(text).find(("groups", group)) is None:
        return Put(("groups", group), Block((("members", Items((quoted(name),))),)))
    return Add(("groups", group, "members"), quoted(name))


def _copies(name: str, *, is_promotable: bool) -> Edit:
    fields: list[tuple[str, Tree]] = [("resource", quoted(name))]
    if is_promotable:
        fields.append(("promotable", "true"))
    return Put(("clones", f"{name}-clone"), Block(tuple(fields)))


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@_PARAMS
@_OPERATIONS
@_META
@click.option("--agent", help="Another agent.")
@writing_options
@session_options()
def update(
    session: Session,
    name: str,
    params: tuple[str, ...],
    operations: tuple[tuple[str, str], ...],
    meta: tuple[str, ...],
    agent: str | None,
    **options: Unpack[WritingOptions],
) -> int:
    """Change the resource NAME; an empty value removes a setting.

    Examples:
      clusterctl resource update vip nic=eth1
      clusterctl resource update vip nic= --meta priority=10
      clusterctl resource update db --op monitor timeout=60s --dry-run
    """
    if not (params or operations or meta or agent):
        raise UsageFault("say what to change, such as nic=eth1")

    def edit(text: str) -> Iterator[Edit]:
        path = path_of(text, name)
        if agent is not None:
            yield Put((*path, "agent"), quoted(agent))
        yield from text_edits((*path, "params"), pairs(params))
        for operation, fields in operations:
            place = operation_path(text, (*path, "operations", operation))
            yield from field_edits(SHAPES["operation"], place, pairs(fields.split(",")))
        yield from field_edits(SHAPES["meta"], (*path, "meta"), pairs(meta))

    return rewrite(session, edit, options)


def operation_path(text: str, path: Path) -> Path:
    """Return where an operation stands; of several nobody knows which is meant."""
    node = YamlDocument.of(text).find(path)
    if node is not None and isinstance(node.plain(), list):
        if len(node.entries) > 1:
            raise UsageFault(f"there are several {path[-1]}s: clusterctl config edit")
        return (*path, 0)
    return path


@click.command(cls=Verb)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
@writing_options
@session_options()
def delete(
    session: Session, names: tuple[str, ...], **options: Unpack[WritingOptions]
) -> int:
    """Delete resources with what is in them and the constraints about them.

    What runs is stopped first.

    Examples:
      clusterctl resource delete vip --dry-run   what goes with it
      clusterctl resource delete old-api
    """

    def edit(text: str) -> str:
        for name in names:
            inner = inner_names(text, name)
            for each in inner:
                text = remove_object(text, each)
            if not inner:
                text = remove_object(text, name)
        return text

    return rewrite(session, edit, options)


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@click.argument("new")
@writing_options
@session_options()
def rename(
    session: Session, name: str, new: str, **options: Unpack[WritingOptions]
) -> int:
    """Call the resource, group or clone NAME otherwise, also in its constraints.

    What runs under the old name is stopped, then it starts under the NEW one.

    Examples:
      clusterctl resource rename vip public-vip --dry-run
    """
    return rewrite(session, lambda text: rename_object(text, name, new), options)


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@click.argument("given", nargs=-1, required=True, metavar="NAME=VALUE...")
@writing_options
@session_options()
def utilization(
    session: Session,
    name: str,
    given: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Say how much of a node the resource NAME needs; nodes say what they have.

    It counts where the property `placement-strategy` says so.

    Examples:
      clusterctl resource utilization db cpu=4 memory=16
      clusterctl property set placement-strategy=balanced
    """

    def edit(text: str) -> Iterator[Edit]:
        path = (*path_of(text, name, "resources"), "utilization")
        yield from text_edits(path, pairs(given))

    return rewrite(session, edit, options)
