"""`clusterctl resource` and its `list`, `show`, `failcount` and `cleanup`."""

from collections.abc import Sequence
from functools import partial
from typing import Unpack, cast

import click

from clusterd.analysis.status_text import leaf_resources
from clusterd.api.client import ApiError
from clusterd.api.protocol import Json
from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.commands.status import filter_status
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import BLANK_LINE
from clusterd.cli.options import (
    FORMATS,
    change_command,
    complete_resources,
    node_option,
    session_options,
)
from clusterd.cli.render.inventory import render_instances, render_resources
from clusterd.cli.session import Session
from clusterd.state.documents import (
    FailureDocument,
    InstanceDocument,
    ResourceDocument,
    StatusDocument,
    UsageDocument,
)

_REPORT_TIMEOUT = 6.0
"""Seconds; enough for the daemon to give the agents their full time."""


@click.group(cls=Group)
def resource() -> None:
    """Create, change, start, stop and move resources.

    Examples:
      clusterctl resource list
      clusterctl resource create vip clusterd:VIP ip=203.0.113.10
      clusterctl resource stop vip --dry-run
    """


resource.add_lazy_commands("explain", "explain")
resource.add_lazy_commands("move", "move", "ban", "unban", "pin", "unpin")
resource.add_lazy_commands("restart", "restart", "reload")
resource.add_lazy_commands("resource_edit", "create", "update", "rename", "delete")
resource.add_lazy_commands("resource_edit", "utilization", "trace")
resource.add_lazy_commands("resource_role", "start", "stop", "promote", "demote")
resource.add_lazy_commands("resource_role", "manage", "unmanage")
resource.add_lazy_commands("resource_check", "check", "debug")
resource.add_lazy_commands("constraint", "relations")


@resource.command("list")
@session_options(*FORMATS)
def list_resources(session: Session) -> None:
    """List the resources.

    Examples:
      clusterctl resource list -o wide     with members, agents, release classes
    """
    _show(session, session.status())


@resource.command()
@click.argument("name", shell_complete=complete_resources)
@session_options("wide", "table", "json", "yaml", "tsv", "name")
def show(session: Session, name: str) -> None:
    """Show the state of a resource, and a row for each of its instances.

    A row has the columns that the agent reports, such as a database's replication lag,
    and the instance's memory and total CPU time. `-o wide` always adds its processes.

    Examples:
      clusterctl resource show haproxy
    """
    selected = filter_status(session.status(), [name])
    resources = selected["resources"]
    if not resources:
        raise CommandLineError(
            f"{name} is not a resource; try: clusterctl node show {name}"
        )
    usage = _fetch_usage(session, resources)
    instances = _fetch_instances(session, resources)
    if session.is_data_output:
        found: list[ResourceDocument] = [
            {**each, "usage": usage, "instances": instances} for each in resources
        ]
        session.print_list(ResourceDocument, found)
        return
    _show(session, selected)
    if usage or instances:
        # `session.output` is also "wide" by default.
        is_wide = click.get_current_context().params["output"] == "wide"
        lines = render_instances(instances, usage, session.width, is_wide=is_wide)
        session.print_lines((BLANK_LINE, *lines))


def _primitive_names(resources: Sequence[ResourceDocument]) -> set[str]:
    """Return the primitives in these resources; clone instances by their base name."""
    return {each["name"].partition(":")[0] for each in leaf_resources(resources)}


def _fetch_instances(
    session: Session, resources: Sequence[ResourceDocument]
) -> list[InstanceDocument]:
    """Fetch the instances with their agents' reports; none from an older daemon."""
    args: dict[str, Json] = {"resources": [*sorted(_primitive_names(resources))]}
    try:
        found = session.query("instances", args, _REPORT_TIMEOUT)
    except ApiError as error:
        if error.fault.code != "E-VERB":
            raise
        return []
    return cast("dict[str, list[InstanceDocument]]", found)["instances"]


def _fetch_usage(
    session: Session, resources: Sequence[ResourceDocument]
) -> list[UsageDocument]:
    """Fetch the usage of these resources."""
    names = _primitive_names(resources)
    nodes = sorted(
        {node for each in leaf_resources(resources) for node in each["nodes"]}
    )
    usage = session.query_list("usage", "usage", {"nodes": [*nodes]})
    return [u for u in usage if u["instance"].partition(":")[0] in names]


def _show(session: Session, document: StatusDocument) -> None:
    is_wide = session.output == "wide"
    render = partial(render_resources, document, session.width, is_wide=is_wide)
    empty = "there are no resources yet; run: clusterctl config apply FILE"
    session.print_items(ResourceDocument, document["resources"], render, empty)


@resource.command()
@click.argument("name", required=False, shell_complete=complete_resources)
@node_option("Show only the given node's fail counts.")
@session_options(*FORMATS)
def failcount(session: Session, name: str | None, node: str | None) -> None:
    """Show the current fail counts.

    To reset them, use `clusterctl cleanup`.

    Examples:
      clusterctl resource failcount
      clusterctl resource failcount db --node node1
    """
    status = session.status()
    # This rejects unknown names.
    filter_status(status, [each for each in (name, node) if each])
    found = [
        each
        for each in status["failures"]
        if name in (None, each["resource"].partition(":")[0])
        and node in (None, each["node"])
    ]
    rows = (
        (e["resource"], e["node"], str(e["count"]), e["operation"], e["reason"])
        for e in found
    )
    header = ("RESOURCE", "NODE", "FAILURES", "OPERATION", "REASON")
    session.print_rows(FailureDocument, found, header, rows, "no failures recorded")


@resource.command()
@click.argument("resource", required=False, shell_complete=complete_resources)
@node_option("Clear failures only on the given node.")
@click.option(
    "--override",
    type=click.Choice(["failed-stop"]),
    multiple=True,
    help="Do not repeat the failed stop of RESOURCE on --node, because you have stopped"
    " it by hand. If a part of it is left, it can run on two nodes.",
)
@change_command
def cleanup(
    session: Session,
    resource: str | None,
    node: str | None,
    override: tuple[str, ...],
    **options: Unpack[ChangeOptions],
) -> int:
    """Clear the failures of RESOURCE, or of all resources, and probe again.

    The cluster then retries what had failed. RESOURCE may also be a removed resource
    whose stop has failed.

    Examples:
      clusterctl cleanup                   all resources on all nodes
      clusterctl cleanup haproxy --node node2
    """
    args: dict[str, Json] = {"resource": resource, "node": node}
    if override:
        args["override"] = list(override)
    return run_change(session, "cleanup", args, options)
