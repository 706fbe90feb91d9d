"""`clusterctl cluster stop`, `start`, `rename`, `hand-over`, `recover`, `destroy`."""

from typing import Unpack, cast

import click

from clusterd.api.responses import (
    DestructionDocument,
    HandOverDocument,
    RecoveryDocument,
)
from clusterd.cli.click_types import Command
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import HoldRequest, edit_config
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.options import complete_nodes, session_options
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Drop, Put
from clusterd.config.editing.document import Path
from clusterd.config.emitter import quoted

DESTROY_TIMEOUT = 20.0
_STOP_ALL: Path = ("cluster", "properties", "stop-all")


@click.command(cls=Command)
@config_command
def stop(session: Session, **options: Unpack[ConfigEditOptions]) -> int:
    """Stop all resources, in dependency order; the nodes stay in the cluster.

    Use this before a planned power cut, for example. It sets the property `stop-all`
    and a hold, which `status` shows. Only `cluster start` ends the stop; a reboot,
    `config apply`, a rollback or a restore does not.

    Examples:
      clusterctl cluster stop --dry-run
      clusterctl cluster stop --wait -m "power cut in hall 2"
    """
    return edit_config(
        session,
        lambda _: [Put(_STOP_ALL, "true")],
        options,
        hold=lambda _: HoldRequest("stop"),
    )


@click.command(cls=Command)
@config_command
def start(session: Session, **options: Unpack[ConfigEditOptions]) -> int:
    """Start the resources again after `cluster stop`, or remove `stop-all`.

    A resource that was stopped with `resource stop` stays stopped.

    Examples:
      clusterctl cluster start --wait
    """
    return edit_config(
        session,
        lambda _: [Drop(_STOP_ALL)],
        options,
        hold=lambda _: HoldRequest("start"),
    )


@click.command(cls=Command)
@click.argument("name")
@config_command
def rename(session: Session, name: str, **options: Unpack[ConfigEditOptions]) -> int:
    """Rename the cluster; nothing else changes.

    Examples:
      clusterctl cluster rename prod
    """
    return edit_config(
        session, lambda _: [Put(("cluster", "name"), quoted(name))], options
    )


@click.command(cls=Command)
@click.argument("node", required=False, shell_complete=complete_nodes)
@session_options()
@direct_change("transfer the coordinator role")
def hand_over(session: Session, node: str | None) -> None:
    """Make NODE, or any eligible node, the coordinator (Raft leader).

    No resource moves. This is not needed before a reboot: another node takes over
    automatically.

    Examples:
      clusterctl cluster hand-over
      clusterctl cluster hand-over node2
    """
    response = cast("HandOverDocument", session.change("hand-over", {"node": node}))
    already = "" if response["changed"] else " already"
    text = f"{response['coordinator']} is{already} the coordinator"
    session.print_result(HandOverDocument, response, text)


@click.command(cls=Command)
@session_options()
@direct_change("remove all other nodes and continue with this one")
def recover(session: Session) -> None:
    """Continue with this node alone after a majority is permanently lost.

    The configuration, users, bans, pins, standby and maintenance are kept. Recent
    changes that had not reached this node are lost. The other nodes are removed and
    must never return with their old state: two of them could form a majority and start
    every resource a second time.

    Examples:
      clusterctl cluster recover
    """
    status = session.status()
    own = status["node"]
    others = ", ".join(each["name"] for each in status["nodes"] if each["name"] != own)
    if session.may_ask:
        session.inform(
            f"{others} must be powered off or reinstalled, and must never run again"
            " with the old cluster data."
        )
    session.confirm(
        f"Type {own} to continue with this node alone",
        f"pass --yes to confirm that the other nodes ({others}) are permanently off",
        expected=own,
    )
    document = cast("RecoveryDocument", session.change("cluster-recover", {}))
    text = f"{own} continues alone; removed: {others}"
    hint = "To add another node: clusterctl cluster token"
    session.print_result(RecoveryDocument, document, text, hint)


@click.command(cls=Command)
@session_options()
@direct_change("delete the cluster on all nodes")
def destroy(session: Session) -> None:
    """Delete the cluster and its configuration on all nodes.

    Requires quorum, and all resources must be stopped. Each node also deletes its
    secrets and saved scheduler inputs. To keep the configuration and the secrets, run
    `cluster backup` first. A daemon that is still waiting to take part can destroy only
    a cluster without other members, and stops no clone instance.

    Examples:
      clusterctl cluster stop --wait
      clusterctl cluster destroy
    """
    name = _cluster_name(session)
    session.confirm(
        f"The cluster will be deleted on all nodes. Type {name} to confirm",
        f"cluster {name} would be deleted on all nodes; pass --yes to confirm",
        expected=name,
    )
    response = session.change("cluster-destroy", {}, DESTROY_TIMEOUT)
    document = cast("DestructionDocument", response)
    leave = "clusterctl cluster leave --override quorum"
    hints = [
        f"{e} was unreachable; run on that node: {leave}" for e in document["missed"]
    ]
    if hints:
        hints.append(
            "Then delete the secrets on each unreachable node (/etc/clusterd/secrets)."
        )
    session.print_result(
        DestructionDocument, document, f"cluster {name} destroyed", *hints
    )


def _cluster_name(session: Session) -> str:
    """Return the cluster's name, which a waiting daemon gives only with its version."""
    known = cast("dict[str, str]", session.query("version"))["cluster"]
    return known or session.status()["cluster"]
