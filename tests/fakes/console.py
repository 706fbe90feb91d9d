"""Run `clusterctl` command lines inside the test process, without a terminal."""

import io
import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path

import pytest

from clusterd.api.protocol import TIMEOUT
from clusterd.cli.main import run
from clusterd.cli.session import Session

TIMEOUT_MIN = 30.0
"""Seconds for a request without `--timeout`.

The fast tier may run at idle priority and get no CPU time for the default of a second.
"""
_query, _stream = Session.query, Session.stream


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The exit code and output of one command."""

    code: int
    stdout: str
    stderr: str


def console(socket: str, home: Path, *lines: str) -> list[CommandResult]:
    """Run command lines, given without the leading `clusterctl`, in order."""
    with _environment(CLUSTERD_SOCKET=socket, XDG_STATE_HOME=str(home), USER="alice"):
        return [_run_command(shlex.split(each)) for each in lines]


def _run_command(words: list[str]) -> CommandResult:
    out, err = io.StringIO(), io.StringIO()
    with (
        redirect_stdout(out),
        redirect_stderr(err),
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setattr(Session, "query", _query_with_long_timeout)
        patch.setattr(Session, "stream", _stream_with_long_timeout)
        code = run(words)
    return CommandResult(code, out.getvalue(), err.getvalue())


def _query_with_long_timeout(session, method, args=None, timeout=TIMEOUT):
    return _query(session, method, args, max(timeout, TIMEOUT_MIN))


def _stream_with_long_timeout(session, method, args, timeout, **options):
    is_default = method == "events" and not session.timeout
    limit = TIMEOUT_MIN if is_default else timeout
    return _stream(session, method, args, limit, **options)


@contextmanager
def _environment(**values: str) -> Iterator[None]:
    before = {each: os.environ.get(each) for each in values}
    os.environ.update(values)
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                del os.environ[name]
            else:
                os.environ[name] = value
