"""Bound the daemon's shutdown, which a thread on a hanging disk would block.

Nothing else would end a daemon that stops by its own decision, so systemd would not
restart it. Its data is as safe as after a crash.
"""

import os
import signal
from typing import NoReturn

from clusterd.daemon import journal
from clusterd.model.note import Level, Note

STOP_TIMEOUT = 20
"""Seconds for closing the connections and the log."""
THREADS_TIMEOUT = 3
"""Seconds after that for the remaining threads."""


def exit_after(seconds: int, status: int) -> None:
    """Exit with `status` after this time, unless cancelled or called again."""

    def exit_now(*_: object) -> NoReturn:
        text = f"the shutdown has been blocked for {seconds} s; exiting at once"
        journal.log(Note(name="stop-blocked", level=Level.ERROR, text=text))
        os._exit(status)

    signal.signal(signal.SIGALRM, exit_now)
    signal.alarm(seconds)


def cancel_exit() -> None:
    """Cancel `exit_after`."""
    signal.alarm(0)
