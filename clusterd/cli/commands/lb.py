"""`clusterctl lb`: inspect HAProxy load balancers and drain their servers."""

from typing import TypedDict, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Group
from clusterd.cli.options import FORMATS, complete_resources, session_options
from clusterd.cli.render.balancers import render_balancers, render_servers
from clusterd.cli.session import Session
from clusterd.state.documents import BalancerDocument


class ServerStateDocument(TypedDict):
    """A server's new state, and the `nodes` on which it was set."""

    server: str
    state: str
    nodes: list[str]


@click.group(cls=Group)
def lb() -> None:
    """Inspect HAProxy and drain its servers, on all nodes at once.

    Applies to resources with the agent `clusterd:HAProxy`.

    Examples:
      clusterctl lb list
      clusterctl lb show haproxy
      clusterctl lb drain haproxy api/node1
    """


def _fetch_balancers(session: Session, resource: str | None) -> list[BalancerDocument]:
    return session.query_list("balancers", "balancers", {"resource": resource})


@lb.command("list")
@session_options(*FORMATS)
def list_balancers(session: Session) -> None:
    """List the load balancers and how many of their servers are up.

    Examples:
      clusterctl lb list
    """
    found = _fetch_balancers(session, None)
    if session.is_data_output:
        session.print_list(BalancerDocument, found)
    elif found:
        session.print_lines(render_balancers(found, session.width))
    else:
        session.inform("no clusterd:HAProxy resource is running")


@lb.command()
@click.argument("resource", shell_complete=complete_resources)
@session_options(*FORMATS)
def show(session: Session, resource: str) -> int:
    """Show the frontends, backends and servers of RESOURCE as seen by each node.

    Exits with 2 if a backend has no usable server on some node.

    Examples:
      clusterctl lb show haproxy
      clusterctl lb show haproxy -o json
    """
    found = _fetch_balancers(session, resource)
    if session.is_data_output:
        session.print_list(BalancerDocument, found)
    elif found:
        session.print_lines(render_servers(found, session.width))
    else:
        session.inform(
            f"{resource} is not running or is not a clusterd:HAProxy resource"
        )
    lines = [line for each in found for line in each["servers"] if not line["name"]]
    is_down = any(line["status"].startswith("DOWN") for line in lines)
    return Exit.NO if is_down else Exit.DONE


@lb.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument("server", metavar="BACKEND/SERVER")
@session_options()
def drain(session: Session, resource: str, server: str) -> int:
    """Stop sending new connections to a server; existing ones may finish.

    Applies to all instances of RESOURCE, until `enable` is run or HAProxy reloads its
    configuration.

    Examples:
      clusterctl lb drain haproxy api/node1
    """
    return _set_server_state(session, resource, server, "drain")


@lb.command()
@click.argument("resource", shell_complete=complete_resources)
@click.argument("server", metavar="BACKEND/SERVER")
@session_options()
def enable(session: Session, resource: str, server: str) -> int:
    """Resume sending connections to a server.

    Examples:
      clusterctl lb enable haproxy api/node1
    """
    return _set_server_state(session, resource, server, "ready")


def _set_server_state(session: Session, resource: str, server: str, state: str) -> int:
    args = {"resource": resource, "server": server, "state": state}
    response = cast("ServerStateDocument", session.change("server-state", args))
    effect = "connections again" if state == "ready" else "no new connections"
    text = (
        f"{server} receives {effect} from {resource} on {', '.join(response['nodes'])}"
    )
    session.print_result(ServerStateDocument, response, text)
    return Exit.DONE
