"""`clusterctl cluster key rotate`: replace the cluster's CA key and certificate."""

from typing import NotRequired, TypedDict, cast

import click

from clusterd.api.protocol import Json
from clusterd.cli.click_types import Group
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.options import session_options
from clusterd.cli.session import Session

ROTATE_TIMEOUT = 120.0
ROTATION_EFFECT = (
    "remote users need new access files (credentials), and offline remote members must"
    " join again"
)


class AuthorityDocument(TypedDict):
    """The new CA's fingerprint, and the `users` who need new access files.

    `left_out` are the remote members that must join again.
    """

    fingerprint: str
    users: list[str]
    left_out: NotRequired[list[str]]


@click.group(cls=Group)
def key() -> None:
    """Rotate the cluster CA.

    Node certificates need no maintenance: each is renewed halfway through its lifetime.

    Examples:
      clusterctl cluster key rotate
    """


@key.command()
@click.option(
    "--override", type=click.Choice(["remotes"]), multiple=True,
    help="Skip a safety check. remotes: also leave out online remote members that do"
    " not respond; they lose their leases.",
)  # fmt: skip
@session_options()
@direct_change("rotate the cluster CA")
def rotate(session: Session, override: tuple[str, ...], *, yes: bool) -> None:
    """Create a new CA and stop trusting the old one.

    Use this after a machine was stolen or given away, because every full member holds
    the CA key. All nodes must be online, except remote members: those that are not are
    left out and must join again. Resources keep running. Remote users need new
    credentials, and join tokens become invalid.

    Examples:
      clusterctl node remove node3         remove the lost machine first
      clusterctl cluster key rotate --yes
    """
    if not yes:
        session.confirm(
            f"After a rotation, {ROTATION_EFFECT}. Proceed?",
            f"after a rotation, {ROTATION_EFFECT}; pass --yes to confirm",
        )
    args: dict[str, Json] = {"override": list(override)} if override else {}
    response = cast(
        "AuthorityDocument", session.change("rotate-keys", args, ROTATE_TIMEOUT)
    )
    if session.is_data_output:
        session.print_document(AuthorityDocument, response)
    else:
        print_rotation(session, response)


def print_rotation(session: Session, rotation: AuthorityDocument) -> None:
    """Print the new CA, and who needs new credentials."""
    session.write(f"new CA, fingerprint {rotation['fingerprint']}")
    for each in rotation["users"]:
        session.inform(
            f"user {each} needs new credentials: clusterctl user create {each}"
        )
    if left_out := rotation.get("left_out"):
        session.write(f"left out: {', '.join(left_out)}")
        session.inform(
            "these remote members cannot connect until they have a new certificate: run"
            f" `clusterctl cluster token --remote --uses {len(left_out)}` here, and"
            " `clusterctl cluster join TOKEN` on each"
        )
