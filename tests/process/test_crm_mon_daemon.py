"""crm_mon as the agents ClusterMon start it."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from clusterd.host.tool_directory import write_tool_directory
from scripts.lab.waiting import wait_until
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

pytestmark = pytest.mark.process

PATIENCE = 20.0


@contextmanager
def monitor(folder: Path, *words: str) -> Iterator[subprocess.CompletedProcess[str]]:
    """Start `crm_mon -d`, which comes back at once; end what it left running."""
    write_tool_directory(folder / "tools", folder / "api.sock")
    pid = folder / "pid"
    command = [str(folder / "tools/crm_mon"), "-d", "-p", str(pid), *words]
    done = subprocess.run(
        command, check=False, capture_output=True, text=True, timeout=PATIENCE
    )
    try:
        yield done
    finally:
        if pid.exists():
            os.kill(int(pid.read_text()), signal.SIGKILL)


@pytest.mark.parametrize(
    "words", [("-h", "PAGE"), ("--output-as=html", "--output-to=PAGE")]
)
def test_a_page_is_there_at_once_and_again_later(
    words: tuple[str, ...], tmp_path: Path
) -> None:
    """The agent that started it is not kept waiting by a pipe that stays open."""
    page = tmp_path / "page.html"
    door = ApiServerThread(
        FakeBackend.with_nodes("n1", "n2"), str(tmp_path / "api.sock")
    )
    told = [each.replace("PAGE", str(page)) for each in words]
    with door.serving(), monitor(tmp_path, "-i", "50ms", *told) as started:
        assert started.returncode == 0, started.stderr
        assert "Online: [ n1 n2 ]" in page.read_text()
        page.unlink()
        wait_until("a new page", page.exists)


def test_a_program_is_called_for_what_happens_to_resources(tmp_path: Path) -> None:
    """With the variables that such programs know."""
    program, heard = tmp_path / "program", tmp_path / "heard"
    program.write_text(f"#!/bin/sh\nenv | grep CRM_notify >>{heard}\n")
    program.chmod(0o755)
    server = ApiServerThread(
        FakeBackend.with_nodes("n1", "n2"), str(tmp_path / "api.sock")
    )
    with (
        server.serving() as serving,
        monitor(tmp_path, "-E", str(program), "-e", "somebody") as started,
    ):
        assert started.returncode == 0, started.stderr
        serving.on_loop(lambda: serving.backend.lose("n1"))
        serving.on_loop(serving.backend.settle)
        wait_until(
            "a notification",
            lambda: heard.exists() and "CRM_notify_task=start" in heard.read_text(),
        )
    assert "CRM_notify_recipient=somebody" in heard.read_text()
