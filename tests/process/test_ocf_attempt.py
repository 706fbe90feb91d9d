"""`attempt` and `answer`: work in a child process with a timeout."""

import os
from pathlib import Path

import pytest

from clusterd.ocf.attempt import answer, attempt
from clusterd.ocf.process import identify
from clusterd.ocf.termination import wait_for_exit

pytestmark = pytest.mark.process


def become(*words: str) -> None:
    """Replace this process with a program."""
    os.execvp(words[0], words)  # noqa: S606  # No shell but the one that is named.


def test_timeout_kills_the_childs_descendants(tmp_path: Path) -> None:
    file = tmp_path / "pid"
    os.mkfifo(file)
    reader = os.open(file, os.O_RDWR)
    script = f"sh -c 'echo $$ >{file}; exec sleep 600'; true"

    complaint = attempt(lambda: become("sh", "-c", script), 2.0)
    worker = identify(int(os.read(reader, 20)))
    os.close(reader)
    if worker is not None:  # SIGKILL was sent and takes a moment.
        wait_for_exit([worker], 30)

    assert complaint == "timed out after 2 s"
    assert worker is None or not worker.is_alive


def test_error_message_is_the_output_or_the_exception() -> None:

    def speak() -> None:
        become("sh", "-c", "echo no  disk >&2; exit 3")

    def stumble() -> None:
        raise FileNotFoundError(2, "no such thing")

    assert attempt(speak, 60) == "no disk"
    assert attempt(speak, 60, good=(0, 3)) == ""
    assert "no such thing" in attempt(stumble, 60)


def test_long_result_is_truncated_instead_of_blocking() -> None:
    assert answer(lambda: "x" * 100_000, 60) == "x" * 65536
