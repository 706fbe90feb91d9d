"""`clusterctl resource list` and `show`, and the `resource` command group."""

from collections.abc import Sequence
from typing import cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.commands.status import narrowed
from clusterd.cli.options import (
    FORMATS,
    UsageFault,
    complete_resources,
    session_options,
)
from clusterd.cli.picture import EMPTY
from clusterd.cli.render.inventory import leaves, resources_picture, usage_picture
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.state.documents import ResourceDocument, StatusDocument, UsageDocument


@click.group(cls=Noun)
def resource() -> None:
    """Create, change, start, stop and move resources.

    Examples:
      clusterctl resource list
      clusterctl resource create vip clusterd:VIP ip=203.0.113.10
      clusterctl resource stop vip --dry-run
    """


_HERE = "clusterd.cli.commands"
resource.borrow(f"{_HERE}.move", "move")
resource.borrow(f"{_HERE}.cleanup", "cleanup")
resource.borrow(f"{_HERE}.explain", "explain")
resource.borrow(f"{_HERE}.ban", "ban", "unban", "pin", "unpin")
resource.borrow(f"{_HERE}.restart", "restart", "reload")
resource.borrow(f"{_HERE}.resource_edit", "create", "update", "rename", "delete")
resource.borrow(f"{_HERE}.resource_edit", "utilization", "trace")
resource.borrow(f"{_HERE}.resource_role", "start", "stop", "promote", "demote")
resource.borrow(f"{_HERE}.resource_role", "manage", "unmanage")
resource.borrow(f"{_HERE}.resource_check", "check", "debug")
resource.borrow(f"{_HERE}.resource_relations", "relations")
resource.borrow(f"{_HERE}.resource_failcount", "failcount")


@resource.command("list")
@session_options(*FORMATS)
def list_resources(session: Session) -> int:
    """List the resources.

    Examples:
      clusterctl resource list -o wide     with members, agents, release classes
    """
    _show(session, cast("StatusDocument", session.ask("status")))
    return int(Exit.DONE)


@resource.command()
@click.argument("name", shell_complete=complete_resources)
@session_options("wide", "table", "json", "yaml", "tsv", "name")
def show(session: Session, name: str) -> int:
    """Show a resource, its members and the usage of its processes.

    CPU is the total CPU time since the processes started.

    Examples:
      clusterctl resource show haproxy
    """
    selected = narrowed(cast("StatusDocument", session.ask("status")), [name])
    resources = selected["resources"]
    if not resources:
        raise UsageFault(f"{name} is not a resource; try: clusterctl node show {name}")
    usage = _usage(session, resources)
    if session.is_data:
        found: list[ResourceDocument] = [{**e, "usage": usage} for e in resources]
        session.items(ResourceDocument, found)
        return int(Exit.DONE)
    _show(session, selected)
    if usage:
        session.draw((EMPTY, *usage_picture(usage, session.width)))
    return int(Exit.DONE)


def _usage(
    session: Session, resources: Sequence[ResourceDocument]
) -> list[UsageDocument]:
    """Fetch the usage of these resources; clone instances match by base name."""
    names = {each["name"].partition(":")[0] for each in leaves(resources)}
    response = cast("dict[str, list[UsageDocument]]", session.ask("usage"))
    return [u for u in response["usage"] if u["instance"].partition(":")[0] in names]


def _show(session: Session, document: StatusDocument) -> None:
    if session.is_data:
        session.items(ResourceDocument, document["resources"])
    elif document["resources"]:
        is_wide = session.output == "wide"
        session.draw(resources_picture(document, session.width, is_wide=is_wide))
    else:
        session.say("there are no resources yet: clusterctl config apply FILE")
