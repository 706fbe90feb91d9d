"""An endless API stream tolerates silence and can still be interrupted by Ctrl-C."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.process

FOLLOW = """
import _thread, signal, socket, sys, threading
from clusterd.api.client import LocalClient
signal.signal(signal.SIGINT, signal.default_int_handler)
silent = socket.create_server(sys.argv[1], family=socket.AF_UNIX)
stream = LocalClient(sys.argv[1], grace=0).stream("events", timeout=0.1, endless=True)
threading.Timer(0.7, _thread.interrupt_main).start()
list(stream)
"""


def test_signal_that_does_not_interrupt_recv_is_still_handled(tmp_path: Path) -> None:
    """`interrupt_main` behaves like a signal that arrives just before `recv`."""
    words = [sys.executable, "-c", FOLLOW, str(tmp_path / "api.sock")]

    done = subprocess.run(words, capture_output=True, timeout=20, check=False)

    assert done.stderr.splitlines()[-1] == b"KeyboardInterrupt"
