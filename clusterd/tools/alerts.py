"""`clusterd_alerts`: deliver cluster events to a command or a webhook URL.

The position in the event stream is stored as a cluster attribute, so delivery resumes
on another node after a failover. No event is skipped, but one may be delivered twice.
"""

import json
import shlex
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, cast

from clusterd.api.client import ApiError, LocalClient
from clusterd.tools.call import Call
from clusterd.views.legacy_text import entry_operation

if TYPE_CHECKING:
    from clusterd.state.documents import HistoryDocument

DELIVERY_TIMEOUT = 30.0
"""Seconds for a command or URL; the same as for Pacemaker's alert agents."""
RETRY_DELAYS = (1.0, 2.0, 4.0, 8.0)
"""Seconds to wait after each failed delivery attempt."""
_NODES = {"node-online": "member", "node-lost": "lost"}
_FENCING = ("fencing", "fenced", "fencing-failed")


def clusterd_alerts(call: Call) -> None:
    """Deliver events until killed. Options: --command, --url, --events, --trouble."""
    options = dict(zip(call.arguments[::2], call.arguments[1::2], strict=True))
    kinds = frozenset(options["--events"].split())
    error_file = Path(options["--trouble"])
    follower = EventFollower(
        LocalClient(call.api.path, f"agent {call.agent}"), f"alerts-{call.agent}"
    )
    for event in follower.events(kinds):
        alert = {"cluster": follower.cluster, **event}
        if not any(
            _deliver(alert, options, error_file) or _back_off(each)
            for each in RETRY_DELAYS
        ):
            _log_error(
                f"alert dropped after {len(RETRY_DELAYS)} failed attempts:"
                f" {event['text']}"
            )


class EventFollower:
    """Yields each event once, across restarts of the daemon and of this process."""

    def __init__(self, client: LocalClient, name: str) -> None:
        self._client = client
        self._name = name
        self._position = (0, 0)
        """The last delivered log index, and how many of its events were delivered:
        one log entry can produce several."""
        self.cluster = ""

    def events(self, kinds: frozenset[str]) -> Iterator["HistoryDocument"]:
        """Yield matching events forever; requesting the next acknowledges the last."""
        while True:
            try:
                self._load_position()
                yield from self._follow(kinds)
            except ApiError as error:
                _log_error(str(error))
                time.sleep(RETRY_DELAYS[0])

    def _follow(self, kinds: frozenset[str]) -> Iterator["HistoryDocument"]:
        index, delivered = self._position
        left = delivered
        arguments = {"follow": True, "since_index": index - 1}
        with self._client.stream("events", arguments, endless=True) as stream:
            for each in stream:
                event = cast("HistoryDocument", each)
                if event["kind"] not in kinds:
                    continue
                if event["index"] != index:
                    index, delivered, left = event["index"], 0, 0
                if left:
                    left -= 1
                    continue
                yield event
                delivered += 1
                self._save_position((index, delivered))

    def _load_position(self) -> None:
        """Resume at the stored position, unless this process is already further."""
        status = cast("Mapping[str, object]", self._client.request("status"))
        self.cluster = str(status["cluster"])
        query = {"name": self._name, "kind": "cluster"}
        answer = self._client.request("attributes", query)
        found = cast("Mapping[str, list[Mapping[str, str]]]", answer)["attributes"]
        if found:
            index, _, delivered = found[0]["value"].partition(":")
            self._position = max(self._position, (int(index), int(delivered)))
        elif not self._position[0]:
            self._save_position((int(str(status["index"])) + 1, 0))

    def _save_position(self, place: tuple[int, int]) -> None:
        """Save the position in memory and, if there is quorum, in the cluster."""
        self._position = place
        value = f"{place[0]}:{place[1]}"
        attribute = {"name": self._name, "value": value, "kind": "cluster"}
        self._client.request("attribute-set", {**attribute, "agent": self._name})


def _back_off(seconds: float) -> bool:
    time.sleep(seconds)
    return False


def _deliver(
    event: Mapping[str, object], options: Mapping[str, str], error_file: Path
) -> bool:
    """Deliver an event; record a failure in a file that the agent's monitor reads."""
    body = json.dumps(event).encode()
    targets: dict[str, Callable[[], None]] = {
        "--url": lambda: _post(options["--url"], body),
        "--command": lambda: _run(options["--command"], body, event),
    }
    try:
        for option, send in targets.items():
            if options.get(option):
                send()
    except (OSError, subprocess.SubprocessError) as error:
        _log_error(str(error))
        error_file.write_text(str(error))
        return False
    error_file.unlink(missing_ok=True)
    return True


def _post(url: str, body: bytes) -> None:
    head = {"Content-Type": "application/json", "User-Agent": "clusterd"}
    request = urllib.request.Request(url, body, head)  # noqa: S310  # The agent checks it.
    with urllib.request.urlopen(request, timeout=DELIVERY_TIMEOUT):  # noqa: S310
        pass


def _run(command: str, body: bytes, event: Mapping[str, object]) -> None:
    subprocess.run(  # noqa: S603  # Configured by the administrator.
        shlex.split(command),
        input=body,
        env={
            "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
            "LC_ALL": "C",
            **alert_environment(event),
        },
        timeout=DELIVERY_TIMEOUT,
        check=True,
    )


def alert_environment(
    event: Mapping[str, object], prefix: str = "CRM_alert_"
) -> dict[str, str]:
    """Return the environment variables that Pacemaker's alert agents expect."""
    kind, wall = str(event["kind"]), float(str(event["at_wall"]))
    found = {
        "node": event["node"],
        "desc": event["text"],
        "timestamp": time.strftime("%H:%M:%S", time.localtime(wall)),
        "timestamp_epoch": int(wall),
        "version": "2.1.5",
    }
    if kind in _NODES:
        found |= {"kind": "node", "desc": _NODES[kind]}
    elif kind in _FENCING:
        found |= {"kind": "fencing", "rc": int(kind == "fencing-failed")}
    elif event["resource"]:
        request = kind.removesuffix("-ended").removesuffix("-halted")
        task = entry_operation(cast("HistoryDocument", event)) or request
        failed = kind in ("failed", "notification-failed")
        found |= {"kind": "resource", "rsc": event["resource"], "task": task}
        found |= {"rc": int(failed), "desc": event["cause"] if failed else "ok"}
    return {f"{prefix}{name}": str(value) for name, value in found.items()}


def _log_error(text: str) -> None:
    sys.stderr.write(f"{text}\n")
    sys.stderr.flush()
