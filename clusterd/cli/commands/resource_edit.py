"""`clusterctl resource create`, `update`, `delete` and other configuration edits."""

from collections.abc import Iterable, Iterator
from typing import Unpack

import click

from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Command
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import edit_config
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import complete_agents, complete_resources
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import (
    Add,
    Drop,
    Edit,
    Put,
    field_edits,
    table,
    text_edits,
)
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.objects import (
    exists_unchanged,
    inner_names,
    meta_path_of,
    path_of,
    remove_object,
    rename_object,
)
from clusterd.config.emitter import Block, Items, Tree, quoted
from clusterd.config.rules import texts_tree
from clusterd.config.schema import SHAPES

_PARAMS = click.argument("params", nargs=-1, metavar="[NAME=VALUE]...")
_OPERATIONS = click.option(
    "--op", "operations", nargs=2, multiple=True, metavar="OPERATION FIELD=VALUE,...",
    help="Operation settings, such as: --op monitor interval=5s,timeout=20s",
)  # fmt: skip
_META = click.option(
    "--meta", "meta", multiple=True, metavar="FIELD=VALUE",
    help="Meta attribute, such as migration-threshold=5.",
)  # fmt: skip
_TRACE_PARAMETER = ("params", "trace_ra")
_TRACE_DIRECTORY = "/var/lib/heartbeat/trace_ra"
"""Where the ClusterLabs agents write their traces."""


class CreateOptions(ConfigEditOptions):
    """The options of `create`."""

    operations: tuple[tuple[str, str], ...]
    meta: tuple[str, ...]
    group: str | None
    clone: bool
    promotable: bool


@click.command(cls=Command)
@click.argument("name")
@click.argument("agent", shell_complete=complete_agents)
@_PARAMS
@_OPERATIONS
@_META
@click.option("--group", metavar="GROUP", help="Append the resource to this group.")
@click.option(
    "--clone", is_flag=True, help="Clone the resource, one instance per node."
)
@click.option("--promotable", is_flag=True, help="Create a promotable clone.")
@config_command
def create(
    session: Session,
    name: str,
    agent: str,
    params: tuple[str, ...],
    **options: Unpack[CreateOptions],
) -> int:
    """Create resource NAME, managed by AGENT.

    Agent parameters follow as NAME=VALUE; NAME=@FILE reads a value, such as a secret,
    from a file. Running the same command again has no effect.

    Examples:
      clusterctl resource create vip clusterd:VIP ip=203.0.113.10 prefix=24
      clusterctl resource create api clusterd:ApiService command=/usr/bin/api --clone
      clusterctl resource create db heartbeat:pgsql --op monitor interval=5s --dry-run
    """
    group, is_cloned = options["group"], options["clone"] or options["promotable"]
    if group is not None and is_cloned:
        raise CommandLineError("--group and --clone are mutually exclusive")
    definition = _resource_definition(agent, parse_assignments(params), options)

    def edit(text: str) -> Iterator[Edit]:
        path: Path = ("resources", name)
        if exists_unchanged(text, path, plain_of(definition)):
            return
        yield Put(path, definition)
        if group is not None:
            yield _group_edit(text, group, name)
        if is_cloned:
            yield _clone_edit(name, is_promotable=options["promotable"])

    return edit_config(session, edit, options)


def _resource_definition(
    agent: str, params: dict[str, str], options: CreateOptions
) -> Block:
    parts: list[tuple[str, Tree]] = [("agent", quoted(agent))]
    if params:
        parts.append(("params", texts_tree(params)))
    if options["operations"]:
        parts.append(("operations", _operations(options["operations"])))
    if options["meta"]:
        parts.append(
            ("meta", table(SHAPES["meta"], parse_assignments(options["meta"])))
        )
    return Block(tuple(parts))


def _operations(assignments: Iterable[tuple[str, str]]) -> Block:
    by_name: dict[str, list[Tree]] = {}
    for name, fields in assignments:
        found = table(
            SHAPES["operation"], parse_assignments(fields.split(",")), is_short=True
        )
        by_name.setdefault(name, []).append(found)
    return Block(
        tuple(
            (name, found[0] if len(found) == 1 else Items(tuple(found)))
            for name, found in by_name.items()
        )
    )


def _group_edit(text: str, group: str, name: str) -> Edit:
    if YamlDocument.of(text).find(("groups", group)) is None:
        return Put(("groups", group), Block((("members", Items((quoted(name),))),)))
    return Add(("groups", group, "members"), quoted(name))


def _clone_edit(name: str, *, is_promotable: bool) -> Edit:
    fields: list[tuple[str, Tree]] = [("resource", quoted(name))]
    if is_promotable:
        fields.append(("promotable", "true"))
    return Put(("clones", f"{name}-clone"), Block(tuple(fields)))


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@_PARAMS
@_OPERATIONS
@_META
@click.option("--agent", help="Switch the resource to this agent.")
@config_command
def update(
    session: Session,
    name: str,
    params: tuple[str, ...],
    operations: tuple[tuple[str, str], ...],
    meta: tuple[str, ...],
    agent: str | None,
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Change resource NAME; an empty value removes a setting.

    Examples:
      clusterctl resource update vip nic=eth1
      clusterctl resource update vip nic= --meta priority=10
      clusterctl resource update db --op monitor timeout=60s --dry-run
    """
    if not (params or operations or meta or agent):
        raise CommandLineError("specify a setting to change, such as nic=eth1")

    def edit(text: str) -> Iterator[Edit]:
        if params or operations or agent:
            yield from definition_edits(text, path_of(text, name))
        meta_path = meta_path_of(text, name)
        yield from field_edits(SHAPES["meta"], meta_path, parse_assignments(meta))

    def definition_edits(text: str, path: Path) -> Iterator[Edit]:
        if agent is not None:
            yield Put((*path, "agent"), quoted(agent))
        yield from text_edits((*path, "params"), parse_assignments(params))
        for operation, fields in operations:
            place = _operation_path(text, (*path, "operations", operation))
            yield from field_edits(
                SHAPES["operation"], place, parse_assignments(fields.split(","))
            )

    return edit_config(session, edit, options)


def _operation_path(text: str, path: Path) -> Path:
    """Return an operation's path; raises CommandLineError if it is ambiguous."""
    node = YamlDocument.of(text).find(path)
    if node is not None and isinstance(node.plain(), list):
        if len(node.entries) > 1:
            raise CommandLineError(
                f"the resource has several {path[-1]} operations, so --op is"
                " ambiguous; use: clusterctl config edit"
            )
        return (*path, 0)
    return path


@click.command(cls=Command)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
@config_command
def delete(
    session: Session, names: tuple[str, ...], **options: Unpack[ConfigEditOptions]
) -> int:
    """Delete resources and the constraints that refer to them.

    Deleting a group or clone also deletes the resources in it. Running resources are
    stopped first.

    Examples:
      clusterctl resource delete vip --dry-run   preview the deletion
      clusterctl resource delete old-api
    """

    def edit(text: str) -> str:
        for name in names:
            path_of(text, name)
            inner = inner_names(text, name)
            for each in inner:
                text = remove_object(text, each)
            if not inner:
                text = remove_object(text, name)
        return text

    return edit_config(session, edit, options)


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@click.argument("new")
@config_command
def rename(
    session: Session, name: str, new: str, **options: Unpack[ConfigEditOptions]
) -> int:
    """Rename a resource, group or clone and update its constraints.

    A running primitive is stopped under the old NAME and started under the NEW one.

    Examples:
      clusterctl resource rename vip public-vip --dry-run
    """
    return edit_config(session, lambda text: rename_object(text, name, new), options)


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@click.argument("assignments", nargs=-1, required=True, metavar="NAME=VALUE...")
@config_command
def utilization(
    session: Session,
    name: str,
    assignments: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Set how much node capacity resource NAME needs.

    It affects placement according to the property `placement-strategy`. Set node
    capacities with `node utilization`.

    Examples:
      clusterctl resource utilization db cpu=4 memory=16
      clusterctl property set placement-strategy=balanced
    """

    def edit(text: str) -> Iterator[Edit]:
        path = (*path_of(text, name, "resources"), "utilization")
        yield from text_edits(path, parse_assignments(assignments))

    return edit_config(session, edit, options)


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@click.argument("state", type=click.Choice(["on", "off"]))
@click.argument("operations", nargs=-1, metavar="[OPERATION]...")
@config_command
def trace(
    session: Session,
    name: str,
    state: str,
    operations: tuple[str, ...],
    **options: Unpack[ConfigEditOptions],
) -> int:
    """Turn agent tracing on or off for OPERATIONS of NAME (default: monitor).

    The ClusterLabs agents support this and write the trace on the node where they run.
    Tracing `start` restarts the resource. To trace any agent by hand, use `clusterctl
    agent trace`.

    Examples:
      clusterctl resource trace db on
      clusterctl resource trace db on start stop --dry-run
      clusterctl resource trace db off
    """

    def edit(text: str) -> Iterator[Edit]:
        path = (*path_of(text, name, "resources"), "operations")
        if state == "on":
            for each in operations or ("monitor",):
                yield Put(
                    (*_operation_path(text, (*path, each)), *_TRACE_PARAMETER), "1"
                )
        else:
            yield from map(Drop, _trace_parameter_paths(text, path, operations))

    code = edit_config(session, edit, options)
    if state == "on" and not options["dry_run"]:
        session.inform(
            f"Traces are written to {_TRACE_DIRECTORY} on the node that runs the"
            " resource."
        )
    return code


def _trace_parameter_paths(
    text: str, path: Path, operations: tuple[str, ...]
) -> Iterator[Path]:
    """Yield the paths of `trace_ra` parameters; in a list, the last one first."""
    document = YamlDocument.of(text)
    node = document.find(path)
    for entry in node.entries if node is not None else ():
        if operations and entry.key not in operations:
            continue
        several = range(len(entry.value.entries))
        places = [(*path, entry.key), *((*path, entry.key, n) for n in several)]
        for place in reversed(places):
            if document.find((*place, *_TRACE_PARAMETER)) is not None:
                yield (*place, *_TRACE_PARAMETER)
