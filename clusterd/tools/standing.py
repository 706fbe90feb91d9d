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
from clusterd.tools.alerts import PATIENCE, variables
from clusterd.tools.call import Call, seconds
from clusterd.tools.exits import USAGE, Failed
from clusterd.tools.monitor import write

PERIOD = "5s"


def stay(call: Call, given: dict[str, str]) -> None:
    """Go on in the background until somebody ends that process. Raises Failed."""
    if not given.keys() & {"file", "program"}:
        words = "--daemonize requires at least one of --output-to and --external-agent"
        raise Failed(USAGE, words)
    period = seconds(given.get("interval", PERIOD))
    if "file" in given:
        write(call, given)  # What cannot be written is told while somebody listens.
    index = int(str(call.door.ask("status")["index"]))
    if process := os.fork():
        if "pid" in given:
            Path(given["pid"]).write_text(f"{process}\n", encoding="ascii")
        return
    _leave()
    if "program" in given:
        threading.Thread(target=_report, args=(call, given, index), daemon=True).start()
    while True:
        time.sleep(period)
        if "file" in given:
            _refresh(call, given)


def _leave() -> None:
    """Hold nothing of the agent that started us: it would be waited for."""
    os.setsid()
    nowhere = os.open(os.devnull, os.O_RDWR)
    for stream in range(3):
        os.dup2(nowhere, stream)


def _refresh(call: Call, given: dict[str, str]) -> None:
    try:
        write(call, given)
    except Failed:  # The daemon may be starting again: the old page is the best.
        call.lines.clear()


def _report(call: Call, given: dict[str, str], index: int) -> None:
    """Call the program for what happens after `index`, for ever."""
    client = LocalClient(call.door.path, f"agent {call.agent}")
    while True:
        try:
            asked: dict[str, Json] = {"follow": True, "since_index": index}
            with client.stream("events", asked, endless=True) as stream:
                for each in stream:
                    event = cast("HistoryDocument", each)
                    _tell(event, given)
                    index = event["index"]
        except ApiError:
            time.sleep(1.0)


def _tell(event: HistoryDocument, given: dict[str, str]) -> None:
    told = variables(event, "CRM_notify_")
    kinds = ("resource", "fencing") if "fencing" in given else ("resource",)
    if told.get("CRM_notify_kind") not in kinds:
        return
    fixed = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C"}
    fixed |= {"CRM_notify_recipient": given.get("recipient", "")}
    fixed |= {"CRM_notify_target_rc": "0", "CRM_notify_status": "0"}
    try:
        subprocess.run(  # noqa: S603  # What the administrator wants.
            [given["program"]], env=fixed | told, timeout=PATIENCE, check=False
        )
    except (OSError, subprocess.SubprocessError):
        return  # Nobody reads what we say here; the next event may do better.
