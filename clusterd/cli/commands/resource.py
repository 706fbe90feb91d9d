"""`clusterctl resource list` and `show`, and the `resource` command group."""

from collections.abc import Sequence

import click

from clusterd.analysis.status_text import leaf_resources
from clusterd.cli.click_types import Group
from clusterd.cli.commands.status import filter_status
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import BLANK_LINE
from clusterd.cli.options import FORMATS, complete_resources, session_options
from clusterd.cli.render.inventory import render_resources, render_usage
from clusterd.cli.session import Session
from clusterd.state.documents import ResourceDocument, StatusDocument, UsageDocument


@click.group(cls=Group)
def resource() -> None:
    """Create, change, start, stop and move resources.

    Examples:
      clusterctl resource list
      clusterctl resource create vip clusterd:VIP ip=203.0.113.10
      clusterctl resource stop vip --dry-run
    """


resource.add_lazy_commands("move", "move")
resource.add_lazy_commands("cleanup", "cleanup")
resource.add_lazy_commands("explain", "explain")
resource.add_lazy_commands("ban", "ban", "unban", "pin", "unpin")
resource.add_lazy_commands("restart", "restart", "reload")
resource.add_lazy_commands("resource_edit", "create", "update", "rename", "delete")
resource.add_lazy_commands("resource_edit", "utilization", "trace")
resource.add_lazy_commands("resource_role", "start", "stop", "promote", "demote")
resource.add_lazy_commands("resource_role", "manage", "unmanage")
resource.add_lazy_commands("resource_check", "check", "debug")
resource.add_lazy_commands("resource_relations", "relations")
resource.add_lazy_commands("resource_failcount", "failcount")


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
    """Show the state of a resource and its CPU and memory usage.

    For a group or clone, each resource or instance in it is listed. CPU is the total
    CPU time since the processes started.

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
    if session.is_data_output:
        found: list[ResourceDocument] = [{**e, "usage": usage} for e in resources]
        session.print_list(ResourceDocument, found)
        return
    _show(session, selected)
    if usage:
        session.print_lines((BLANK_LINE, *render_usage(usage, session.width)))


def _fetch_usage(
    session: Session, resources: Sequence[ResourceDocument]
) -> list[UsageDocument]:
    """Fetch the usage of these resources; clone instances match by base name."""
    names = {each["name"].partition(":")[0] for each in leaf_resources(resources)}
    nodes = sorted(
        {node for each in leaf_resources(resources) for node in each["nodes"]}
    )
    usage = session.query_list("usage", "usage", {"nodes": [*nodes]})
    return [u for u in usage if u["instance"].partition(":")[0] in names]


def _show(session: Session, document: StatusDocument) -> None:
    if session.is_data_output:
        session.print_list(ResourceDocument, document["resources"])
    elif document["resources"]:
        is_wide = session.output == "wide"
        session.print_lines(render_resources(document, session.width, is_wide=is_wide))
    else:
        session.inform("there are no resources yet; run: clusterctl config apply FILE")
