"""Run `clusterctl` command lines inside the test process, without a terminal."""

import io
import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path

from clusterd.cli.main import run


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
    with redirect_stdout(out), redirect_stderr(err):
        code = run(words)
    return CommandResult(code, out.getvalue(), err.getvalue())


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
