"""`clusterctl move`, `resource ban` and `resource pin`: choose where resources run."""

from typing import Unpack

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.changes import ChangeOptions, run_change, wants_wait
from clusterd.cli.click_types import Command
from clusterd.cli.commands.status import find_top_level
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.options import (
    change_command,
    complete_nodes,
    complete_resources,
    expiry_options,
    expiry_time,
    message_option,
)
from clusterd.cli.session import Session
from clusterd.cli.waiting import WaitResult


class HoldOptions(ChangeOptions):
    """The options of `ban` and `pin`."""

    message: str
    duration: float | None
    until: str | None


def _hold_command(command_name: str, help_text: str) -> click.Command:
    """Build the command that sets a ban or a pin."""

    @click.command(cls=Command, name=command_name, help=help_text)
    @click.argument("name", shell_complete=complete_resources)
    @click.argument("node", shell_complete=complete_nodes)
    @expiry_options
    @message_option
    @change_command
    def command(
        session: Session, name: str, node: str, **options: Unpack[HoldOptions]
    ) -> int:
        args: dict[str, Json] = {
            "resource": name,
            "node": node,
            "message": options["message"],
            "until_wall": expiry_time(session, options["duration"], options["until"]),
        }
        undo = f"clusterctl resource un{command_name} {name} {node}"
        return run_change(session, command_name, args, options, undo=undo)

    return command


ban = _hold_command(
    "ban",
    """Ban resource NAME from NODE until the ban is removed or expires.

    Agents can also set bans. `status` lists each ban with its author.

    Examples:
      clusterctl resource ban db node1 -m "disk is failing"
      clusterctl resource ban db node1 --for 2h
    """,
)
pin = _hold_command(
    "pin",
    """Keep resource NAME on NODE for as long as it can run there.

    To move it once without pinning it, use `clusterctl move`.

    Examples:
      clusterctl resource pin db node1 --until 06:00 -m "import runs there"
    """,
)


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@click.argument("node", required=False, shell_complete=complete_nodes)
@click.option(
    "--constraint",
    metavar="ID",
    help="Instead of a ban, remove the constraint with this ID, which was created with"
    " `cibadmin`. Requires role `admin`.",
)
@change_command
def unban(
    session: Session,
    name: str,
    node: str | None,
    constraint: str | None,
    **mode: Unpack[ChangeOptions],
) -> int:
    """Remove the ban of resource NAME from NODE, or from all nodes.

    Examples:
      clusterctl resource unban db node1
    """
    if constraint is None:
        return run_change(session, "unban", {"resource": name, "node": node}, mode)
    if node is not None:
        raise CommandLineError(
            "NODE cannot be given with --constraint, which removes the whole constraint"
        )
    args: dict[str, Json] = {"name": constraint, "resource": name}
    return run_change(session, "constraint-set", args, mode)


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@click.argument("node", required=False, shell_complete=complete_nodes)
@change_command
def unpin(
    session: Session, name: str, node: str | None, **mode: Unpack[ChangeOptions]
) -> int:
    """Undo `resource pin`: stop keeping resource NAME on one node.

    Examples:
      clusterctl resource unpin db
    """
    return run_change(session, "unpin", {"resource": name, "node": node}, mode)


@click.command(cls=Command)
@click.argument("resource", shell_complete=complete_resources)
@click.argument("node", required=False, shell_complete=complete_nodes)
@message_option
@click.option(
    "--override", type=click.Choice(["outdated", "last-home"]), multiple=True,
    help="Skip a safety check. outdated: promote an instance that may lack data, and"
    " lose the changes that it lacks; last-home: move even to a node that fails a"
    " readiness test.",
)  # fmt: skip
@change_command
def move(
    session: Session,
    resource: str,
    node: str | None,
    message: str,
    override: tuple[str, ...],
    **options: Unpack[ChangeOptions],
) -> int:
    """Move RESOURCE to NODE, or to the best other node.

    No constraint is added. If the resource would immediately move back, the command
    fails and says why. For a promotable clone, the promoted role moves.

    Examples:
      clusterctl move vip                  to the best other node
      clusterctl move vip node2 -m "disk swap"
      clusterctl move vip node2 --dry-run  preview the move
      clusterctl move db-clone node2       promote the instance on node2
    """
    args: dict[str, Json] = {"resource": resource, "node": node, "message": message}
    if override:
        args["override"] = list(override)
    is_checked = wants_wait(session, options) and not options["dry_run"]
    before = _promoted_on(session, resource) if is_checked and not node else []

    def verify() -> None:
        after = _promoted_on(session, resource)
        if after and (after == before or (node and node not in after)):
            raise api_error(
                "E-NOT-STAY",
                f"the move did not last: {resource} is promoted on {', '.join(after)}",
                f"clusterctl explain {resource}; a replica that lacks changes is"
                " promoted only with --override outdated",
            )

    def where_it_runs(waited: WaitResult) -> str:
        if waited.exit_code == Exit.DONE:
            return ""
        if promoted := _promoted_on(session, resource):
            return f"{resource} is promoted on {', '.join(promoted)}"
        top = find_top_level(session.status(), resource)
        if top is not None and top["state"] == "blocked":
            return f"{top['name']} is blocked, and may still be running"
        if top is None or not top["nodes"]:
            return f"{resource} is not running"
        return f"{top['name']} is {top['state']} on {', '.join(top['nodes'])}"

    return run_change(
        session, "move", args, options, summarize=where_it_runs, verify=verify
    )


def _promoted_on(session: Session, name: str) -> list[str]:
    """Return the nodes on which a clone is promoted."""
    return [
        node
        for clone in session.status()["resources"]
        if name
        in (clone["name"], *(e["name"].partition(":")[0] for e in clone["members"]))
        for each in clone["members"]
        if each["role"] == "promoted"
        for node in each["nodes"]
    ]
