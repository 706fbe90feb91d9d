"""A user who keeps book: what was acknowledged must still be there at the end."""

import itertools
import threading
from typing import cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import Json
from clusterd.state.documents import AttributeDocument
from scripts.lab.cluster import Cluster

PREFIX = "write-"
PERIOD = 0.2
UNAUDITED_MAX = 300
"""Writes after which it waits for an audit: each one makes the state larger."""


class WriteChecker:
    """Sets attributes of the cluster, through whatever node answers.

    Each has a name of its own: else the next write would hide that one was lost.
    """

    def __init__(self, cluster: Cluster) -> None:
        """Begin to write."""
        self._cluster = cluster
        self.acknowledged = 0
        self._unaudited: list[str] = []
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """End the writing."""
        self._ended.set()
        self._thread.join()

    def audit(self) -> list[str]:
        """Return the writes since the last audit that are gone. Raises AnswerFault."""
        names = list(self._unaudited)
        del self._unaudited[: len(names)]
        # Who answers a write has applied all before it.
        self._set("audit", str(self.acknowledged))
        found = self._cluster.request("attributes", {"kind": "cluster"})
        listed = cast("dict[str, list[AttributeDocument]]", found)["attributes"]
        there = {each["name"] for each in listed}
        for name in names:
            self._set(name, None)
        return [each for each in names if each not in there]

    def _set(self, name: str, value: str | None) -> None:
        wanted: dict[str, Json] = {"name": name, "kind": "cluster", "value": value}
        self._cluster.request("attribute-set", wanted)

    def _write(self) -> None:
        numbers = itertools.count(1)
        while not self._ended.wait(PERIOD):
            if len(self._unaudited) >= UNAUDITED_MAX:
                continue
            name = f"{PREFIX}{next(numbers)}"
            try:
                self._set(name, "done")
            except ApiError:
                continue  # It may have been done or not.
            self._unaudited.append(name)
            self.acknowledged += 1
