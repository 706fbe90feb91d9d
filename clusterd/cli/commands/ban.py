"""`clusterctl resource ban`, `unban`, `pin` and `unpin`."""

from typing import Unpack

import click

from clusterd.api.protocol import Json
from clusterd.cli.changing import Manner, MannerOptions, carry_out, manner_of
from clusterd.cli.commands.standby import end_of
from clusterd.cli.options import (
    changing_options,
    complete_nodes,
    complete_resources,
    message_option,
    session_options,
    until_options,
)
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb


class HoldOptions(MannerOptions):
    """The options of `ban` and `pin`."""

    message: str
    duration: float | None
    until: str | None


def _holding(command_name: str, help_text: str) -> click.Command:
    """Build the command that sets a ban or a pin."""

    @click.command(cls=Verb, name=command_name, help=help_text)
    @click.argument("name", shell_complete=complete_resources)
    @click.argument("node", shell_complete=complete_nodes)
    @until_options
    @message_option
    @changing_options
    @session_options()
    def command(
        session: Session, name: str, node: str, **options: Unpack[HoldOptions]
    ) -> int:
        args: dict[str, Json] = {
            "resource": name,
            "node": node,
            "message": options["message"],
            "until_wall": end_of(options["duration"], options["until"]),
        }
        undo = f"clusterctl resource un{command_name} {name} {node}"
        return carry_out(session, command_name, args, manner_of(options), undo=undo)

    return command


def _releasing(command_name: str, help_text: str) -> click.Command:
    """Build the command that removes a ban or a pin."""

    @click.command(cls=Verb, name=command_name, help=help_text)
    @click.argument("name", shell_complete=complete_resources)
    @click.argument("node", required=False, shell_complete=complete_nodes)
    @changing_options
    @session_options()
    def command(
        session: Session,
        name: str,
        node: str | None,
        **mode: Unpack[MannerOptions],
    ) -> int:
        args: dict[str, Json] = {"resource": name, "node": node}
        return carry_out(session, command_name, args, Manner(**mode))

    return command


ban = _holding(
    "ban",
    """Ban resource NAME from NODE until the ban is removed or expires.

    Agents can also set bans. `status` lists each ban with its author.

    Examples:
      clusterctl resource ban db node1 -m "disk is failing"
      clusterctl resource ban db node1 --for 2h
    """,
)
unban = _releasing(
    "unban",
    """Remove the ban of resource NAME from NODE, or from all nodes.

    Examples:
      clusterctl resource unban db node1
    """,
)
pin = _holding(
    "pin",
    """Keep resource NAME on NODE for as long as it can run there.

    To move it once without pinning it, use `clusterctl move`.

    Examples:
      clusterctl resource pin db node1 --until 06:00 -m "import runs there"
    """,
)
unpin = _releasing(
    "unpin",
    """Remove the pin of resource NAME, so that it is placed normally.

    Examples:
      clusterctl resource unpin db
    """,
)
