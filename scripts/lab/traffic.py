"""Run HTTP clients in lab hosts, collect their results, and compute outages."""

import subprocess
import sys
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from scripts.lab.host import Host, LabError
from scripts.lab.post_client import KINDS
from scripts.lab.probe import REQUEST_TIMEOUT


@dataclass(frozen=True, slots=True)
class RequestResult:
    """One request: start and end in boot-time seconds, and whether it succeeded."""

    start: float
    end: float
    is_ok: bool


@dataclass(frozen=True, slots=True)
class Outage:
    """The longest time without service, and how many requests failed in all.

    `seconds`: from the start of the first request that failed to the start of
    the first one that succeeded again.
    """

    seconds: float
    failed: int


class Traffic:
    """Runs the probe inside the client and collects its lines."""

    def __init__(
        self, client: Host, address: str, port: int, timeout: float = REQUEST_TIMEOUT
    ) -> None:
        """Start probing at once."""
        self._client = client
        self._seen: list[RequestResult] = []
        self._lock = threading.Lock()
        self.worst_lateness = 0.0
        program = str(Path(__file__).with_name("probe.py"))
        command = [*client.nsenter_command(), sys.executable, program]
        self._process = subprocess.Popen(
            [*command, address, str(port), str(timeout)],
            stdout=subprocess.PIPE,
            stdin=subprocess.DEVNULL,
            text=True,
            start_new_session=True,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def stop(self) -> None:
        """Kill the probe from inside its host; nsenter's child outlives nsenter."""
        self._client.run(["pkill", "-KILL", "-f", "probe.py"], check=False)
        self._process.wait()
        self._reader.join()
        assert self._process.stdout is not None
        self._process.stdout.close()

    def since(self, start: float) -> list[RequestResult]:
        """Return the requests that began at or after `start`, in order of starting."""
        with self._lock:
            found = [each for each in self._seen if each.start >= start]
        return sorted(found, key=lambda each: each.start)

    def is_served(self, since: float, successes: int = 20) -> bool:
        """Tell whether the newest requests since then all succeeded."""
        newest = self.since(since)[-successes:]
        return len(newest) == successes and all(each.is_ok for each in newest)

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            words = line.split()
            if words[0] == "late":
                self.worst_lateness = max(self.worst_lateness, float(words[2]))
                continue
            seen = RequestResult(float(words[0]), float(words[1]), words[2] == "ok")
            with self._lock:
                self._seen.append(seen)


@dataclass(frozen=True, slots=True)
class PostResult:
    """One request of `post_client.py`; `error` is empty if it succeeded.

    `delay` is its duration without the time that the backend was asked to take.
    """

    host: str
    kind: str
    start: float
    delay: float
    error: str


class PostTraffic:
    """Runs `post_client.py` in one host. `inside` is the prefix that enters it."""

    def __init__(
        self, name: str, inside: Sequence[str], url: str, *, rate: float, slow: float
    ) -> None:
        """Start sending about `rate` requests a second; slow ones take `slow` s."""
        self._name = name
        self.results: list[PostResult] = []
        program = str(Path(__file__).with_name("post_client.py"))
        self._process = subprocess.Popen(
            [*inside, sys.executable, "-I", program, url, str(rate), str(slow)],
            stdout=subprocess.PIPE,
            stdin=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def has_all_kinds(self, since: float) -> bool:
        """Tell whether each kind of client has begun and ended a request since then."""
        return {each.kind for each in self.results if each.start >= since} == set(KINDS)

    def stop(self) -> None:
        """Wait for the running requests, so that one that hangs counts as failed."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        self._reader.join()
        if status := self._process.wait():
            raise LabError(f"the client on {self._name} exited with status {status}")

    def _read(self) -> None:
        assert self._process.stdout is not None
        with self._process.stdout as lines:
            for line in lines:
                kind, start, delay, error = line.rstrip("\n").split(" ", 3)
                self.results.append(
                    PostResult(self._name, kind, float(start), float(delay), error)
                )


def interruptions(requests: list[RequestResult]) -> list[tuple[float, float]]:
    """Return the start and end of each outage in these requests (ordered by start)."""
    found = []
    began: float | None = None
    for each in requests:
        if each.is_ok:
            if began is not None:
                found.append((began, each.start))
            began = None
        elif began is None:
            began = each.start
    if began is not None:
        found.append((began, requests[-1].end))
    return found


def outage(requests: list[RequestResult]) -> Outage:
    """Return the longest outage in these requests (ordered by start)."""
    worst = max((end - start for start, end in interruptions(requests)), default=0.0)
    return Outage(worst, sum(not each.is_ok for each in requests))
