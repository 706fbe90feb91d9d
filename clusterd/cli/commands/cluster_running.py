"""`clusterctl cluster stop`, `start`, `hand-over`, `recover`: how it goes on."""

from typing import TypedDict, Unpack, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.options import (
    UsageFault,
    complete_nodes,
    session_options,
)
from clusterd.cli.rewriting import WritingOptions, rewrite, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.assignments import Drop, Put
from clusterd.config.editing.document import Path
from clusterd.config.emitter import quoted
from clusterd.state.documents import StatusDocument

DESTROY_SECONDS = 20.0
_STOP_ALL: Path = ("cluster", "properties", "stop-all")


class HandOverDocument(TypedDict):
    """Who coordinates now, and who did before."""

    index: int
    changed: bool
    coordinator: str
    before: str | None


class DestructionDocument(TypedDict):
    """The cluster there was, and members that were not reached."""

    cluster: str
    missed: list[str]


class RecoveryDocument(TypedDict):
    """The node that goes on alone, and those it removed."""

    index: int
    node: str
    removed: list[str]


@click.command(cls=Verb)
@writing_options
@session_options()
def stop(session: Session, **options: Unpack[WritingOptions]) -> int:
    """Stop every resource on every node, in order; the nodes stay members.

    Before a power cut, say. It lasts until `cluster start`, whatever is booted
    meanwhile: it is the property `stop-all`.

    Examples:
      clusterctl cluster stop --dry-run
      clusterctl cluster stop --wait -m "power cut in hall 2"
    """
    return rewrite(session, lambda _: [Put(_STOP_ALL, "true")], options)


@click.command(cls=Verb)
@writing_options
@session_options()
def start(session: Session, **options: Unpack[WritingOptions]) -> int:
    """Let the resources run again after `cluster stop`.

    Examples:
      clusterctl cluster start --wait
    """
    return rewrite(session, lambda _: [Drop(_STOP_ALL)], options)


@click.command(cls=Verb)
@click.argument("name")
@writing_options
@session_options()
def rename(session: Session, name: str, **options: Unpack[WritingOptions]) -> int:
    """Give the cluster another name; nothing else changes.

    Examples:
      clusterctl cluster rename prod
    """
    return rewrite(session, lambda _: [Put(("cluster", "name"), quoted(name))], options)


@click.command(cls=Verb)
@click.argument("node", required=False, shell_complete=complete_nodes)
@session_options()
def hand_over(session: Session, node: str | None) -> int:
    """Let NODE coordinate, or whichever other node is fit. No resource moves.

    Not needed before a reboot: another node takes over by itself.

    Examples:
      clusterctl cluster hand-over
      clusterctl cluster hand-over node2
    """
    answer = cast("HandOverDocument", session.change("hand-over", {"node": node}))
    if session.is_data:
        session.data(HandOverDocument, answer)
    else:
        already = "" if answer["changed"] else " already"
        session.write(f"{answer['coordinator']} coordinates{already}")
    return int(Exit.DONE)


@click.command(cls=Verb)
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@session_options()
def recover(session: Session, *, yes: bool) -> int:
    """Go on with this node alone, after a majority was lost for good.

    Configuration, users and holds stay. Changes of the last moment may be lost if
    this node had not heard of them. The others are removed, and must never come back
    as they were: two of them would be a majority, and run everything a second time.

    Examples:
      clusterctl cluster recover
    """
    status = cast("StatusDocument", session.ask("status"))
    own = status["node"]
    others = [each["name"] for each in status["nodes"] if each["name"] != own]
    if not yes:
        if not session.is_terminal:
            text = f"say --yes if {', '.join(others)} are off and gone for good"
            raise UsageFault(text)
        session.say(
            f"{', '.join(others)} must be off, and never come back as they were."
        )
        question = f"Type {own} to go on with it alone"
        if click.prompt(question, err=True) != own:
            raise click.Abort
    answer = session.change("cluster-recover", {})
    if session.is_data:
        session.data(RecoveryDocument, cast("RecoveryDocument", answer))
    else:
        session.write(f"{own} goes on alone; removed: {', '.join(others)}")
        session.say("To let another machine in: clusterctl cluster token")
    return int(Exit.DONE)


@click.command(cls=Verb)
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@session_options()
def destroy(session: Session, *, yes: bool) -> int:
    """Dissolve the cluster: all nodes forget it, with its configuration.

    Needs quorum, and everything must have been stopped. Each node also deletes its
    secrets and saved transitions. To keep the configuration: config export.

    Examples:
      clusterctl cluster stop --wait
      clusterctl cluster destroy
    """
    name = cast("StatusDocument", session.ask("status"))["cluster"]
    if not yes:
        if not session.is_terminal:
            raise UsageFault(f"say --yes if all nodes shall forget {name}")
        question = f"All nodes forget it. Type {name} to confirm"
        if click.prompt(question, err=True) != name:
            raise click.Abort
    limit = session.timeout or DESTROY_SECONDS
    answer = session.client().request("cluster-destroy", {}, limit)
    document = cast("DestructionDocument", answer)
    if session.is_data:
        session.data(DestructionDocument, document)
    else:
        session.write(f"cluster {name} is no more")
        for each in document["missed"]:
            hint = "clusterctl cluster leave --override quorum"
            session.say(f"{each} was not reached; there: {hint}")
        if document["missed"]:
            session.say("Then delete the secrets there (/etc/clusterd/secrets).")
    return int(Exit.DONE)
