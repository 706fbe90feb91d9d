"""`clusterctl fencing status`, `test`, `history` and `device`."""

from functools import partial
from typing import cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.click_types import Group
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import line
from clusterd.cli.options import (
    DOCUMENT_FORMATS,
    FORMATS,
    complete_nodes,
    session_options,
)
from clusterd.cli.render.fencing import (
    render_devices,
    render_fencing_history,
    render_fencing_status,
    render_fencing_test,
)
from clusterd.cli.session import Session
from clusterd.state.fencing_documents import (
    FenceDeviceDocument,
    FencingDocument,
    FencingEntryDocument,
    FencingTestDocument,
)

TEST_TIMEOUT = 600.0
"""Seconds; management controllers are slow, and each is queried from every node."""


@click.group(cls=Group)
def fencing() -> None:
    """Inspect, test and configure fencing.

    Examples:
      clusterctl fencing status
      clusterctl fencing test node1
      clusterctl node fence node1
    """


fencing.add_lazy_commands("fencing_level", "level")


@fencing.command()
@session_options(*DOCUMENT_FORMATS)
def status(session: Session) -> int:
    """Show the fence devices, fencing timeouts and recent fencing actions.

    Exits with 2 if a node cannot be fenced, or a device fails or cannot be used.

    Examples:
      clusterctl fencing status
      clusterctl fencing status -o json
    """
    document = _fetch_fencing(session)
    session.print_result(
        FencingDocument, document, render_fencing_status(document, session.width)
    )
    is_bad = any(each["problem"] for each in document["targets"])
    is_bad = bool(document["faults"] or (is_bad and document["devices"]))
    is_bad |= any("failure" in each for each in document["devices"])
    return Exit.NO if is_bad else Exit.DONE


@fencing.command()
@click.argument("node", shell_complete=complete_nodes)
@click.option(
    "--dry-run",
    is_flag=True,
    help="Show the fencing steps without contacting any device.",
)
@session_options()
def test(session: Session, node: str, dry_run: bool) -> int:  # noqa: FBT001  # Passed by click.
    """Query the status of NODE's fence devices from every other node.

    No node is powered off or reset. Exits with 2 if any query fails.

    Examples:
      clusterctl fencing test node1
      clusterctl fencing test node1 --dry-run
    """
    args: dict[str, Json] = {"node": node, "dry_run": dry_run}
    response = session.query("fencing-test", args, TEST_TIMEOUT)
    document = cast("FencingTestDocument", response)
    session.print_result(
        FencingTestDocument, document, render_fencing_test(document, session.width)
    )
    has_failed = not all(each["passed"] for each in document["trials"])
    is_bad = has_failed or bool(document["target"]["problem"])
    return Exit.NO if is_bad else Exit.DONE


@fencing.command()
@click.argument("node", required=False, shell_complete=complete_nodes)
@session_options(*FORMATS)
def history(session: Session, node: str | None) -> None:
    """List past fencing actions and why each node was fenced, newest last.

    Examples:
      clusterctl fencing history
      clusterctl fencing history node1
    """
    document = _fetch_fencing(session)
    found = [e for e in document["fencings"] if node in (None, e["target"])]
    render = partial(render_fencing_history, found, document["now_wall"], session.width)
    empty = "no fencing actions recorded"
    session.print_items(FencingEntryDocument, found, render, empty)


@fencing.group(cls=Group)
def device() -> None:
    """List and show fence devices.

    A fence device is a resource with a `fence:...` agent. Create and change it like any
    other resource.

    Examples:
      clusterctl fencing device list
      clusterctl resource create b1 fence:ipmilan ip=192.0.2.11 pcmk_host_list=n1
    """


@device.command("list")
@session_options(*FORMATS)
def list_devices(session: Session) -> None:
    """List the fence devices.

    Examples:
      clusterctl fencing device list
    """
    devices = _fetch_fencing(session)["devices"]
    render = partial(render_devices, devices, session.width)
    empty = "no fence devices are configured"
    session.print_items(FenceDeviceDocument, devices, render, empty)


@device.command()
@click.argument("name")
@session_options(*FORMATS)
def show(session: Session, name: str) -> None:
    """Show one fence device and the nodes it can fence.

    Examples:
      clusterctl fencing device show ipmi1
    """
    document = _fetch_fencing(session)
    devices = [each for each in document["devices"] if each["name"] == name]
    if not devices:
        known = ", ".join(each["name"] for each in document["devices"]) or "none"
        raise CommandLineError(f'no fence device "{name}"; available: {known}')
    targets = [
        each["node"]
        for each in document["targets"]
        if any(link["device"] == name for link in each["links"])
    ]
    fences = line(f"fences {', '.join(targets) or 'no nodes'}")
    lines = (*render_devices(devices, session.width), fences)
    session.print_result(FenceDeviceDocument, {**devices[0], "targets": targets}, lines)


def _fetch_fencing(session: Session) -> FencingDocument:
    return cast("FencingDocument", session.query("fencing"))
