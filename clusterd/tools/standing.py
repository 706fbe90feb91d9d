"""crm_mon in the background, as the agents ClusterMon start it.

It writes a file every few seconds, and calls a program for what happens to resources.
"""

import os
import subprocess
import threading
import time
from pathlib import Path
from typing import cast

from clusterd.api.client import ApiError, LocalClient
from clusterd.api.protocol import Json
from clusterd.state.documents import HistoryDocument
from clusterd.tools.alerts import DELIVERY_TIMEOUT, alert_environment
from clusterd.tools.call import Call, parse_duration
from clusterd.tools.crm_mon import write_status_file
from clusterd.tools.exit_codes import USAGE, ToolError

_DEFAULT_INTERVAL = "5s"


def _run_daemon(call: Call, options: dict[str, str]) -> None:
    """Go on in the background until somebody ends that process. Raises Failed."""
    if not options.keys() & {"file", "program"}:
        message = (
            "--daemonize requires at least one of --output-to and --external-agent"
        )
        raise ToolError(USAGE, message)
    period = parse_duration(options.get("interval", _DEFAULT_INTERVAL))
    if "file" in options:
        write_status_file(
            call, options
        )  # What cannot be written is told while somebody listens.
    index = int(str(call.api.request("status")["index"]))
    if process := os.fork():
        if "pid" in options:
            Path(options["pid"]).write_text(f"{process}\n", encoding="ascii")
        return
    _detach()
    if "program" in options:
        threading.Thread(
            target=_follow_events, args=(call, options, index), daemon=True
        ).start()
    while True:
        time.sleep(period)
        if "file" in options:
            _refresh(call, options)


def _detach() -> None:
    """Hold nothing of the agent that started us: it would be waited for."""
    os.setsid()
    nowhere = os.open(os.devnull, os.O_RDWR)
    for stream in range(3):
        os.dup2(nowhere, stream)


def _refresh(call: Call, options: dict[str, str]) -> None:
    try:
        write_status_file(call, options)
    except ToolError:  # The daemon may be starting again: the old page is the best.
        call.lines.clear()


def _follow_events(call: Call, options: dict[str, str], index: int) -> None:
    """Call the program for what happens after `index`, for ever."""
    client = LocalClient(call.api.path, f"agent {call.agent}")
    while True:
        try:
            asked: dict[str, Json] = {"follow": True, "since_index": index}
            with client.stream("events", asked, endless=True) as stream:
                for each in stream:
                    event = cast("HistoryDocument", each)
                    _notify(event, options)
                    index = event["index"]
        except ApiError:
            time.sleep(1.0)


def _notify(event: HistoryDocument, options: dict[str, str]) -> None:
    environment = alert_environment(event, "CRM_notify_")
    kinds = ("resource", "fencing") if "fencing" in options else ("resource",)
    if environment.get("CRM_notify_kind") not in kinds:
        return
    fixed = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}
    fixed |= {"CRM_notify_recipient": options.get("recipient", "")}
    fixed |= {"CRM_notify_target_rc": "0", "CRM_notify_status": "0"}
    try:
        subprocess.run(  # noqa: S603  # What the administrator wants.
            [options["program"]],
            env=fixed | environment,
            timeout=DELIVERY_TIMEOUT,
            check=False,
        )
    except (OSError, subprocess.SubprocessError):
        return  # Nobody reads what we say here; the next event may do better.
