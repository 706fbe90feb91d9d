"""The HAProxy agent's files: proxy settings from the daemon, and an action lock.

`spec_path` locates the JSON file that HAProxy's configuration is rendered from.
`ProxyLock` serializes the agent actions that change one proxy.

This module must stay cheap to import.
"""

import fcntl
import os
import time

from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.safe_files import open_file


def spec_path(call: Call, balancer: str) -> str:
    """Return the file in which the daemon keeps the `ProxySpec` of `balancer`."""
    run = call.environment.get("CLUSTERD_RUN", "") or "/run/clusterd"
    return call.meta("spec") or f"{run}/balancers/{balancer}.json"


class ProxyLock:
    """Excludes the other actions that change this proxy, for a `with` block.

    After `seconds` it raises Failed, or with `required=False` proceeds without the
    lock. The kernel releases the lock of an agent that is killed.
    """

    def __init__(self, call: Call, seconds: float, *, required: bool = True) -> None:
        self._path = call.file("lock")
        self._seconds = seconds
        self._required = required
        self._descriptor = -1

    def __enter__(self) -> None:
        self._descriptor = open_file(self._path, os.O_RDWR | os.O_CREAT, 0o600)
        until = time.monotonic() + self._seconds
        while True:
            try:
                fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                if time.monotonic() < until:
                    time.sleep(0.005)
                    continue
                if self._required:
                    os.close(self._descriptor)
                    raise Failed(
                        "timed out waiting for another HAProxy agent action"
                    ) from None
            return

    def __exit__(self, _kind: object, _error: object, _trace: object) -> None:
        os.close(self._descriptor)
