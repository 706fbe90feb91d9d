"""`clusterd drain`: move this node's resources away before its daemon stops."""

import time
from collections.abc import Callable
from typing import cast

from clusterd.api.client import ApiError, LocalClient
from clusterd.cli.main import run as run_clusterctl
from clusterd.daemon.paths import Paths
from clusterd.installer.service import DAEMON, systemctl
from clusterd.model.drain import SERVICE_STOP, SHUTDOWN, STOPPING_MARKER
from clusterd.state.builds import BuildsDocument
from clusterd.state.documents import StatusDocument
from clusterd.views.drain import (
    has_exclusive_resources,
    return_wait,
)

_POLL_INTERVAL = 0.25
_OLD_RUNNERS = ("0.1.", "0.2.", "0.3.", "0.4.")


def drain(report: Callable[[str], None], *, is_shutdown: bool) -> int:
    """Put this node in standby until it is back, and wait; return the exit status."""
    paths = Paths()
    client = LocalClient(str(paths.api_socket))
    try:
        if not is_shutdown and (reason := _reason_to_skip(client)):
            report(f"not draining this node: {reason}")
            return 0
        began = time.monotonic()
        while return_wait(_status(client)) > time.monotonic() - began:
            time.sleep(_POLL_INTERVAL)
    except ApiError as error:
        report(f"not draining this node: {error.fault.text}")
        return int(error.fault.code != "E-NO-CLUSTER")
    if not is_shutdown:
        (paths.run / STOPPING_MARKER).touch()
    return run_clusterctl(
        [
            *("standby", "--until-reboot", "--override=last-home", "--yes"),
            *("--wait=5min", "-m", SHUTDOWN if is_shutdown else SERVICE_STOP),
            *("--socket", str(paths.api_socket)),
        ]
    )


def _status(client: LocalClient) -> StatusDocument:
    return cast("StatusDocument", client.request("status"))


def _reason_to_skip(client: LocalClient) -> str:
    if systemctl("show", "--value", "--property=SystemState") == "stopping":
        return "at shutdown, clusterd-drain.service does that"
    is_restart = "restart" in systemctl("list-jobs", "--no-legend", DAEMON).split()
    if is_restart and not has_exclusive_resources(_status(client)):
        return "its resources keep running during a restart"
    answer = cast(
        "dict[str, list[BuildsDocument]]", client.request("builds", {"local": True})
    )
    # Its stops of systemd units would wait for the end of this command.
    if answer["nodes"][0]["running"].get("runner", "").startswith(_OLD_RUNNERS):
        return "its runner is older than 0.5.0; run `clusterctl node reload`"
    return ""
