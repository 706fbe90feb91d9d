"""`clusterctl cluster key rotate`: replace the cluster's CA key and certificate."""

from typing import TypedDict, cast

import click

from clusterd.cli.click_types import Group
from clusterd.cli.options import session_options, yes_option
from clusterd.cli.session import Session

ROTATE_TIMEOUT = 20.0


class AuthorityDocument(TypedDict):
    """The new CA's fingerprint, and the `users` who need new access files."""

    fingerprint: str
    users: list[str]


@click.group(cls=Group)
def key() -> None:
    """Rotate the cluster CA.

    Node certificates need no maintenance: each is renewed halfway through its lifetime.

    Examples:
      clusterctl cluster key rotate
    """


@key.command()
@yes_option
@session_options()
def rotate(session: Session, *, yes: bool) -> None:
    """Create a new CA and stop trusting the old one.

    Use this after a machine was stolen or given away, because every node holds the CA
    key. All nodes must be online; resources keep running. Remote users need new
    credentials, and unused join tokens become invalid.

    Examples:
      clusterctl node remove node3         remove the lost machine first
      clusterctl cluster key rotate --yes
    """
    if not yes:
        session.confirm(
            "Remote users will need new access files (credentials). Proceed?",
            "remote users would need new access files (credentials); pass --yes to"
            " confirm",
        )
    response = cast(
        "AuthorityDocument", session.change("rotate-keys", {}, ROTATE_TIMEOUT)
    )
    if session.is_data_output:
        session.print_document(AuthorityDocument, response)
    else:
        session.write(f"new CA, fingerprint {response['fingerprint']}")
        for each in response["users"]:
            session.inform(
                f"user {each} needs new credentials: clusterctl user create {each}"
            )
