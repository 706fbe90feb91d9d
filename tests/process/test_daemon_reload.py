"""SIGHUP: a new process takes the place of the daemon, or nothing happens at all.

Here a small program that does nothing else; `tests/lab/test_cluster.py` has the daemon.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

pytestmark = [pytest.mark.process, pytest.mark.smoke]

PATIENCE = 20.0
SERVER = """\
import asyncio
import os
import signal
import socket
import sys

from clusterd.daemon.reload import Succession, await_turn

{before}
print("loaded", flush=True)
door = await_turn()
if door is None:
    door = socket.socket(socket.AF_UNIX)
    door.bind(sys.argv[1])


def tell(note):
    print(note.name, flush=True)


def stop(succession, ended):
    succession.call_off()
    ended.set()


async def main():
    ended = asyncio.Event()
    succession = Succession(door.fileno, tell, ended.set)
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGHUP, succession.begin)
    loop.add_signal_handler(signal.SIGTERM, stop, succession, ended)
    print("serves", os.getpid(), door.getsockname(), flush=True)
    await ended.wait()
    print("gave up", flush=True)
    succession.take_over()


asyncio.run(main())
"""


class Server:
    """The program, running; what it and its successors print."""

    def __init__(self, folder: Path) -> None:
        """Start the first."""
        self.file = folder / "server.py"
        self.door = folder / "door"
        self.install()
        self.first = subprocess.Popen(
            [sys.executable, str(self.file), str(self.door)],
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self.first.stdout is not None
        self._lines = self.first.stdout

    def install(self, before: str = "") -> None:
        """Write the version that starts next; `before` is what it does first."""
        self.file.write_text(SERVER.format(before=before))

    def says(self) -> str:
        """Return the next line; empty when nobody is left who could say one."""
        return self._lines.readline().strip()


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    """Run the program until the end of the test."""
    made = Server(tmp_path)
    assert made.says() == "loaded"
    assert made.says() == f"serves {made.first.pid} {made.door}"
    yield made
    made.first.kill()
    made.first.communicate(timeout=PATIENCE)


def test_a_successor_serves_when_all_was_given_up(server: Server) -> None:
    """It has loaded before, and gets the door as it is: open."""
    server.door.unlink()
    server.first.send_signal(signal.SIGHUP)

    said = [server.says() for _ in range(3)]

    assert said[:2] == ["loaded", "gave up"]
    word, pid, door = said[2].split()
    assert (word, door) == ("serves", str(server.door))
    assert server.first.wait(PATIENCE) == 0
    os.kill(int(pid), signal.SIGTERM)
    assert (server.says(), server.says()) == ("gave up", "")


def test_a_version_that_does_not_start_changes_nothing(server: Server) -> None:
    """The old one goes on; the next version may be better."""
    server.install("raise SystemExit(1)")
    server.first.send_signal(signal.SIGHUP)
    assert server.says() == "no-successor"

    server.install()
    server.first.send_signal(signal.SIGHUP)

    assert [server.says(), server.says()] == ["loaded", "gave up"]
    os.kill(int(server.says().split()[1]), signal.SIGTERM)


def test_who_is_stopped_for_good_has_no_successor(
    server: Server, tmp_path: Path
) -> None:
    """Also when one is on its way."""
    gate = tmp_path / "gate"
    os.mkfifo(gate)
    server.install(f"print('loads', flush=True)\nopen({str(gate)!r}).read()")
    server.first.send_signal(signal.SIGHUP)
    assert server.says() == "loads"

    server.first.terminate()
    assert server.says() == "gave up"
    assert server.first.wait(PATIENCE) == 0
    gate.write_text("go on")

    assert [server.says(), server.says()] == ["loaded", ""]
