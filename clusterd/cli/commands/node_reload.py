"""`clusterctl node reload`: replace the daemon, guard and runner of one node."""

import os
import signal
import time

import click

from clusterd.api.client import ApiError
from clusterd.api.dry_run import stop_if_dry_run
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.errors import api_error
from clusterd.cli.options import complete_nodes, session_options
from clusterd.cli.reloading import (
    POLL_INTERVAL,
    builds_table,
    fetch_builds,
    reload_processes,
)
from clusterd.cli.session import Session
from clusterd.state.builds import PROCESSES, BuildsDocument

_SIGNAL_TIMEOUT = 60.0


@click.command(cls=Command)
@click.argument("node", required=False, shell_complete=complete_nodes)
@click.option(
    "--process", "processes", type=click.Choice(PROCESSES), multiple=True,
    help="Replace only this process; repeatable.  [default: all]",
)  # fmt: skip
@session_options()
@direct_change("replace clusterd's processes with the installed build")
def reload(session: Session, node: str | None, processes: tuple[str, ...]) -> None:
    """Replace clusterd's processes on NODE, or on this node, with the installed build.

    Resources keep running. The guard and the runner are replaced when no operation is
    running on the node. If the new code cannot start, the command fails with the
    reason, and the old process continues.

    Examples:
      clusterctl node reload
      clusterctl node reload node2 --process guard --process runner
    """
    nodes = None if node is None else [node]
    try:
        (before,) = fetch_builds(session, nodes)
    except ApiError as error:
        if error.fault.code != "E-VERB":
            raise
        after = _reload_old_daemon(session, is_wanted=processes == ("daemon",))
    else:
        if before["unavailable"]:
            hint = f"on {before['name']}: systemctl reload clusterd"
            text = f"cannot reload {before['name']}: {before['unavailable']}"
            raise api_error("E-RELOAD", text, hint)
        wanted = [
            each for each in PROCESSES if each in (processes or before["running"])
        ]
        (after,) = reload_processes(session, nodes, wanted)
    session.print_result(BuildsDocument, after, builds_table([after]))


def _reload_old_daemon(session: Session, *, is_wanted: bool) -> BuildsDocument:
    """Reload a 0.1.0 daemon for the unit's `ExecReload`, which provides $MAINPID."""
    pid = os.environ.get("MAINPID", "")
    if not is_wanted or not pid.isdecimal() or session.context:
        text = "the daemon is too old to be reloaded by this command"
        raise api_error("E-RELOAD", text, "on its node: systemctl reload clusterd")
    stop_if_dry_run()
    os.kill(int(pid), signal.SIGHUP)
    deadline = time.monotonic() + _SIGNAL_TIMEOUT
    while time.monotonic() < deadline:
        try:
            return fetch_builds(session, None)[0]
        except ApiError:
            time.sleep(POLL_INTERVAL)
    text = f"no new daemon has taken over within {_SIGNAL_TIMEOUT:g} s"
    raise api_error("E-RELOAD", text, "journalctl -u clusterd", Exit.TIMEOUT)
