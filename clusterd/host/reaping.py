"""Collect the exit status of a child process without blocking the event loop."""

import asyncio
import os
from contextlib import suppress

_INTERVAL = 0.1


def reap_later(pid: int) -> None:
    """Discard the exit status of a child that is about to exit."""
    with suppress(ChildProcessError):
        if not os.waitpid(pid, os.WNOHANG)[0]:
            asyncio.get_running_loop().call_later(_INTERVAL, reap_later, pid)
