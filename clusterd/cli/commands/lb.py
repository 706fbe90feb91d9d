"""`clusterctl lb`: inspect load balancers and drain their backend servers.

A name is that of a declared load balancer, or else of an HAProxy resource with its own
configuration file. The two kinds have different API methods.
"""

from functools import partial
from typing import Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import ServerStateDocument
from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.layout import BLANK_LINE
from clusterd.cli.load_balancer_completion import complete_pools, complete_servers
from clusterd.cli.options import (
    FORMATS,
    change_command,
    combine,
    complete_balancers,
    complete_nodes,
    complete_resources,
    message_option,
    session_options,
)
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.render.load_balancers import (
    render_balancers,
    render_load_balancer,
    render_servers,
    render_summaries,
)
from clusterd.cli.session import Session, now_wall
from clusterd.state.documents import BalancerDocument
from clusterd.state.load_balancers.documents import (
    ExportAnswer,
    LoadBalancerDocument,
    LoadBalancerSummary,
    ProxyConfigurationAnswer,
    has_error,
)

STATISTICS_TIMEOUT = 6.0
"""Seconds; long enough for the daemon to report a proxy that does not respond."""


class DrainOptions(ChangeOptions):
    """The options of `drain` and `enable`, as click passes them."""

    message: str


@click.group(cls=Group)
def lb() -> None:
    """Create, inspect and drain load balancers.

    These are the entries of `load-balancers` in the configuration. `list`, `show`,
    `drain` and `enable` also apply to `clusterd:HAProxy` resources that have their own
    haproxy.cfg.

    Examples:
      clusterctl lb create web --address 192.0.2.10 --port 80 --member 192.0.2.21:8080
      clusterctl lb show web
      clusterctl lb drain web 192.0.2.21:8080 --wait
    """


lb.add_lazy_commands(
    "lb_edit", "create", "remove", "listener", "member", set="set_keys"
)


def _complete_name(ctx: click.Context, param: click.Parameter, word: str) -> list[str]:
    names = complete_balancers(ctx, param, word) + complete_resources(ctx, param, word)
    return list(dict.fromkeys(names))


_NAME = click.argument("name", shell_complete=_complete_name)


def _declared_names(session: Session) -> list[str]:
    names = cast("dict[str, list[str]]", session.query("names"))
    return names.get("load_balancers", [])  # Older daemons lack the key.


def _fetch_balancers(session: Session, resource: str | None) -> list[BalancerDocument]:
    return session.query_list("balancers", "balancers", {"resource": resource})


def _refuse_options(name: str, given: dict[str, object]) -> None:
    for option, value in given.items():
        if value:
            raise CommandLineError(
                f"{option} applies only to entries of `load-balancers` in the"
                f" configuration, and {name} is not one"
            )


@lb.command("list")
@session_options(*FORMATS)
def list_balancers(session: Session) -> None:
    """List the load balancers and how many of their backend servers are up.

    Examples:
      clusterctl lb list
    """
    declared: list[LoadBalancerSummary] = []
    if _declared_names(session):
        response = session.query("lb-list", timeout=STATISTICS_TIMEOUT)
        lists = cast("dict[str, list[LoadBalancerSummary]]", response)
        declared = lists["load_balancers"]
    found = _fetch_balancers(session, None)
    if session.is_data_output:
        session.print_list(BalancerDocument, [*map(_as_balancer, declared), *found])
    elif declared or found:
        first = render_summaries(declared, session.table_width) if declared else ()
        second = render_balancers(found, session.width) if found else ()
        gap = (BLANK_LINE,) if first and second else ()
        session.print_lines((*first, *gap, *second))
    else:
        session.inform(
            "the configuration has no `load-balancers`, and no clusterd:HAProxy"
            " resource is running"
        )


def _as_balancer(summary: LoadBalancerSummary) -> BalancerDocument:
    return {
        "node": summary["holder"] or "",
        "resource": summary["name"],
        "servers": [],
        "trouble": "".join(each["trouble"] for each in summary["proxies"]),
        "declared": summary,
    }


@lb.command()
@_NAME
@click.option(
    "--pool", metavar="POOL", shell_complete=complete_pools,
    help="Show only this pool, with all of its backend servers.",
)  # fmt: skip
@click.option("--all", "is_full", is_flag=True, help="Do not shorten long tables.")
@session_options(*FORMATS)
def show(session: Session, name: str, pool: str | None, *, is_full: bool) -> int:
    """Show load balancer NAME: listeners, pools, server health and traffic.

    The figures come from the node that holds the virtual IP; other nodes are
    mentioned if they disagree. Column OPEN counts current sessions; TOTAL counts HTTP
    requests or TCP connections. For a `clusterd:HAProxy` resource, the servers are
    shown as each node sees them.

    Exits with 2 if the load balancer is down, a pool or backend has no usable server,
    or it has another error, such as an expired certificate. Exits with 3 if that
    cannot be determined.

    Examples:
      clusterctl lb show web
      clusterctl lb show web --pool api -o json
      clusterctl lb show haproxy
    """
    if name not in _declared_names(session):
        _refuse_options(name, {"--pool": pool})
        return _show_resource(session, name)
    response = session.query("lb-show", {"balancer": name}, STATISTICS_TIMEOUT)
    document = cast("LoadBalancerDocument", response)
    if pool is not None:
        document = _only_pool(document, pool)
    if session.output == "tsv":
        session.print_tsv(
            [
                {"pool": each["name"], **member, **(member["traffic"] or {})}
                for each in document["pools"]
                for member in each["members"]
            ]
        )
    else:
        is_full = is_full or pool is not None or session.output == "wide"
        width = session.table_width
        lines = render_load_balancer(document, now_wall(), width, is_full=is_full)
        session.print_result(LoadBalancerDocument, document, lines)
    if document["state"] == "unknown":
        return Exit.UNKNOWN
    pools = [each["members"] for each in document["pools"] if each["used"]]
    is_served = all(any(each["usable"] for each in members) for members in pools)
    is_up = document["state"] in ("serving", "degraded")
    return Exit.DONE if is_up and is_served and not has_error(document) else Exit.NO


def _only_pool(document: LoadBalancerDocument, name: str) -> LoadBalancerDocument:
    pools = [each for each in document["pools"] if each["name"] == name]
    if not pools:
        text = f'load balancer {document["name"]} has no pool "{name}"'
        hint = f"clusterctl lb show {document['name']} --all"
        raise api_error("E-UNKNOWN", text, hint, Exit.NOT_FOUND)
    listeners = [each for each in document["listeners"] if name in each["pools"]]
    return {**document, "listeners": listeners, "pools": pools}


def _show_resource(session: Session, resource: str) -> int:
    found = _fetch_balancers(session, resource)
    render = partial(render_servers, found, session.width)
    empty = f"{resource} is not running or is not a clusterd:HAProxy resource"
    session.print_items(BalancerDocument, found, render, empty)
    lines = [line for each in found for line in each["servers"] if not line["name"]]
    is_down = any(line["status"].startswith("DOWN") for line in lines)
    return Exit.NO if is_down else Exit.DONE


@lb.command()
@click.argument("name", shell_complete=complete_balancers)
@click.option(
    "--node", metavar="NODE", shell_complete=complete_nodes,
    help="Node whose HAProxy configuration to print. [default: the node that holds the"
    " virtual IP]",
)  # fmt: skip
@session_options()
def render(session: Session, name: str, node: str | None) -> None:
    """Print the HAProxy configuration that is generated for load balancer NAME.

    File names are placeholders, and TLS keys are left out. Requires the same user
    role as `config show`.

    Examples:
      clusterctl lb render web
    """
    protect_stdout()
    args: dict[str, Json] = {"balancer": name, "node": node}
    response = session.query("lb-render", args, STATISTICS_TIMEOUT)
    answer = cast("ProxyConfigurationAnswer", response)
    session.print_result(ProxyConfigurationAnswer, answer, answer["text"].rstrip("\n"))


@lb.command()
@click.argument("name", shell_complete=complete_balancers)
@session_options()
def export(session: Session, name: str) -> None:
    """Print load balancer NAME as YAML for the configuration file.

    NAME may also be an id of the Octavia API. To move such a load balancer to the file,
    add the output to it and apply it with --adopt. Objects that are disabled in the API
    are left out.

    Examples:
      clusterctl lb export lb-1a2b3c4d
      clusterctl config apply site.yaml --adopt lb-1a2b3c4d
    """
    protect_stdout()
    answer = cast("ExportAnswer", session.query("lb-export", {"balancer": name}))
    session.print_result(ExportAnswer, answer, answer["text"].rstrip("\n"))


_drain_command = combine(
    _NAME,
    click.argument("server", metavar="[POOL/]MEMBER", shell_complete=complete_servers),
    message_option,
    change_command,
)


@lb.command()
@_drain_command
def drain(
    session: Session, name: str, server: str, **options: Unpack[DrainOptions]
) -> int:
    """Stop sending new connections to a backend server; open ones may finish.

    MEMBER is a server name from `lb show`, a resource listed in a pool's `members`,
    or a node or IP address (all of its ports). Without POOL, the server is drained in
    every pool. The drain is listed in `status` and lasts until `enable`, even across
    reloads and failovers. --wait returns when no HAProxy instance has a connection to
    the server.

    For an HAProxy resource, write BACKEND/SERVER. That drain applies to all instances,
    until `enable` is run or HAProxy reloads its configuration. It is not stored, so it
    takes none of --dry-run, --wait, --message and --request-id.

    Examples:
      clusterctl lb drain web http/192.0.2.21:8080 --wait -m "disk swap"
      clusterctl lb drain web node1
      clusterctl lb drain haproxy api/node1
    """
    if name not in _declared_names(session):
        return _set_server_state(session, name, server, "drain", options)
    target: dict[str, Json] = {"balancer": name, "server": server}
    args = {**target, "message": options["message"]}
    undo = f"clusterctl lb enable {name} {server}"
    return run_change(session, "lb-drain", args, options, undo, goal=target)


@lb.command()
@_drain_command
def enable(
    session: Session, name: str, server: str, **options: Unpack[DrainOptions]
) -> int:
    """Resume sending connections to a backend server after `lb drain`.

    Examples:
      clusterctl lb enable web http/192.0.2.21:8080
      clusterctl lb enable haproxy api/node1
    """
    if name not in _declared_names(session):
        return _set_server_state(session, name, server, "ready", options)
    args = {"balancer": name, "server": server, "message": options["message"]}
    return run_change(session, "lb-enable", args, options)


def _set_server_state(
    session: Session, resource: str, server: str, state: str, options: DrainOptions
) -> int:
    given: dict[str, object] = {
        "--dry-run": options["dry_run"],
        "--wait": options["wait_for"] is not None,
        "--message": options["message"],
        "--request-id": options["request_id"],
    }
    _refuse_options(resource, given)
    args = {"resource": resource, "server": server, "state": state}
    response = cast("ServerStateDocument", session.change("server-state", args))
    effect = "connections again" if state == "ready" else "no new connections"
    text = (
        f"{server} receives {effect} from {resource} on {', '.join(response['nodes'])}"
    )
    session.print_result(ServerStateDocument, response, text)
    return Exit.DONE
