"""`clusterctl cluster` and its `init`, `join` and `leave`."""

import sys
from pathlib import Path
from typing import NotRequired, TypedDict, cast

import click

from clusterd.api.protocol import Json
from clusterd.cli.click_types import Group
from clusterd.cli.commands.cluster_health import health, info
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.errors import CommandLineError, os_error_text
from clusterd.cli.options import session_options
from clusterd.cli.session import Session

MEMBERSHIP_TIMEOUT = 30.0
"""Seconds to generate keys, fetch certificates and catch up with the log."""
_NAME = click.option("--name", help="Name of this node.  [default: the host name]")
_ADDRESS = click.option(
    "--address", metavar="HOST[:PORT]", multiple=True,
    help="Address at which other nodes reach this one; repeat for redundant network"
    " links.",
)  # fmt: skip


class MembershipDocument(TypedDict):
    """The cluster that a node created or joined."""

    cluster: str
    node: str
    fingerprint: str
    members: list[str]
    remote: NotRequired[bool]


class LeaveDocument(TypedDict):
    """The cluster that a node left. `alone`: no other member was notified."""

    cluster: str
    node: str
    index: int
    alone: bool


@click.group(cls=Group)
def cluster() -> None:
    """Create, join, check, stop and upgrade the cluster.

    Examples:
      clusterctl cluster health
      clusterctl cluster init --cluster prod --address 10.0.0.1
      clusterctl cluster token
      clusterctl cluster join TOKEN --address 10.0.0.2
    """


cluster.add_command(health)
cluster.add_command(info)
cluster.add_lazy_commands(
    "cluster_lifecycle", "start", "stop", "hand-over", "recover", "destroy", "rename"
)
cluster.add_lazy_commands("cluster_backup", "backup", "restore", "confirm-restore")
cluster.add_lazy_commands("cluster_token", "token")
cluster.add_lazy_commands("cluster_key", "key")
cluster.add_lazy_commands("cluster_timing", "timing")
cluster.add_lazy_commands("cluster_upgrade", "upgrade")


@cluster.command()
@click.option("--cluster", "cluster_name", help="Name of the cluster.")
@_NAME
@_ADDRESS
@click.option(
    "--timing",
    help="Timing profile, which sets how soon an unresponsive node is declared lost:"
    " ultrafast (0.2 s), fastest (0.35 s), fast (0.6 s), default (2 s) or slow (8 s)."
    " If omitted, the profile is `fast` when the daemon has real-time priority.",
)
@session_options()
@direct_change("create a cluster on this node")
def init(
    session: Session,
    cluster_name: str | None,
    name: str | None,
    address: tuple[str, ...],
    timing: str | None,
) -> None:
    """Create a cluster with this node as its first member, and generate its CA.

    On a terminal, prompts for missing values; press Enter to accept the default.

    Examples:
      clusterctl cluster init
      clusterctl cluster init --cluster prod --address 10.0.0.1
      clusterctl cluster init --address 10.0.0.1 --address 10.1.0.1
    """
    addresses = ",".join(address)
    if session.is_interactive and cluster_name is None:
        cluster_name = click.prompt("Name of the cluster", default="cluster", err=True)
        addresses = addresses or click.prompt(
            "Address at which other nodes reach this one (empty: automatic)",
            default="", show_default=False, err=True,
        )  # fmt: skip
    args: dict[str, Json] = {
        "cluster": cluster_name,
        "name": name,
        "address": addresses,
        "timing": timing,
    }
    response = session.change("cluster-init", args, MEMBERSHIP_TIMEOUT)
    membership = cast("MembershipDocument", response)
    if session.is_data_output:
        session.print_document(MembershipDocument, membership)
        return
    session.write(f"cluster {membership['cluster']} created on {membership['node']}")
    if membership["fingerprint"]:
        session.write(f"CA fingerprint {membership['fingerprint']}")
    session.inform("To add another node: clusterctl cluster token")


@cluster.command()
@click.argument("token")
@_NAME
@_ADDRESS
@click.option(
    "--witness",
    is_flag=True,
    help="Join as a witness, which votes but never runs resources.",
)
@session_options()
@direct_change("join this node to a cluster")
def join(
    session: Session,
    token: str,
    name: str | None,
    address: tuple[str, ...],
    *,
    witness: bool,
) -> None:
    """Join the cluster that issued TOKEN (- reads stdin, @FILE reads a file).

    Examples:
      clusterctl cluster join TOKEN --address 10.0.0.2
      clusterctl cluster join TOKEN --witness
      ssh node1 clusterctl cluster token | clusterctl cluster join -
    """
    args: dict[str, Json] = {
        "token": _read_token(token),
        "name": name,
        "address": ",".join(address),
        "witness": witness,
    }
    response = session.change("cluster-join", args, MEMBERSHIP_TIMEOUT)
    joined = cast("MembershipDocument", response)
    members = ", ".join(joined["members"])
    role = " as a remote member; its voters" if joined.get("remote") else ""
    text = f"{joined['node']} joined cluster {joined['cluster']}{role}: {members}"
    session.print_result(MembershipDocument, joined, text)


@cluster.command()
@click.option(
    "--override", type=click.Choice(["quorum", "last-home"]), multiple=True,
    help="Skip a safety check. quorum: leave even if the cluster loses quorum;"
    " last-home: leave even if a resource has no other eligible node.",
)  # fmt: skip
@session_options()
@direct_change("remove this node from the cluster")
def leave(session: Session, override: tuple[str, ...], *, yes: bool) -> None:
    """Remove this node from the cluster; its resources move or stop.

    If a majority is permanently lost, `--override quorum` lets the node leave anyway,
    so that a new cluster can be created here. On a node that was already removed, the
    command only deletes the local data.

    Examples:
      clusterctl standby node3             drain the node first
      clusterctl cluster leave --yes
    """
    if not yes:
        session.confirm(
            "This node will leave the cluster permanently. Proceed?",
            "this node would leave the cluster permanently; pass --yes to confirm",
        )
    args: dict[str, Json] = {"override": list(override)}
    response = session.change("cluster-leave", args, MEMBERSHIP_TIMEOUT)
    left = cast("LeaveDocument", response)
    if session.is_data_output:
        session.print_document(LeaveDocument, left)
    else:
        session.write(f"{left['node']} left cluster {left['cluster']}")
        if left["alone"]:
            hint = f"clusterctl node remove {left['node']}"
            session.inform(
                "the other nodes were not notified; if any remain, run on one of them:"
                f" {hint}"
            )
            session.inform(
                "clone instances that ran here were not stopped; stop them yourself"
            )


def _read_token(text: str) -> str:
    """Read the token from stdin or a file if requested, which keeps it out of `ps`."""
    if text == "-":
        return sys.stdin.readline().strip()
    if not text.startswith("@"):
        return text
    try:
        return Path(text[1:]).read_text().strip()
    except OSError as error:
        raise CommandLineError(f"{text[1:]}: {os_error_text(error)}") from None
