"""`clusterctl user token` and `clusterctl ui`: credentials for the web process."""

import time
from typing import TypedDict, cast
from urllib.parse import urlsplit

import click

from clusterd.api.protocol import WEB_PORT, Json
from clusterd.api.responses import NewUserTokenDocument, UserTokenDocument
from clusterd.cli.click_types import Command
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.durations import format_clock
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import Duration, session_options
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session, now_wall

ROLES = ("read", "operate", "admin")


class RevokedUserTokenDocument(TypedDict):
    """The user token that was revoked."""

    id: str


class LoginLinkDocument(TypedDict):
    """A link with which one browser can log in until `expires_wall`."""

    url: str
    user: str
    role: str
    expires_wall: float


@click.command(cls=Command)
@click.argument("name", required=False)
@click.option(
    "--only", type=click.Choice(["load-balancers"]),
    help="Accept the token only for load balancers, as for OpenStack's clients.",
)  # fmt: skip
@click.option(
    "--valid-for", type=Duration(),
    help="Lifetime of the token, at most that of the user.  [default: 90d]",
)  # fmt: skip
@click.option(
    "--list", "is_list", is_flag=True,
    help="List the unexpired tokens and browser sessions, or those of NAME.",
)  # fmt: skip
@click.option(
    "--revoke", metavar="ID", help="Revoke the token or session with this ID."
)
@session_options()
@direct_change("create a token for user {name}", revoke="revoke token {revoke}")
def token(
    session: Session,
    name: str | None,
    only: str | None,
    valid_for: float | None,
    revoke: str | None,
    *,
    is_list: bool,
) -> None:
    """Create a token with which a program acts as user NAME over HTTP.

    The token is printed once; the cluster stores only its digest. Removing or
    recreating the user revokes it.

    Examples:
      clusterctl user token alice
      clusterctl user token terraform --only load-balancers --valid-for 30d
      clusterctl user token --list
      clusterctl user token --revoke 3fa94c01b7de
    """
    protect_stdout()
    has_limits = only is not None or valid_for is not None
    if revoke is not None and not (name or has_limits or is_list):
        session.change("user-token-revoke", {"id": revoke})
        revoked = RevokedUserTokenDocument(id=revoke)
        session.print_result(
            RevokedUserTokenDocument, revoked, f"token {revoke} revoked"
        )
    elif is_list and revoke is None and not has_limits:
        _list_tokens(session, name)
    elif name and revoke is None and not is_list:
        args: dict[str, Json] = {"name": name, "only": only, "valid_for": valid_for}
        created = cast("NewUserTokenDocument", session.change("user-token", args))
        hint = (
            f"Token {created['id']} has role {created['role']} and expires"
            f" {_expiry(created)}. It is not shown again."
        )
        session.print_result(NewUserTokenDocument, created, created["token"], hint)
    else:
        raise CommandLineError(
            "specify one of: NAME [--only ...] [--valid-for ...], --list [NAME] and"
            " --revoke ID"
        )


def _list_tokens(session: Session, name: str | None) -> None:
    tokens: list[UserTokenDocument]
    tokens = session.query_list("user-tokens", "tokens", {"name": name})
    rows = [
        [e["id"], e["user"], e["role"], e["type"], e["only"] or "-", _expiry(e)]
        for e in tokens
    ]
    header = ["ID", "USER", "ROLE", "TYPE", "ONLY", "EXPIRES"]
    session.print_rows(UserTokenDocument, tokens, header, rows, "no user tokens")


@click.command(cls=Command)
@click.option(
    "--url", metavar="URL", default=f"http://127.0.0.1:{WEB_PORT}", show_default=True,
    help="Address at which your browser reaches clusterd-web, on any node.",
)  # fmt: skip
@click.option(
    "--role", type=click.Choice(ROLES),
    help="Role of the session, at most your own.  [default: your own]",
)  # fmt: skip
@click.option(
    "--valid-for", type=Duration(),
    help="Time within which the link must be opened, at most 1h.  [default: 60s]",
)  # fmt: skip
@session_options()
@direct_change("create a login link for {url}")
def ui(session: Session, url: str, role: str | None, valid_for: float | None) -> None:
    """Print a link that logs one browser in to the dashboard.

    The link works once, and the session lasts 12 hours. The dashboard is served by
    clusterd-web, by default only on a node's loopback address; from another machine,
    forward the port with `ssh -L`. Creating a link needs quorum. Without quorum, paste
    a token from `user token` into the login page.

    Examples:
      clusterctl ui
      clusterctl ui --role read
      clusterctl ui --url https://node1.example.org:7440
    """
    protect_stdout()
    base = _base_url(url)
    args: dict[str, Json] = {"role": role, "valid_for": valid_for}
    code = cast("NewUserTokenDocument", session.change("login-code", args))
    link = LoginLinkDocument(
        url=f"{base}/login#code={code['token']}",
        user=code["user"],
        role=code["role"],
        expires_wall=code["expires_wall"],
    )
    hint = (
        f"The link works once, until {_expiry(code)}, for {code['user']} with role"
        f" {code['role']}. If the page does not load:"
        " systemctl enable --now clusterd-web"
    )
    session.print_result(LoginLinkDocument, link, link["url"], hint)


def _base_url(url: str) -> str:
    try:
        parts = urlsplit(url.rstrip("/"))
    except ValueError:
        parts = urlsplit("")
    if parts.scheme not in ("http", "https") or not parts.netloc or any(parts[2:]):
        raise CommandLineError(
            f"invalid URL `{url}`; example: https://node1.example.org:{WEB_PORT}"
        )
    return parts.geturl()


def _expiry(document: UserTokenDocument) -> str:
    return format_clock(document["expires_wall"], now_wall(), time.localtime)
