"""`Alert` resources whose commands append to files that all hosts share."""

import json
from collections import Counter
from collections.abc import Collection
from pathlib import Path

from scripts.lab.storm.workload import Tree

ALERT = {
    "agent": "clusterd:Alert",
    "params": {"command": "sh -c 'echo \"$(cat)\" >>/lab/alerts'"},
}
"""With the default `events`."""
INCIDENT_ALERT = {
    "agent": "clusterd:Alert",
    "params": {
        "command": "sh -c 'echo \"$(cat)\" >>/lab/incidents'",
        "events": "incidents",
    },
}


class Alerts:
    """The alerts that have arrived since this object was created."""

    def __init__(self, shared: Path, name: str = "alerts") -> None:
        self._file = shared / name
        self._file.touch()
        self._offset = self._file.stat().st_size

    def of_kind(self, *kinds: str) -> list[Tree]:
        """Return those of these kinds, oldest first."""
        lines = self._file.read_bytes()[self._offset :].split(b"\n")[:-1]
        merged = ((each, *each.get("more", ())) for each in map(json.loads, lines))
        return [each for alerts in merged for each in alerts if each["kind"] in kinds]

    def unresolved(self, lasting: Collection[str] = ()) -> list[str]:
        """Return the problems whose end has not been reported, except of `lasting`."""
        begun, ended = (
            Counter(
                (each["problem"]["kind"], each["problem"]["what"])
                for each in self.of_kind(kind)
            )
            for kind in ("problem", "resolved")
        )
        return [
            f"{kind} of {what}"
            for kind, what in begun.keys() - ended.keys()
            if what not in lasting
        ]
