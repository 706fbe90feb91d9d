"""`clusterctl wait`: wait for the cluster, a node or a resource to reach a state."""

from typing import get_args

import click

from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import Reached
from clusterd.cli.click_types import Command
from clusterd.cli.durations import format_seconds
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import Duration, complete_names, session_options
from clusterd.cli.session import Session
from clusterd.cli.waiting import WAIT_TIMEOUT, report_interrupt, wait_goal
from clusterd.state.documents import NodeStateName, ResourceStateName

_ONLY_OF_NODES = set(get_args(NodeStateName)) - set(get_args(ResourceStateName))


class ReachedDocument(Reached):
    """The result of a successful wait, which took `seconds`."""

    seconds: float


@click.command(cls=Command)
@click.argument("name", required=False, shell_complete=complete_names)
@click.option(
    "--for",
    "state",
    metavar="STATE",
    help="State to wait for, such as started or online.",
)
@click.option(
    "--stable", is_flag=True, help="Wait until no operations are pending (default)."
)
@click.option(
    "--wait", "seconds", type=Duration(), default=WAIT_TIMEOUT, show_default="10min",
    help="Maximum time to wait; exit 124 on timeout.",
)  # fmt: skip
@session_options()
def wait(
    session: Session,
    name: str | None,
    state: str | None,
    seconds: float,
    *,
    stable: bool,
) -> int:
    """Wait until no operations are pending, or node or resource NAME reaches a state.

    Exits with 1 if, during the wait, a failure halts the rolling update of a clone's
    parameters. For this command, `--timeout` is the same as `--wait`.

    Examples:
      clusterctl wait
      clusterctl wait vip --for started --timeout 30s
      clusterctl wait node1 --for online
    """
    limit = session.timeout or seconds
    try:
        waited = wait_goal(session, _goal(session, name, state, stable=stable), limit)
    except KeyboardInterrupt:
        return report_interrupt()
    document: ReachedDocument = {**waited.response, "seconds": round(waited.seconds, 3)}
    reached = f"{name} is {state}" if name else "settled"
    took, health = format_seconds(waited.seconds), waited.response["health"]
    session.print_result(
        ReachedDocument, document, f"{reached} after {took}; health {health}"
    )
    return Exit.REFUSED if waited.halts() else Exit.DONE


def _goal(
    session: Session, name: str | None, state: str | None, *, stable: bool
) -> dict[str, Json]:
    if name is None:
        if state is not None:
            raise CommandLineError("--for needs the name of a node or a resource")
        return {"stable": True}
    if stable or state is None:
        raise CommandLineError(
            f"specify a state, for example: clusterctl wait {name} --for started"
        )
    is_node = name in session.query_list("names", "nodes")
    if not is_node and state in _ONLY_OF_NODES:  # So that a typo is an unknown node.
        is_node = name not in session.query_list("names", "resources")
    return {"node" if is_node else "resource": name, "state": state}
