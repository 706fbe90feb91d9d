"""Check that no acknowledged write is lost during a storm."""

import itertools
import threading
from collections.abc import Mapping
from typing import Protocol, cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import Json
from clusterd.state.documents import AttributeDocument

PREFIX = "write-"
PERIOD = 0.2
UNAUDITED_MAX = 300
"""Writes after which the writer waits for an audit, to bound the state's size."""


class Api(Protocol):
    """The API of a cluster."""

    def request(self, method: str, args: Mapping[str, Json] | None = None) -> Json:
        """Send a request to any node that responds. Raises ApiError."""


class WriteChecker:
    """Keeps setting cluster attributes through any node that responds.

    Each write has a unique name, so that a later one cannot hide a lost one.
    """

    def __init__(self, cluster: Api) -> None:
        """Start the writer thread."""
        self._cluster = cluster
        self.acknowledged = 0
        self._unaudited: list[str] = []
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Stop the writer thread."""
        self._ended.set()
        self._thread.join()

    def audit(self) -> list[str]:
        """Return the acknowledged writes since the last audit that are missing."""
        names = list(self._unaudited)
        del self._unaudited[: len(names)]
        # A node that acknowledges a write has applied all earlier ones.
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
                continue  # The outcome is unknown.
            self._unaudited.append(name)
            self.acknowledged += 1
