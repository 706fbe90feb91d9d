"""Run a shell or Python agent with line-by-line tracing, for `agent trace`."""

import shlex
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.errors import api_error
from clusterd.cli.local_agents import LocalAgent
from clusterd.host.agent_files import command_line
from clusterd.host.process import SDK_INTERPRETER

_SHELLS = frozenset({"sh", "bash", "dash", "ksh", "mksh", "zsh", "busybox"})
_TRACE_MAX_BYTES = 8 << 20
"""Only the end of a longer trace is shown."""
_PYTHON_TRACER = (
    "import sys, sysconfig, trace;"
    " sys.argv[1:1] = '--trace', '--ignore-dir', sysconfig.get_path('stdlib');"
    " trace.main()"
)
"""Trace all but the standard library, which only the agent's interpreter can locate."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TracedAgent:
    """The wrapped agent and the file that receives its trace."""

    agent: LocalAgent
    _file: Path

    def read_trace(self) -> str:
        """Return the trace so far, truncated at the start if it is too long."""
        data = self._file.read_bytes() if self._file.exists() else b""
        return data[-_TRACE_MAX_BYTES:].decode(errors="replace").rstrip("\n")


@contextmanager
def trace_agent(agent: LocalAgent) -> Iterator[TracedAgent]:
    """Wrap the agent in a temporary script that traces it. Raises ApiError."""
    command_args = _trace_command(agent)
    with tempfile.TemporaryDirectory(prefix="clusterd-trace-") as directory:
        trace = Path(directory, "trace")
        provider = Path(directory, agent.name.provider)
        provider.mkdir()
        script = provider / agent.name.type
        script.write_text(_wrapper_script(command_args, trace), encoding="utf-8")
        script.chmod(0o755)
        yield TracedAgent(
            agent=replace(agent, directories=(Path(directory),)), _file=trace
        )


def _trace_command(agent: LocalAgent) -> tuple[str, ...]:
    if agent.name.standard != "ocf":
        raise _cannot_trace(f"`{agent.name}` is not an OCF agent")
    with agent.file.open("rb") as stream:
        first = stream.readline(256).decode(errors="replace")
    command_args = first.removeprefix("#!").split() if first.startswith("#!") else []
    if command_args and Path(command_args[0]).name == "env":
        command_args = command_args[1:]
    program = Path(command_args[0]).name if command_args else ""
    if program in _SHELLS:
        return (*command_args, "-x", str(agent.file))
    if program.startswith("python") or program == SDK_INTERPRETER:
        python = command_line(agent.file, "")[0]
        python = command_args[0] if python == str(agent.file) else python
        return (python, "-c", _PYTHON_TRACER, str(agent.file))
    raise _cannot_trace(f"{agent.file} is neither a shell nor a Python program")


def _wrapper_script(command_args: tuple[str, ...], trace: Path) -> str:
    """Return a script that writes the trace to a file and the exit reason to stderr."""
    command, file = shlex.join(command_args), shlex.quote(str(trace))
    stdout = f">{file} 2>&1" if _PYTHON_TRACER in command_args else f"2>{file}"
    return (
        "#!/bin/sh\n"
        f'{command} "$@" {stdout}\n'
        "status=$?\n"
        f"grep -a '^ocf-exit-reason:' {file} >&2\n"
        "exit $status\n"
    )


def _cannot_trace(reason: str) -> ApiError:
    return api_error("E-AGENT", f"cannot trace: {reason}", exit_code=Exit.USAGE)
