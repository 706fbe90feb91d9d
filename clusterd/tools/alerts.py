"""`clusterd_alerts`: deliver the history's events and failovers for an `Alert`.

Each target's position in the history is stored as a cluster attribute, so delivery
resumes on another node after a failover. The failover skips no event, but one may be
delivered twice. The daemons send the problems; see `views.alerts.problems`.
"""

import sys
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from clusterd.api.client import ApiError, LocalClient
from clusterd.tools.alert_targets import deliver
from clusterd.tools.call import Call
from clusterd.views.alerts.failovers import FailoverFinder
from clusterd.views.alerts.messages import (
    INCIDENTS,
    PROBLEM,
    AlertDocument,
    distinct,
    is_position_entry,
    parameter_of,
    position_names,
    targets_of,
)
from clusterd.views.alerts.outbox import Outbox
from clusterd.views.alerts.repeats import RepeatFilter

if TYPE_CHECKING:
    from clusterd.state.documents import HistoryDocument

PAUSE = 0.25
"""Seconds between reads of a growing history, so that a burst becomes one message."""
_RECONNECT_DELAY = 1.0
_PARAMETER = "OCF_RESKEY_"


def clusterd_alerts(call: Call) -> None:
    """Deliver events until killed.

    The agent's parameters and `trouble`, the file for delivery errors, are options such
    as `--events`, or variables such as `OCF_RESKEY_url`, which `ps` does not show.
    """
    words = call.arguments
    given = (*call.environment.items(), *zip(words[::2], words[1::2], strict=True))
    params = {
        name.removeprefix(_PARAMETER).removeprefix("--"): value
        for name, value in given
        if name.startswith((_PARAMETER, "--"))
    }
    errors: dict[str, str] = {}
    lock, crash = threading.Lock(), Future[None]()

    def send(target: str, alert: AlertDocument) -> bool:
        if error := deliver(alert, target, params):
            _log_error(f"cannot deliver to `{target}`: {error}")
        with lock:
            errors[target] = error and f"`{parameter_of(target)}`: {error}"
            if text := "; ".join(distinct(errors.values())):
                Path(params["trouble"]).write_text(text)
            else:
                Path(params["trouble"]).unlink(missing_ok=True)
        return not error

    def follow(follower: EventFollower) -> None:
        try:
            follower.run()
        except Exception as error:  # noqa: BLE001  # The monitor must find it stopped.
            crash.set_exception(error)

    targets = targets_of(params)
    names = position_names(call.agent, targets)
    client = LocalClient(call.api.path, f"agent {call.agent}")
    kinds = frozenset(params["events"].split())
    for target, name in names.items() if kinds != {INCIDENTS} else ():
        positions = name, names[targets[0]]
        follower = EventFollower(client, positions, kinds, partial(send, target))
        threading.Thread(target=follow, args=(follower,), daemon=True).start()
    crash.result()


class EventFollower:
    """Sends each event once to one target, across restarts of daemon and process."""

    def __init__(
        self,
        client: LocalClient,
        names: tuple[str, str],
        kinds: frozenset[str],
        send: Callable[[AlertDocument], bool],
    ) -> None:
        """`names` are the position's attribute, and the one a new target copies."""
        self._client = client
        self._names = names
        self._kinds = kinds
        self._send = send
        self._cluster = ""
        self._start: tuple[int, int] | None = None
        """The last delivered log index, and how many of its events were delivered:
        one log entry can produce several."""
        self._unsaved: tuple[int, int] | None = None
        self._read_index = 0
        self._failovers = FailoverFinder()
        # A filter without problems may be older than merged messages.
        has_problems = not kinds.isdisjoint((PROBLEM, INCIDENTS))
        self._outbox = Outbox[tuple[int, int]](merges=has_problems)
        self._repeats = RepeatFilter() if has_problems else None

    def run(self) -> None:
        """Deliver forever."""
        while True:
            try:
                if not self.step():
                    self._wait()
            except ApiError as error:
                _log_error(str(error))
                time.sleep(_RECONNECT_DELAY)

    def step(self) -> bool:
        """Send one message if any is due, and tell whether one was. Raises ApiError."""
        self._read(self._start or self._load_position())
        alert = self._outbox.take(time.monotonic())
        if alert is not None:
            is_sent = self._send(alert)
            if done := self._outbox.finish(time.monotonic(), is_delivered=is_sent):
                self._unsaved = done[-1]
                if not is_sent:
                    _log_error(f"alert dropped after the last retry: {alert['text']}")
        if self._unsaved is not None:
            self._save_position(self._unsaved)
        return alert is not None

    def _wait(self) -> None:
        if not self._outbox:
            arguments = {"follow": True, "since_index": self._read_index}
            with self._client.stream("events", arguments, endless=True) as stream:
                next(iter(stream), None)
        time.sleep(PAUSE)

    def _read(self, start: tuple[int, int]) -> None:
        """Queue the new events. Those before `start` may explain a later failover."""
        with self._client.stream("events", {"since_index": self._read_index}) as stream:
            entries = cast("list[HistoryDocument]", [*stream])
        count = 0
        for entry in entries:
            if entry["index"] != self._read_index:
                self._read_index, count = entry["index"], 0
            if is_position_entry(entry):
                continue
            for event in filter(None, (entry, self._failovers.read(entry))):
                if event["kind"] in self._kinds:
                    count += 1
                    is_repeat = self._repeats and self._repeats.is_repeat(event)
                    if (place := (entry["index"], count)) > start and not is_repeat:
                        alert = cast(
                            "AlertDocument", {"cluster": self._cluster} | event
                        )
                        self._outbox.add(alert, place, time.monotonic())

    def _load_position(self) -> tuple[int, int]:
        """Resume at the stored position; without one, begin now."""
        status = cast("Mapping[str, Any]", self._client.request("status"))
        answer = self._client.request("attributes", {"kind": "cluster"})
        found = cast("Mapping[str, list[Mapping[str, str]]]", answer)["attributes"]
        values = {each["name"]: each["value"] for each in found}
        self._cluster, start = status["cluster"], (status["index"] + 1, 0)
        if stored := values.get(self._names[0]) or values.get(self._names[1]):
            index, _, delivered = stored.partition(":")
            # A restored backup has the positions of another log.
            start = min(start, (int(index), int(delivered)))
        self._start = self._unsaved = start
        return start

    def _save_position(self, place: tuple[int, int]) -> None:
        name, value = self._names[0], f"{place[0]}:{place[1]}"
        attribute = {"name": name, "value": value, "kind": "cluster"}
        agent = self._client.author.removeprefix("agent ")
        self._client.request("attribute-set", {**attribute, "agent": agent})
        self._unsaved = None


def _log_error(text: str) -> None:
    sys.stderr.write(f"{text}\n")
    sys.stderr.flush()
