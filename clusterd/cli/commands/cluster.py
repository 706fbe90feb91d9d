"""`clusterctl cluster` and its `init`, `join`, `leave`, `timing`, `health`, `info`."""

import sys
import time
from pathlib import Path
from typing import TypedDict, Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import LeaveDocument, MembershipDocument, TimingDocument
from clusterd.cli.changes import ChangeOptions, run_change, wants_wait
from clusterd.cli.click_types import Group
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.durations import format_span
from clusterd.cli.errors import CommandLineError, file_errors
from clusterd.cli.layout import BLANK_LINE, Span, line, table
from clusterd.cli.options import DOCUMENT_FORMATS, change_command, session_options
from clusterd.cli.render.health import render_health
from clusterd.cli.session import HEALTH_TIMEOUT, Session
from clusterd.cli.waiting import WAIT_TIMEOUT, report_interrupt
from clusterd.host.inspection.other_software import active_firewall
from clusterd.state.documents import HealthDocument

MEMBERSHIP_TIMEOUT = 30.0
"""Seconds to generate keys, fetch certificates and catch up with the log."""
_NAME = click.option("--name", help="Name of this node.  [default: the host name]")
_ADDRESS = click.option(
    "--address", metavar="HOST[:PORT]", multiple=True,
    help="Address at which other nodes reach this one; repeat for redundant network"
    " links.",
)  # fmt: skip
_POLL_INTERVAL = 0.1
_OPEN_PORTS = {
    "firewalld": "firewall-cmd --permanent --add-service=clusterd &&"
    " firewall-cmd --reload",
    "ufw": "ufw allow clusterd",
}


class ClusterDocument(TypedDict):
    """A summary of the cluster, as seen by `node`."""

    cluster: str
    node: str
    members: list[str]
    votes: int
    may_fail: int
    coordinator: str | None
    term: int
    index: int
    config_version: int
    versions: list[str]


@click.group(cls=Group)
def cluster() -> None:
    """Create, join, check, stop and upgrade the cluster.

    Examples:
      clusterctl cluster health
      clusterctl cluster init --cluster prod --address 10.0.0.1
      clusterctl cluster token
      clusterctl cluster join TOKEN --address 10.0.0.2
    """


cluster.add_lazy_commands(
    "cluster_lifecycle", "start", "stop", "hand-over", "recover", "destroy", "rename"
)
cluster.add_lazy_commands("cluster_backup", "backup", "restore", "confirm-restore")
cluster.add_lazy_commands("cluster_token", "token")
cluster.add_lazy_commands("cluster_key", "key")
cluster.add_lazy_commands("cluster_upgrade", "upgrade")


@cluster.command()
@click.option("--cluster", "cluster_name", help="Name of the cluster.")
@_NAME
@_ADDRESS
@click.option(
    "--timing",
    help="Timing profile, which sets how soon an unresponsive node is declared lost:"
    " ultrafast (0.25 s), fastest (0.6 s), fast (1 s), default (3 s) or slow (12 s)."
    " If omitted, it is `default`, which survives network gaps of 2.5 s.",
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
    _advise_on_firewall(session)
    response = session.change("cluster-init", args, MEMBERSHIP_TIMEOUT)
    membership = cast("MembershipDocument", response)
    text = f"cluster {membership['cluster']} created on {membership['node']}"
    if membership["fingerprint"]:
        text += f"\nCA fingerprint {membership['fingerprint']}"
    session.print_result(
        MembershipDocument,
        membership,
        text,
        "To add another node: clusterctl cluster token",
    )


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
    _advise_on_firewall(session)
    response = session.change("cluster-join", args, MEMBERSHIP_TIMEOUT)
    joined = cast("MembershipDocument", response)
    members = ", ".join(joined["members"])
    role = " as a remote member; its voters" if joined.get("remote") else ""
    text = f"{joined['node']} joined cluster {joined['cluster']}{role}: {members}"
    session.print_result(MembershipDocument, joined, text)
    if "warning" in joined:
        session.inform(f"warning: {joined['warning']}")


def _advise_on_firewall(session: Session) -> None:
    firewall = active_firewall()
    if command := _OPEN_PORTS.get(firewall):
        session.inform(
            f"note: {firewall} is active; to open the cluster's default ports, run on"
            f" every node: {command}"
        )


@cluster.command()
@click.option(
    "--override", type=click.Choice(["quorum", "last-home"]), multiple=True,
    help="Skip a safety check. quorum: leave without a quorum, or as the last voter;"
    " last-home: leave even if a resource has no other eligible node.",
)  # fmt: skip
@session_options()
@direct_change("remove this node from the cluster")
def leave(session: Session, override: tuple[str, ...]) -> None:
    """Remove this node from the cluster; its resources move or stop.

    If a majority is permanently lost, `--override quorum` lets the node leave anyway,
    so that a new cluster can be created here. On a node that was already removed, the
    command only deletes the local data. That includes the secrets, except those of
    which no other copy may exist; they are named. Managed files stay.

    Examples:
      clusterctl standby node3             drain the node first
      clusterctl cluster leave --yes
    """
    session.confirm(
        "This node will leave the cluster permanently. Proceed?",
        "this node would leave the cluster permanently; pass --yes to confirm",
    )
    args: dict[str, Json] = {"override": list(override)}
    response = session.change("cluster-leave", args, MEMBERSHIP_TIMEOUT)
    left = cast("LeaveDocument", response)
    hints = []
    if left["alone"]:
        hints += [
            "the other nodes were not notified; if any remain, run on one of them:"
            f" clusterctl node remove {left['node']}",
            "clone instances that ran here were not stopped; stop them yourself",
        ]
    if kept := left.get("kept_secrets"):
        hints.append(
            "these secrets stay in /etc/clusterd/secrets, because no other node may"
            f" have them; delete them before you retire this host: {', '.join(kept)}"
        )
    text = f"{left['node']} left cluster {left['cluster']}"
    session.print_result(LeaveDocument, left, text, *hints)


def _read_token(text: str) -> str:
    """Read the token from stdin or a file if requested, which keeps it out of `ps`."""
    if text == "-":
        return sys.stdin.readline().strip()
    if not text.startswith("@"):
        return text
    with file_errors(text[1:]):
        token = Path(text[1:]).read_text().strip()
    if not token:
        raise CommandLineError(f"the token file {text[1:]} is empty")
    return token


@cluster.command()
@click.argument("profile", required=False)
@change_command
def timing(
    session: Session, profile: str | None, **options: Unpack[ChangeOptions]
) -> int:
    """Show or change the timing profile, which sets how soon a node is lost.

    PROFILE is ultrafast, fastest, fast, default or slow, optionally followed by
    `,drift=RATE` for clocks whose rate is off by more than 0.01. Nothing is restarted.
    The change is complete when every online node has confirmed it, which takes up to
    one lease of the old profile. Until then the longer timeouts apply.

    Examples:
      clusterctl cluster timing
      clusterctl cluster timing ultrafast --dry-run
      clusterctl cluster timing slow --wait
    """
    if profile is None:
        if options["dry_run"]:
            raise CommandLineError("--dry-run needs a PROFILE")
        _show_timing(session)
        return Exit.DONE
    args: dict[str, Json] = {"profile": profile}
    code = run_change(session, "timing-set", args, {**options, "no_wait": True})
    if options["dry_run"] or not wants_wait(session, options):
        return code
    try:
        return _wait_for_timing(session, options["wait_for"] or WAIT_TIMEOUT)
    except KeyboardInterrupt:
        return report_interrupt()


def _fetch_timing(session: Session) -> TimingDocument:
    return cast("TimingDocument", session.query("timing"))


def _show_timing(session: Session) -> None:
    found = _fetch_timing(session)
    rows = [
        ("heartbeat interval", f"{found['heartbeat']:g} s"),
        ("loss timeout", f"{found['loss']:g} s"),
        ("lease", f"{found['lease']:g} s"),
        ("wait for an address", f"{found['address_wait']:.2f} s"),
        ("clock drift", f"{100 * found['drift']:g} %"),
    ]
    if "longest_gap" in found:  # Not from a daemon before 0.4.0.
        rows.append(("longest network gap", f"{found['longest_gap']:g} s"))
    lines = (
        line(_timing_headline(found)),
        BLANK_LINE,
        *table(("SETTING", "VALUE"), rows),
    )
    session.print_result(TimingDocument, found, lines)


def _timing_headline(found: TimingDocument) -> str:
    if not found["previous"]:
        return f"timing profile {found['profile']} is in effect"
    return (
        f"timing profile is changing from {', '.join(found['previous'])} to"
        f" {found['profile']}; waiting for {', '.join(found['waiting_for'])}"
    )


def _wait_for_timing(session: Session, seconds: float) -> int:
    deadline = time.monotonic() + seconds
    while (found := _fetch_timing(session))["previous"] and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
    session.inform(_timing_headline(found))
    return Exit.TIMEOUT if found["previous"] else Exit.DONE


@cluster.command()
@session_options(*DOCUMENT_FORMATS, "tsv")
def health(session: Session) -> int:
    """Check all nodes for problems that put availability at risk.

    Checks network links, path MTU, clocks, votes, agents, fencing, versions,
    certificates, the disk, timing settings, the resources' programs, other cluster
    managers and TCP ports. Also works before the cluster is created. A summary of
    `status` is included: an error if that is FAILED, and a warning for other problems.
    Exits with 2 if there are errors.

    It also advises on watchdogs, stop timeouts, alerts, backups and the firewall. A
    bullet marks advice, or something that you must check yourself; in JSON, that is the
    verdict `ok` with a `next` step.

    Use it after setup and before maintenance. For resources and their failures, use
    `status`; for the cluster's name and size, `cluster info`.

    Examples:
      clusterctl cluster health
      clusterctl cluster health -o json
    """
    document = cast("HealthDocument", session.query("health", {}, HEALTH_TIMEOUT))
    if session.output == "tsv":
        session.print_tsv(document["checks"])
    else:
        lines = render_health(document, session.width)
        session.print_result(HealthDocument, document, lines)
    is_bad = any(each["verdict"] == "error" for each in document["checks"])
    return Exit.NO if is_bad else Exit.DONE


@cluster.command()
@session_options(*DOCUMENT_FORMATS)
def info(session: Session) -> None:
    """Show the cluster's name, nodes, votes and configuration version.

    It checks nothing. For resources and their failures, use `status`; for risks to
    availability, `cluster health`.

    Examples:
      clusterctl cluster info
    """
    status = session.status()
    quorum, config = status["quorum"], status["config"]
    spare = (quorum["expected"] - 1) // 2
    facts: ClusterDocument = {
        "cluster": status["cluster"],
        "node": status["node"],
        "members": [each["name"] for each in status["nodes"]],
        "votes": quorum["expected"],
        "may_fail": spare,
        "coordinator": status["coordinator"],
        "term": status["term"],
        "index": status["index"],
        "config_version": config["version"],
        "versions": sorted({each["version"] for each in status["nodes"]}),
    }
    if session.is_data_output:
        session.print_document(ClusterDocument, facts)
        return
    since = min(each["since_wall"] for each in status["nodes"])
    rows = [
        ("cluster", status["cluster"]),
        (
            "members",
            ", ".join(f"{e['name']} ({e['address']})" for e in status["nodes"]),
        ),
        ("votes", f"{quorum['expected']}; tolerated failures: {spare}"),
        ("coordinator", f"{status['coordinator'] or 'none'} (term {status['term']})"),
        ("configuration", f"v{config['version']} by {config['author'] or 'unknown'}"),
        ("log", f"entry {status['index']}"),
        ("membership", f"unchanged for {format_span(status['now_wall'] - since)}"),
        ("version", ", ".join(sorted({e["version"] or "?" for e in status["nodes"]}))),
    ]
    session.print_lines(
        table(("", ""), [(Span(a), b) for a, b in rows], session.width)[1:]
    )
