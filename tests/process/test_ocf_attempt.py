"""What may hang for ever is left behind, and nothing that it started goes on."""

import os
from pathlib import Path

import pytest

from clusterd.ocf.attempt import answer, attempt
from clusterd.ocf.process import identify
from clusterd.ocf.termination import wait_for_exit

pytestmark = pytest.mark.process


def become(*words: str) -> None:
    """Put a program in the place of this process."""
    os.execvp(words[0], words)  # noqa: S606  # No shell but the one that is named.


def test_who_works_for_it_ends_with_it(tmp_path: Path) -> None:
    """A `fsck` that goes on after a failed start would meet another node's."""
    file = tmp_path / "pid"
    os.mkfifo(file)
    reader = os.open(file, os.O_RDWR)
    script = f"sh -c 'echo $$ >{file}; exec sleep 600'; true"

    complaint = attempt(lambda: become("sh", "-c", script), 2.0)
    worker = identify(int(os.read(reader, 20)))
    os.close(reader)
    if worker is not None:  # SIGKILL was sent and takes a moment.
        wait_for_exit([worker], 30)

    assert complaint == "not done within 2 s"
    assert worker is None or not worker.is_alive


def test_a_complaint_is_what_was_said() -> None:
    """Of a program, or of an error; a good exit status is none."""

    def speak() -> None:
        become("sh", "-c", "echo no  disk >&2; exit 3")

    def stumble() -> None:
        raise FileNotFoundError(2, "no such thing")

    assert attempt(speak, 60) == "no disk"
    assert attempt(speak, 60, good=(0, 3)) == ""
    assert "no such thing" in attempt(stumble, 60)


def test_a_long_answer_is_cut() -> None:
    """Nobody reads before the child has ended, so a full pipe would be a hang."""
    assert answer(lambda: "x" * 100_000, 60) == "x" * 65536
