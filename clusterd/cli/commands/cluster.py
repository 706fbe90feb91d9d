"""`clusterctl cluster`: init, join, leave, token; other verbs are borrowed."""

import sys
import time
from pathlib import Path
from typing import TypedDict, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.commands.cluster_views import health, info
from clusterd.cli.durations import clock_text, span_text
from clusterd.cli.options import Duration, UsageFault, session_options
from clusterd.cli.session import Session, now_wall
from clusterd.cli.verb import Noun

JOIN_SECONDS = 30.0
"""Making keys, fetching certificates and catching up with the log take their time."""


class MembershipDocument(TypedDict):
    """The cluster that a node founded or joined."""

    cluster: str
    node: str
    fingerprint: str
    members: list[str]


class LeaveDocument(TypedDict):
    """The cluster that a node left. `alone`: nobody could be told."""

    cluster: str
    node: str
    index: int
    alone: bool


class TokenDocument(TypedDict):
    """What lets one machine in, once."""

    token: str
    expires_wall: float


@click.group(cls=Noun)
def cluster() -> None:
    """Found, join and leave a cluster; examine it.

    Examples:
      clusterctl cluster health
      clusterctl cluster init --cluster prod --address 10.0.0.1
      clusterctl cluster token
      clusterctl cluster join TOKEN --address 10.0.0.2
    """


cluster.add_command(health)
cluster.add_command(info)
cluster.borrow(
    "clusterd.cli.commands.cluster_running",
    "start",
    "stop",
    "hand-over",
    "recover",
    "destroy",
    "rename",
)
cluster.borrow("clusterd.cli.commands.cluster_key", "key")
cluster.borrow("clusterd.cli.commands.cluster_upgrade", "upgrade")


@cluster.command()
@click.option("--cluster", "cluster_name", help="What the cluster is called.")
@click.option("--name", help="This node's name; default: the host's.")
@click.option(
    "--address", metavar="HOST[:PORT]", multiple=True,
    help="Where the others reach it; again for each further link.",
)  # fmt: skip
@click.option(
    "--timing",
    help="How soon a silent node is given up: fastest (0.7 s), fast (1.1 s), default "
    "(3.2 s) or slow (12 s); without it, fast where the daemon has real-time priority.",
)
@session_options()
def init(
    session: Session,
    cluster_name: str | None,
    name: str | None,
    address: tuple[str, ...],
    timing: str | None,
) -> int:
    """Found a cluster: this node is its first member, and makes its CA.

    On a terminal it asks for what no option says; Enter takes what is offered.

    Examples:
      clusterctl cluster init
      clusterctl cluster init --cluster prod --address 10.0.0.1
      clusterctl cluster init --address 10.0.0.1 --address 10.1.0.1
    """
    reached_at = ",".join(address)
    if session.is_terminal and cluster_name is None:
        cluster_name = click.prompt("Name of the cluster", default="cluster", err=True)
        reached_at = reached_at or click.prompt(
            "Address where the other nodes reach this one (empty: choose it)",
            default="", show_default=False, err=True,
        )  # fmt: skip
    args: dict[str, Json] = {
        "cluster": cluster_name,
        "name": name,
        "address": reached_at,
        "timing": timing,
    }
    answer = _slow(session, "cluster-init", args)
    made = cast("MembershipDocument", answer)
    if session.is_data:
        session.data(MembershipDocument, made)
        return int(Exit.DONE)
    session.write(f"cluster {made['cluster']} begins on {made['node']}")
    if made["fingerprint"]:
        session.write(f"CA fingerprint {made['fingerprint']}")
    session.say("To let another node in: clusterctl cluster token")
    return int(Exit.DONE)


@cluster.command()
@click.argument("token")
@click.option("--name", help="This node's name; default: the host's.")
@click.option(
    "--address", metavar="HOST[:PORT]", multiple=True,
    help="Where the others reach it; again for each further link.",
)  # fmt: skip
@click.option("--witness", is_flag=True, help="Only vote: run no resource, ever.")
@session_options()
def join(
    session: Session,
    token: str,
    name: str | None,
    address: tuple[str, ...],
    *,
    witness: bool,
) -> int:
    """Join the cluster that made TOKEN (- reads it from stdin, @FILE from a file).

    Examples:
      clusterctl cluster join TOKEN --address 10.0.0.2
      clusterctl cluster join TOKEN --witness
      ssh node1 clusterctl cluster token | clusterctl cluster join -
    """
    args: dict[str, Json] = {
        "token": _secret(token),
        "name": name,
        "address": ",".join(address),
        "witness": witness,
    }
    answer = _slow(session, "cluster-join", args)
    joined = cast("MembershipDocument", answer)
    if session.is_data:
        session.data(MembershipDocument, joined)
        return int(Exit.DONE)
    members = ", ".join(joined["members"])
    session.write(f"{joined['node']} joined cluster {joined['cluster']}: {members}")
    return int(Exit.DONE)


@cluster.command()
@click.option(
    "--override", type=click.Choice(["quorum", "last-home"]), multiple=True,
    help="Leave although that would be lost.",
)  # fmt: skip
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@session_options()
def leave(session: Session, override: tuple[str, ...], *, yes: bool) -> int:
    """Leave the cluster for good: what runs here stops or moves.

    Where most members are lost for ever, `--override quorum` leaves without them, so
    that a new cluster can begin here. On a node that was removed, this only deletes
    the local data.

    Examples:
      clusterctl standby node3             empty it first, then
      clusterctl cluster leave --yes
    """
    if not yes:
        if not session.is_terminal:
            raise UsageFault("this node would leave for good; say --yes if you mean it")
        click.confirm("This node leaves for good. Proceed?", abort=True, err=True)
    answer = _slow(session, "cluster-leave", {"override": list(override)})
    left = cast("LeaveDocument", answer)
    if session.is_data:
        session.data(LeaveDocument, left)
    else:
        session.write(f"{left['node']} left cluster {left['cluster']}")
        if left["alone"]:
            hint = f"clusterctl node remove {left['node']}"
            session.say(f"nobody was told; if others are left, there: {hint}")
    return int(Exit.DONE)


@cluster.command()
@click.option(
    "--valid-for", type=Duration(), default=3600.0, show_default="1h",
    help="How long it may be used.",
)  # fmt: skip
@click.option(
    "--count", type=click.IntRange(1, 16), default=1, help="How many, one each line."
)
@session_options()
def token(session: Session, valid_for: float, count: int) -> int:
    """Make a token that lets one machine in, once.

    Examples:
      clusterctl cluster token
      clusterctl cluster token --valid-for 10min --count 2
    """
    args: dict[str, Json] = {"valid_for": valid_for}
    made = [
        cast("TokenDocument", session.change("cluster-token", args))
        for _ in range(count)
    ]
    if session.is_data and count == 1:
        session.data(TokenDocument, made[0])
        return int(Exit.DONE)
    if session.is_data:
        session.items(TokenDocument, made)
        return int(Exit.DONE)
    for each in made:
        session.write(each["token"])
    end, now = made[0]["expires_wall"], now_wall()
    at = clock_text(end, now, time.localtime)
    session.say(f"valid once, until {at} ({span_text(end - now)})")
    return int(Exit.DONE)


def _slow(session: Session, verb: str, args: dict[str, Json]) -> Json:
    limit = session.timeout or JOIN_SECONDS
    return session.client().request(verb, args, limit)


def _secret(text: str) -> str:
    """Return a secret that need not stand in the list of processes."""
    if text == "-":
        return sys.stdin.readline().strip()
    if not text.startswith("@"):
        return text
    try:
        return Path(text[1:]).read_text().strip()
    except OSError as error:
        raise UsageFault(f"{text[1:]}: {(error.strerror or '').lower()}") from None
