"""`clusterctl cluster upgrade`: check and finalize a rolling upgrade."""

from typing import TypedDict, Unpack, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.changes import ChangeOptions, wants_wait
from clusterd.cli.click_types import DefaultGroup
from clusterd.cli.commands.cluster_health import HEALTH_TIMEOUT
from clusterd.cli.errors import api_error
from clusterd.cli.layout import BLANK_LINE, line, table
from clusterd.cli.options import DOCUMENT_FORMATS, change_command, session_options
from clusterd.cli.session import Session
from clusterd.cli.waiting import wait_settled


class VersionOfNodeDocument(TypedDict):
    """The version that a node last reported."""

    name: str
    version: str


class UpgradeDocument(TypedDict):
    """The state of a rolling upgrade.

    `behind`: nodes whose version differs from that of the responding node. `finalized`:
    older versions can no longer take part.
    """

    version: str
    finalized: bool
    behind: list[str]
    nodes: list[VersionOfNodeDocument]


class FinalizedDocument(TypedDict):
    """The oldest version now allowed. `changed`: false if it was already finalized."""

    changed: bool
    version: str


@click.group(cls=DefaultGroup)
def upgrade() -> None:
    """Check and finalize a rolling upgrade.

    Until the upgrade is finalized, any node can return to the old version, and features
    that only the new version supports are not used.

    Examples:
      clusterctl cluster upgrade
      clusterctl cluster upgrade finalize
    """


@upgrade.command()
@session_options(*DOCUMENT_FORMATS)
def status(session: Session) -> int:
    """Show each node's clusterd version; exit 10 if the upgrade is incomplete.

    Examples:
      clusterctl cluster upgrade status
    """
    state = cast("UpgradeDocument", session.query("upgrade", {}, HEALTH_TIMEOUT))
    rows = [(each["name"], each["version"] or "?") for each in state["nodes"]]
    lines = (line(_advice(state)), BLANK_LINE, *table(("NODE", "VERSION"), rows))
    session.print_result(UpgradeDocument, state, lines)
    is_done = state["finalized"] and not state["behind"]
    return Exit.DONE if is_done else Exit.DIFFERS


def _advice(state: UpgradeDocument) -> str:
    if state["behind"]:
        return f"not yet upgraded to {state['version']}: {', '.join(state['behind'])}"
    if state["finalized"]:
        return f"all nodes run {state['version']}"
    return (
        "the upgrade is not finalized; once you no longer need to downgrade, run:"
        " clusterctl cluster upgrade finalize"
    )


@upgrade.command()
@change_command
def finalize(session: Session, **options: Unpack[ChangeOptions]) -> int:
    """Enable the new clusterd version's features; downgrading is then impossible.

    Examples:
      clusterctl cluster upgrade finalize
    """
    if options["dry_run"]:
        return _preview_finalize(session)
    # A cluster is finalized only once, so a retry needs no request ID.
    result = cast("FinalizedDocument", session.change("upgrade-finalize", {}))
    already = "" if result["changed"] else " already"
    text = f"the upgrade to {result['version']} is{already} finalized"
    session.print_result(FinalizedDocument, result, text)
    if not wants_wait(session, options):
        return Exit.DONE
    index = session.status()["index"]
    return wait_settled(session, index, options["wait_for"]).exit_code


def _preview_finalize(session: Session) -> int:
    state = cast("UpgradeDocument", session.query("upgrade", {}, HEALTH_TIMEOUT))
    remotes = {e["name"] for e in session.status()["nodes"] if e.get("remote")}
    silent = {e["name"] for e in state["nodes"] if not e["version"]}
    if behind := [e for e in state["behind"] if e not in remotes & silent]:
        text = f"not every member runs clusterd {state['version']}: {', '.join(behind)}"
        raise api_error("E-VERSIONS", text, "clusterctl cluster upgrade", Exit.NOT_SAFE)
    is_due = not state["finalized"]
    text = f"the upgrade to {state['version']} {'would be' if is_due else 'is already'}"
    result = FinalizedDocument(changed=False, version=state["version"])
    session.print_result(FinalizedDocument, result, f"{text} finalized")
    return Exit.DIFFERS if is_due else Exit.DONE
