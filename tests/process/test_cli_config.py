"""`config edit` with a real terminal and editor."""

import os
import pty
import subprocess
import sys
from pathlib import Path

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend

pytestmark = pytest.mark.process

SECONDS = 120.0
"""Long enough for a busy machine; only a hang exceeds it."""


def test_invalid_edit_is_reopened_and_then_applied(tmp_path: Path) -> None:
    editor = tmp_path / "editor"
    editor.write_text(
        "#!/bin/sh\n"
        "if grep -q paramss $1; then exec sed -i s/paramss/params/ $1; fi\n"
        "exec sed -i 's/^resources:/# Kept.\\nresources:/; s/params:/paramss:/' $1\n"
    )
    editor.chmod(0o755)
    backend = FakeBackend.with_nodes("n1", "n2", "n3")

    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        code, output = _run_edit(server.path, tmp_path, editor)

    assert code == 0, output
    assert "did you mean `params`?" in output
    assert "Edit it again?" in output
    assert "# Kept.\nresources:" in backend.replicated.versions[-1].text
    assert not list((tmp_path / "clusterd").glob("edit-*"))


def _run_edit(socket: str, home: Path, editor: Path) -> tuple[int, str]:
    """Run `config edit` on a terminal where every question is answered with yes."""
    main, terminal = pty.openpty()
    with subprocess.Popen(
        [sys.executable, "-m", "clusterd.cli.main", "config", "edit", "--no-wait"],
        env={
            "PATH": os.environ.get("PATH", ""),
            "CLUSTERD_SOCKET": socket,
            "XDG_STATE_HOME": str(home),
            "EDITOR": str(editor),
            "USER": "alice",
            "LANG": "C.UTF-8",
            "TERM": "dumb",
        },
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
    ) as process:
        os.close(terminal)
        os.write(main, b"y\ny\n")
        code = process.wait(SECONDS)
    output = os.read(main, 65536).decode()
    os.close(main)
    return code, output
