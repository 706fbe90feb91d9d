"""`clusterctl node convert`: turn non-voting members into remote members."""

from typing import cast

import click

from clusterd.api.protocol import Json
from clusterd.cli.click_types import Command
from clusterd.cli.commands.cluster_key import (
    ROTATE_TIMEOUT,
    ROTATION_EFFECT,
    AuthorityDocument,
    print_rotation,
)
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.options import complete_nodes, session_options
from clusterd.cli.session import Session

_SECONDS_PER_NODE = 40.0


class ConversionDocument(AuthorityDocument):
    """The converted nodes, the CA rotation, and the `secrets` that the nodes knew.

    `skipped` are those of `nodes` that already were remote members.
    """

    nodes: list[str]
    skipped: list[str]
    secrets: list[str]
    warnings: list[str]


@click.command(cls=Command)
@click.argument("names", nargs=-1, required=True, shell_complete=complete_nodes)
@click.option(
    "--override", type=click.Choice(["placement", "remotes"]), multiple=True,
    help="Skip a safety check. placement: convert even if resources must leave the"
    " node;"
    " remotes: as for `cluster key rotate`.",
)  # fmt: skip
@session_options()
@direct_change("convert {names} to remote members and rotate the CA")
def convert(
    session: Session, names: tuple[str, ...], override: tuple[str, ...], *, yes: bool
) -> None:
    """Convert non-voting members to remote members, and rotate the cluster CA.

    Each node deletes its Raft log, the CA key and the secrets that its resources do not
    use. Its clones keep running; an exclusive resource on it may restart. A remote
    member runs only resources that select it with a location constraint. Run this on a
    voter.

    Examples:
      clusterctl quorum vote compute1 off
      clusterctl node convert compute1 compute2 --yes
    """
    if not yes:
        session.confirm(
            f"The CA is rotated, so {ROTATION_EFFECT}. Convert {', '.join(names)}?",
            f"the CA would be rotated, so {ROTATION_EFFECT}; pass --yes to confirm",
        )
    args: dict[str, Json] = {"nodes": list(names), "override": list(override)}
    timeout = ROTATE_TIMEOUT + _SECONDS_PER_NODE * len(names)
    done = cast("ConversionDocument", session.change("node-convert", args, timeout))
    if session.is_data_output:
        session.print_document(ConversionDocument, done)
        return
    for name in done["nodes"]:
        verb = "was already" if name in done["skipped"] else "is"
        session.write(f"{name} {verb} a remote member")
    print_rotation(session, done)
    for warning in done["warnings"]:
        session.inform(warning)
    # A skipped node may have been converted by an interrupted run, or joined as remote.
    converted = [each for each in done["nodes"] if each not in done["skipped"]]
    who = ", ".join(converted) or "a node that was once a full member"
    session.inform(
        f"{who} held the whole configuration and all secrets:"
        " replace the passwords in the configuration"
    )
    for name in done["secrets"]:
        session.inform(f"replace secret {name}: clusterctl secret set {name}")
