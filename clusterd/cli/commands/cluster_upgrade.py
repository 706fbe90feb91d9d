"""`clusterctl cluster upgrade`: check and finalize a rolling upgrade."""

from typing import TypedDict, cast

import click

from clusterd.api.protocol import Exit
from clusterd.cli.click_types import DefaultGroup
from clusterd.cli.commands.cluster_health import HEALTH_TIMEOUT
from clusterd.cli.layout import BLANK_LINE, line, table
from clusterd.cli.options import DOCUMENT_FORMATS, session_options
from clusterd.cli.session import Session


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
@session_options()
def finalize(session: Session) -> None:
    """Enable the new clusterd version's features; downgrading is then impossible.

    Examples:
      clusterctl cluster upgrade finalize
    """
    result = cast("FinalizedDocument", session.change("upgrade-finalize", {}))
    already = "" if result["changed"] else " already"
    text = f"the upgrade to {result['version']} is{already} finalized"
    session.print_result(FinalizedDocument, result, text)
