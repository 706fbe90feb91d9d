"""`crm_mon --daemonize`, as the ClusterMon agent starts it."""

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

TIMEOUT = 20.0


@contextmanager
def monitor(folder: Path, *words: str) -> Iterator[subprocess.CompletedProcess[str]]:
    """Start `crm_mon -d`, and kill its background process afterwards."""
    write_tool_directory(folder / "tools", folder / "api.sock")
    pid = folder / "pid"
    command = [str(folder / "tools/crm_mon"), "-d", "-p", str(pid), *words]
    done = subprocess.run(
        command, check=False, capture_output=True, text=True, timeout=TIMEOUT
    )
    try:
        yield done
    finally:
        if pid.exists():
            os.kill(int(pid.read_text()), signal.SIGKILL)


@pytest.mark.parametrize(
    "words", [("-h", "PAGE"), ("--output-as=html", "--output-to=PAGE")]
)
def test_status_file_is_written_at_once_and_refreshed(
    words: tuple[str, ...], tmp_path: Path
) -> None:
    page = tmp_path / "page.html"
    server = ApiServerThread(
        FakeBackend.with_nodes("n1", "n2"), str(tmp_path / "api.sock")
    )
    arguments = [each.replace("PAGE", str(page)) for each in words]
    with server.serving(), monitor(tmp_path, "-i", "50ms", *arguments) as started:
        assert started.returncode == 0, started.stderr
        assert "Online: [ n1 n2 ]" in page.read_text()
        page.unlink()
        wait_until("a new page", page.exists)


def test_external_agent_is_called_for_resource_events(tmp_path: Path) -> None:
    program, output = tmp_path / "program", tmp_path / "output"
    program.write_text(f"#!/bin/sh\nenv | grep CRM_notify >>{output}\n")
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
            lambda: output.exists() and "CRM_notify_task=start" in output.read_text(),
        )
    assert "CRM_notify_recipient=somebody" in output.read_text()
