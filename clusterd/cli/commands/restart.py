"""`clusterctl resource restart`, optionally rolling, and `resource reload`."""

import fnmatch
import time
from collections.abc import Iterator
from typing import Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import ChangeAnswer
from clusterd.cli.changes import ChangeOptions, dry_run_steps, run_change
from clusterd.cli.click_types import Command
from clusterd.cli.commands.status import find_top_level
from clusterd.cli.errors import api_error
from clusterd.cli.options import (
    Duration,
    change_command,
    complete_resources,
    message_option,
    node_option,
)
from clusterd.cli.session import Session
from clusterd.cli.waiting import report_interrupt, wait_for_effects
from clusterd.state.documents import ResourceDocument

WATCH_SECONDS = 20.0
"""How long a restarted instance may take to report again that it cannot fail over."""
FIRST_MONITOR_SECONDS = 3.0
"""How long every restarted replica is watched; its first monitors follow its start."""


class RestartOptions(ChangeOptions):
    """The options of `restart`."""

    node: str | None
    rolling: bool
    pause: float
    message: str


@click.command(cls=Command)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
@node_option("Restart only on the given node.")
@click.option(
    "--rolling", is_flag=True,
    help="Restart the resource on one node at a time, and abort at the first failure.",
)  # fmt: skip
@click.option(
    "--pause", type=Duration(), default=0.0,
    help="With --rolling: how long to watch for failures on each node before"
    " continuing with the next.",
)  # fmt: skip
@message_option
@change_command
def restart(
    session: Session, names: tuple[str, ...], **options: Unpack[RestartOptions]
) -> int:
    """Restart resources and their dependents without moving them.

    The configuration is not changed. If this command is killed, the cluster finishes
    the current restart, but --rolling does not continue to the next node.

    Examples:
      clusterctl resource restart db -m "new certificate"
      clusterctl resource restart haproxy-clone --rolling --pause 10s
      clusterctl resource restart 'api-*' --rolling
    """
    code: int = Exit.DONE
    for name in _expand_patterns(session, names):
        code = _restart(session, name, options)
        if code not in (Exit.DONE, Exit.DIFFERS):
            break
    return code


@click.command(cls=Command)
@click.argument("name", shell_complete=complete_resources)
@node_option("Reload only on the given node.")
@message_option
@change_command
def reload(
    session: Session,
    name: str,
    node: str | None,
    message: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Reload resource NAME through its agent, without restarting it.

    Use this after changing the service's own configuration file, for example. It is
    not needed after changing resource parameters, which the cluster applies
    automatically.

    Examples:
      clusterctl resource reload haproxy
    """
    args = {"resource": name, "node": node, "message": message}
    return run_change(session, "reload", args, options)


def _expand_patterns(session: Session, names: tuple[str, ...]) -> Iterator[str]:
    """Yield the top-level resources that match each pattern, or else the name."""
    status = session.status()
    known = [each["name"] for each in status["resources"]]
    for name in names:
        found = fnmatch.filter(known, name)
        yield from found or [name]  # A member, or an unknown name.


def _restart(session: Session, name: str, options: RestartOptions) -> int:
    args: dict[str, Json] = {
        "resource": name,
        "node": options["node"],
        "message": options["message"],
    }

    if not options["rolling"]:
        return run_change(session, "restart", args, options)
    before = _running_resource(session, name)
    nodes = [options["node"]] if options["node"] else list(_restart_order(before))
    titles = [f"{name} on {e} ({n} of {len(nodes)})" for n, e in enumerate(nodes, 1)]
    if options["dry_run"]:
        steps = {t: {**args, "node": n} for t, n in zip(titles, nodes, strict=True)}
        return dry_run_steps(session, "restart", steps)
    if session.may_ask:
        question = f"Restart {name} on {', then '.join(nodes)}?"
        click.confirm(question, abort=True, err=True)
    for number, node in enumerate(nodes):
        session.inform(titles[number])
        try:
            problem = _restart_on_node(
                session,
                {**args, "node": node},
                before,
                options,
                restarted=nodes[: number + 1] if node != nodes[-1] else [],
            )
        except KeyboardInterrupt:
            return report_interrupt()
        if problem:
            rest = ", ".join(nodes[number + 1 :]) or "no other node"
            session.inform(f"{problem}. Not restarted: {rest}")
            session.inform(f"  hint: clusterctl explain {name}")
            return Exit.REFUSED
    session.write(f"{name} was restarted on {', '.join(nodes)}.")
    return Exit.DONE


def _restart_on_node(
    session: Session,
    args: dict[str, Json],
    before: ResourceDocument,
    options: RestartOptions,
    *,
    restarted: list[str],
) -> str:
    """Restart on one node; return a description of the problem, or "" on success.

    `restarted` are the nodes that must be able to take over before the next restart.
    """
    name, node = before["name"], args["node"]
    if options["request_id"]:
        args["request_id"] = f"{options['request_id']}-{node}"
    was_impaired = bool(_failover_obstacles(session, name))
    response = cast("ChangeAnswer", session.change("restart", args))
    waited = wait_for_effects(session, response["index"], options["wait_for"], [name])
    if waited.failures():
        return f"an operation failed while restarting {name} on {node}"
    time.sleep(options["pause"])
    after = _running_resource(session, name)
    if after["running"] < before["running"] or node not in after["nodes"]:
        running = f"{after['running']} of {before['running']}"
        return (
            f"{name} did not recover after its restart on {node}: {running} instances"
            " are running"
        )
    # Otherwise the primary might be stopped when no replica can follow it.
    primaries = len(_promoted_nodes(before))
    seconds = WATCH_SECONDS if was_impaired else FIRST_MONITOR_SECONDS * bool(primaries)
    until = time.monotonic() + seconds
    while restarted:
        obstacles = _failover_obstacles(session, name)
        for each in filter(obstacles.get, restarted):
            cause = obstacles[each]
            return f"{name} cannot fail over after its restart on {each}: {cause}"
        if time.monotonic() >= until:
            break
        time.sleep(0.5)
    if restarted and primaries > 1:
        return _await_promotion(session, name, restarted[-1], primaries)
    return ""


def _await_promotion(session: Session, name: str, node: str, primaries: int) -> str:
    """Return why a clone with several promoted instances cannot spare the next one."""
    until = time.monotonic() + WATCH_SECONDS
    while True:
        status = session.status()
        found = find_top_level(status, name)
        promoted = _promoted_nodes(found) if found else set()
        causes = [
            each["cause"]
            for each in status["problems"]
            if each.get("kind") == "resource-degraded"
            and node in each.get("hosts", ())
            and find_top_level(status, each["what"]) is found
        ]
        if node in promoted or (len(promoted) >= primaries and not causes):
            return ""
        if time.monotonic() >= until:
            text = f"{name} was not promoted after its restart on {node}"
            return ": ".join((text, *causes))
        time.sleep(0.5)


def _failover_obstacles(session: Session, name: str) -> dict[str, str]:
    """Return by node why the agent there says that the resource cannot fail over."""
    return {
        node: each["cause"]
        for each in session.status()["problems"]
        if (each.get("kind"), each["what"]) == ("no-failover", name)
        for node in each.get("hosts", ())
    }


def _running_resource(session: Session, name: str) -> ResourceDocument:
    """Return the top-level resource. Raises ApiError if it is not running."""
    document = session.status()
    found = find_top_level(document, name)
    if found is not None and found["nodes"]:
        return found
    text = f"cannot restart {name}: it is not running"
    hint = f"clusterctl explain {name}"
    raise api_error("E-NOT-RUNNING", text, hint)


def _restart_order(document: ResourceDocument) -> Iterator[str]:
    """Yield the resource's nodes, those with a promoted instance last."""
    promoted, nodes = _promoted_nodes(document), dict.fromkeys(document["nodes"])
    yield from sorted(nodes, key=lambda node: node in promoted)


def _promoted_nodes(document: ResourceDocument) -> set[str]:
    return {
        node
        for each in document["members"]
        if each["role"] == "promoted"
        for node in each["nodes"]
    }
