"""`clusterctl cluster key`: rotate the cluster CA."""

from typing import TypedDict, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Group
from clusterd.cli.errors import CommandLineError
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
def rotate(session: Session, *, yes: bool) -> int:
    """Create a new CA and stop trusting the old one.

    Use this after a machine was stolen or given away, because every member holds the CA
    key. All members must be online; resources keep running. Users need new access
    files, and unused join tokens become invalid.

    Examples:
      clusterctl node remove node3         remove the lost machine first
      clusterctl cluster key rotate --yes
    """
    if not yes:
        if not session.is_interactive:
            raise CommandLineError(
                "remote users would need new access files; pass --yes to confirm"
            )
        question = "Remote users will need new access files. Proceed?"
        click.confirm(question, abort=True, err=True)
    limit = session.timeout or ROTATE_TIMEOUT
    response = cast(
        "AuthorityDocument", session.client().request("rotate-keys", {}, limit)
    )
    if session.is_data_output:
        session.print_document(AuthorityDocument, response)
    else:
        session.write(f"new CA, fingerprint {response['fingerprint']}")
        for each in response["users"]:
            session.inform(
                f"{each} needs a new access file: clusterctl user create {each}"
            )
    return int(Exit.DONE)
