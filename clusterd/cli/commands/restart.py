"""`clusterctl resource restart`: at once, or one node after the other."""

import fnmatch
import time
from collections.abc import Iterator
from typing import Unpack, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.api.responses import ChangeAnswer
from clusterd.cli.changing import MannerOptions, carry_out, manner_of
from clusterd.cli.options import (
    Duration,
    changing_options,
    complete_nodes,
    complete_resources,
    message_option,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.cli.waiting import interrupted, wait_settled
from clusterd.state.documents import ResourceDocument, StatusDocument


class RestartOptions(MannerOptions):
    """The options of `restart`."""

    node: str | None
    rolling: bool
    pause: float
    message: str


@click.command(cls=Verb)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_resources)
@click.option("--node", help="Only there.", shell_complete=complete_nodes)
@click.option(
    "--rolling", is_flag=True,
    help="One node after the other; the next only if all is well again.",
)  # fmt: skip
@click.option(
    "--pause", type=Duration(), default=0.0,
    help="With --rolling: watch each node for so long before the next.",
)  # fmt: skip
@message_option
@changing_options
@session_options()
def restart(
    session: Session, names: tuple[str, ...], **options: Unpack[RestartOptions]
) -> int:
    """Stop and start resources where they run, with what depends on them.

    Nothing stays behind. If this command dies half-way, the cluster finishes what was
    begun, and a rolling restart goes no further.

    Examples:
      clusterctl resource restart db -m "new certificate"
      clusterctl resource restart haproxy-clone --rolling --pause 10s
      clusterctl resource restart 'api-*' --rolling
    """
    done = int(Exit.DONE)
    for name in _fitting(session, names):
        done = _restart(session, name, options)
        if done not in (Exit.DONE, Exit.DIFFERS):
            break
    return done


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@click.option("--node", help="Only there.", shell_complete=complete_nodes)
@message_option
@changing_options
@session_options()
def reload(
    session: Session,
    name: str,
    node: str | None,
    message: str,
    **manner: Unpack[MannerOptions],
) -> int:
    """Let the agent of the resource NAME take over what changed, without a restart.

    Such as another configuration file. Changed parameters are taken over by
    themselves.

    Examples:
      clusterctl resource reload haproxy
    """
    args = {"resource": name, "node": node, "message": message}
    return carry_out(session, "reload", args, manner_of(manner))


def _fitting(session: Session, names: tuple[str, ...]) -> Iterator[str]:
    """Yield the names, and for patterns all top-level resources that fit."""
    status = cast("StatusDocument", session.ask("status"))
    known = [each["name"] for each in status["resources"]]
    for name in names:
        found = fnmatch.filter(known, name)
        yield from found or [name]  # What is inside others, or unknown to the daemon.


def _restart(session: Session, name: str, options: RestartOptions) -> int:
    args: dict[str, Json] = {
        "resource": name,
        "node": options["node"],
        "message": options["message"],
    }
    manner = manner_of(options)
    if not options["rolling"] or manner.dry_run:
        return carry_out(session, "restart", args, manner)
    before = _seen(session, name)
    nodes = list(_in_order(before))
    if session.is_terminal and not manner.yes:
        question = f"Restart {name} on {', then '.join(nodes)}?"
        click.confirm(question, abort=True, err=True)
    for number, node in enumerate(nodes):
        session.say(f"{name} on {node} ({number + 1} of {len(nodes)})")
        try:
            trouble = _restarted(session, {**args, "node": node}, before, options)
        except KeyboardInterrupt:
            return interrupted()
        if trouble:
            rest = ", ".join(nodes[number + 1 :]) or "no other node"
            session.say(f"{trouble}. Not touched: {rest}")
            session.say(f"  hint: clusterctl explain {name}")
            return int(Exit.REFUSED)
    session.write(f"{name} was restarted on {', '.join(nodes)}.")
    return int(Exit.DONE)


def _restarted(
    session: Session,
    args: dict[str, Json],
    before: ResourceDocument,
    options: RestartOptions,
) -> str:
    """Restart on one node and return what is not as it was before; empty: all is."""
    name, node = before["name"], args["node"]
    if options["request_id"]:
        args["request_id"] = f"{options['request_id']}-{node}"
    answer = cast("ChangeAnswer", session.change("restart", args))
    waited = wait_settled(session, answer["index"], options["wait_for"])
    if waited.failures():
        return f"something failed while {name} was restarted on {node}"
    time.sleep(options["pause"])
    after = _seen(session, name)
    if after["running"] < before["running"] or node not in after["nodes"]:
        running = f"{after['running']} of {before['running']}"
        return f"{name} is not well after its restart on {node}: {running} run"
    return ""


def _seen(session: Session, name: str) -> ResourceDocument:
    """Return the resource, or what contains it. Raises AnswerFault: it runs nowhere."""
    document = cast("StatusDocument", session.ask("status"))
    found = containing(document, name)
    if found is not None and found["nodes"]:
        return found
    text = f"{name} does not run: there is nothing to restart"
    hint = f"clusterctl explain {name}"
    raise ApiError(Fault(code="E-NOT-RUNNING", text=text, hint=hint))


def containing(status: StatusDocument, name: str) -> ResourceDocument | None:
    """Return the top-level resource that is, or contains, the one of that name."""
    return next((e for e in status["resources"] if name in _names(e)), None)


def _names(document: ResourceDocument) -> Iterator[str]:
    yield document["name"]
    for each in document["members"]:
        yield from (name.partition(":")[0] for name in _names(each))


def _in_order(document: ResourceDocument) -> Iterator[str]:
    """Yield the nodes, those with a promoted copy last."""
    promoted = {
        node
        for each in document["members"]
        if each["role"] == "promoted"
        for node in each["nodes"]
    }
    nodes = dict.fromkeys(document["nodes"])
    yield from sorted(nodes, key=lambda node: node in promoted)
