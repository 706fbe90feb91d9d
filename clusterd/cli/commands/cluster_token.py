"""`clusterctl cluster token`: create, list and revoke join tokens."""

import time
from typing import TypedDict, cast

import click

from clusterd.api.protocol import Json
from clusterd.api.responses import ListedTokenDocument, TokenDocument
from clusterd.cli.click_types import Command
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.durations import format_clock, format_span
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import Duration, session_options
from clusterd.cli.private_files import protect_stdout
from clusterd.cli.session import Session, now_wall


class RevokedTokenDocument(TypedDict):
    """The join token that was revoked."""

    id: str


@click.command(cls=Command)
@click.option(
    "--valid-for", type=Duration(), default=3600.0, show_default="1h",
    help="Lifetime of the token.",
)  # fmt: skip
@click.option(
    "--count", type=click.IntRange(1, 16), default=1,
    help="Number of tokens to create; they are printed one per line.",
)  # fmt: skip
@click.option(
    "--witness", is_flag=True,
    help="Enrol a witness, which only votes and gets no CA key or secrets.",
)  # fmt: skip
@click.option(
    "--remote", is_flag=True,
    help="Enrol remote members, which run resources but get no vote, log or CA key.",
)  # fmt: skip
@click.option(
    "--uses", type=click.IntRange(min=1), metavar="N",
    help="Number of remote members that can join with the token.  [default: 1]",
)  # fmt: skip
@click.option(
    "--label", "labels", metavar="NAME=VALUE", multiple=True,
    help="Label for each remote member that joins with the token; repeatable.",
)  # fmt: skip
@click.option("--list", "is_list", is_flag=True, help="List the unexpired tokens.")
@click.option("--revoke", metavar="ID", help="Revoke the token with this ID.")
@session_options()
@direct_change("create a join token", revoke="revoke join token {revoke}")
def token(
    session: Session,
    valid_for: float,
    count: int,
    uses: int | None,
    labels: tuple[str, ...],
    revoke: str | None,
    *,
    witness: bool,
    remote: bool,
    is_list: bool,
) -> None:
    """Create a token with which a new node can join the cluster.

    The token decides what kind of member the node becomes. It admits one node, unless
    it is for remote members and has --uses.

    Examples:
      clusterctl cluster token
      clusterctl cluster token --valid-for 10min --count 2
      clusterctl cluster token --witness
      clusterctl cluster token --remote --uses 100 --label role=compute
      clusterctl cluster token --list
      clusterctl cluster token --revoke 3fa94c01b7de
    """
    protect_stdout()
    creates = bool(witness or remote or uses or labels or count > 1)
    if (witness and remote) or creates + is_list + (revoke is not None) > 1:
        raise CommandLineError(
            "specify only one of --witness, --remote, --list and --revoke"
        )
    if is_list:
        _list_tokens(session)
    elif revoke is not None:
        session.change("cluster-token-revoke", {"id": revoke})
        revoked = RevokedTokenDocument(id=revoke)
        session.print_result(RevokedTokenDocument, revoked, f"token {revoke} revoked")
    else:
        args: dict[str, Json] = {"valid_for": valid_for}
        if witness or remote:
            args["kind"] = "remote" if remote else "witness"
        if uses or labels:
            args |= {"uses": uses, "labels": list(labels)}
        _create_tokens(session, args, count, uses or 1)


def _create_tokens(
    session: Session, args: dict[str, Json], count: int, uses: int
) -> None:
    tokens = [
        cast("TokenDocument", session.change("cluster-token", args))
        for _ in range(count)
    ]
    if "kind" in args and "id" not in tokens[0]:
        # Version 0.1.0 ignores arguments that it does not know.
        raise CommandLineError(
            "the running daemon can only create tokens for full members; upgrade it"
        )
    if session.is_data_output and count == 1:
        session.print_document(TokenDocument, tokens[0])
    elif session.is_data_output:
        session.print_list(TokenDocument, tokens)
    else:
        session.write("\n".join(each["token"] for each in tokens))
        joins = "one join" if uses == 1 else f"{uses} joins"
        until = _expiry(tokens[0]["expires_wall"])
        session.inform(f"the token is valid for {joins}, until {until}")


def _list_tokens(session: Session) -> None:
    tokens: list[ListedTokenDocument] = session.query_list("cluster-tokens", "tokens")
    rows = [
        (
            each["id"],
            each["kind"],
            f"{each['uses_left']} of {each['uses']}",
            _expiry(each["expires_wall"]),
            each["author"],
            ",".join(f"{name}={value}" for name, value in each["labels"].items()),
        )
        for each in tokens
    ]
    header = ["ID", "KIND", "USES LEFT", "EXPIRES", "AUTHOR", "LABELS"]
    session.print_rows(ListedTokenDocument, tokens, header, rows, "no join tokens")


def _expiry(end: float) -> str:
    now = now_wall()
    return f"{format_clock(end, now, time.localtime)} ({format_span(end - now)})"
