"""`clusterctl user`: manage users for remote access."""

import time
from typing import cast

import click

from clusterd.api.protocol import Json
from clusterd.api.responses import (
    AccessDocument,
    CallerDocument,
    RemovalDocument,
    UserDocument,
)
from clusterd.cli.click_types import Group
from clusterd.cli.commands.user_token import ROLES, token
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.durations import format_clock
from clusterd.cli.options import FORMATS, Duration, session_options
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session, now_wall


@click.group(cls=Group)
def user() -> None:
    """Manage users for remote access.

    Role `read` can view everything except data that may contain secrets. `operate`
    can also move resources, put nodes in standby and clear failures. `admin` can do
    everything.

    Examples:
      clusterctl user create alice --role operate > alice.access
      clusterctl user remove alice
    """


user.add_command(token)


@user.command()
@click.argument("name")
@click.option(
    "--role", type=click.Choice(ROLES), default=ROLES[0], show_default=True,
    help="Access role, which determines the commands that the user may run.",
)  # fmt: skip
@click.option(
    "--valid-for",
    type=Duration(),
    help="How long the user's credentials (access file) stay valid.  [default: one"
    " year]",
)
@session_options("table", "json", "yaml")
@direct_change("create or replace user {name} with role {role}")
def create(session: Session, name: str, role: str, valid_for: float | None) -> None:
    """Create user NAME and print their access file (credentials).

    For an existing user, the role and the access file are replaced, and their tokens
    are revoked.

    Examples:
      clusterctl user create alice --role operate > alice.access
      clusterctl user create grafana --valid-for 90d > grafana.access
    """
    protect_stdout()
    args: dict[str, Json] = {"name": name, "role": role, "valid_for": valid_for}
    created = cast("AccessDocument", session.change("user-create", args))
    hint = "On the client, run: clusterctl context add FILE"
    hint = f"User {name} has role {role}. {hint}"
    session.print_result(AccessDocument, created, created["access"].rstrip(), hint)


@user.command("list")
@session_options(*FORMATS)
def list_users(session: Session) -> None:
    """List the users with remote access.

    Examples:
      clusterctl user list
    """
    users: list[UserDocument] = session.query_list("users", "users")
    now = now_wall()
    rows = [
        [
            each["name"],
            each["role"],
            format_clock(each["expires_wall"], now, time.localtime)
            + (" (expired)" if each["expires_wall"] <= now else ""),
        ]
        for each in users
    ]
    header = ["NAME", "ROLE", "EXPIRES"]
    session.print_rows(UserDocument, users, header, rows, "no remote users")


@user.command()
@click.argument("name")
@session_options()
@direct_change("remove user {name}")
def remove(session: Session, name: str) -> None:
    """Remove a user and revoke their access immediately.

    Examples:
      clusterctl user remove alice
    """
    response = cast("RemovalDocument", session.change("user-remove", {"name": name}))
    session.print_result(RemovalDocument, response, f"user {name} removed")


@user.command()
@session_options(*FORMATS)
def whoami(session: Session) -> None:
    """Show your user name and access role.

    Examples:
      clusterctl user whoami
      clusterctl --context prod user whoami
    """
    response = cast("CallerDocument", session.query("whoami"))
    text = f"{response['name']}, role {response['role']} ({response['origin']})"
    session.print_result(CallerDocument, response, text)
