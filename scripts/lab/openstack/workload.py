"""A user of the cloud that gets tokens, lists servers and boots instances.

Requests start at fixed intervals, whether or not earlier ones have finished. A failed
request is repeated once.
"""

import contextlib
import math
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import TypeVar

from scripts.lab.openstack.api import RequestError
from scripts.lab.openstack.cloud import Cloud

REQUEST_INTERVAL = 1.0
"""Seconds between tokens, and between server lists."""
BOOT_INTERVAL = 6
"""An instance is booted with every sixth token.

At twice this rate, two slow cores never work off the boots that a fault has delayed.
"""
POLL_INTERVAL = 2.0
RETRY_PAUSE = 1.0
BOOT_TIMEOUT = 30.0
"""Seconds from the request until the instance must be active."""

T = TypeVar("T")


@dataclass(frozen=True, slots=True, kw_only=True)
class Attempt:
    """A request with its retry, or a boot. Times are monotonic."""

    began: float
    ended: float
    errors: tuple[str, ...]
    is_lost: bool


@dataclass
class Workload:
    """The finished requests and boots. A boot's own requests count as requests too."""

    cloud: Cloud
    max_open_boots: float = math.inf
    """With this many in progress, a boot is skipped."""
    requests: list[Attempt] = field(default_factory=list)
    boots: list[Attempt] = field(default_factory=list)

    def run(self, stop: threading.Event) -> None:
        """Send requests until `stop` is set, then wait for the open ones."""
        api = self.cloud.api
        started: list[Future[object]] = []
        boots: list[Future[object]] = []
        with ThreadPoolExecutor(100) as pool:
            tick = 0
            while not stop.wait(REQUEST_INTERVAL):
                started += [
                    pool.submit(self._request, api.log_in),
                    pool.submit(
                        self._request, lambda: api.nova("GET", "/servers?limit=5")
                    ),
                ]
                open_boots = sum(not each.done() for each in boots)
                if tick % BOOT_INTERVAL == 0 and open_boots < self.max_open_boots:
                    boots.append(pool.submit(self.boot))
                tick += 1
        for each in (*started, *boots):
            each.result()

    def _request(self, send: Callable[[], T]) -> T | None:
        began, errors, result = time.monotonic(), [], None
        for pause in (0.0, RETRY_PAUSE):
            time.sleep(pause)
            try:
                result = send()
                break
            except RequestError as error:
                errors.append(str(error))
        self.requests.append(_attempt(began, errors, is_lost=len(errors) == 2))
        return result

    def boot(self) -> bool:
        """Boot one instance; return whether it became active in time."""
        began, status = time.monotonic(), "not accepted"
        server = self._request(self.cloud.create_server)
        while server and status not in ("ACTIVE", "ERROR"):
            if time.monotonic() - began > BOOT_TIMEOUT:
                break
            time.sleep(POLL_INTERVAL)
            found = self._request(lambda: self.cloud.api.server(server))
            status = found["status"] if found else status
        errors = [] if status == "ACTIVE" else [f"instance {server}: {status}"]
        self.boots.append(_attempt(began, errors, is_lost=bool(errors)))
        return not errors


def _attempt(began: float, errors: list[str], *, is_lost: bool) -> Attempt:
    ended = time.monotonic()
    return Attempt(began=began, ended=ended, errors=tuple(errors), is_lost=is_lost)


@contextlib.contextmanager
def running_workload(
    cloud: Cloud, max_open_boots: float = math.inf
) -> Iterator[Workload]:
    """Run the workload during the block; its results are complete afterwards."""
    workload, stop = Workload(cloud, max_open_boots), threading.Event()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(workload.run, stop)
        try:
            yield workload
        finally:
            stop.set()
            running.result()
