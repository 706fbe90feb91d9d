"""How an agent is made to tell every line it executes."""

import shlex
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.agents_here import AgentHere
from clusterd.host.agent_files import command_line

_SHELLS = frozenset({"sh", "bash", "dash", "ksh", "mksh", "zsh", "busybox"})
_TEXT_MAX = 8 << 20
"""Bytes of a trace that are shown: its last ones."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Traced:
    """The agent as it is run now, and where its trace goes."""

    agent: AgentHere
    _file: Path

    def text(self) -> str:
        """Return the trace up to now, or its end if it is endless."""
        data = self._file.read_bytes() if self._file.exists() else b""
        return data[-_TEXT_MAX:].decode(errors="replace").rstrip("\n")


@contextmanager
def tracing(agent: AgentHere) -> Iterator[Traced]:
    """Put a script in front of the agent that traces it. Raises AnswerFault."""
    words = _command(agent)
    with tempfile.TemporaryDirectory(prefix="clusterd-trace-") as folder:
        trace = Path(folder, "trace")
        provider = Path(folder, agent.name.provider)
        provider.mkdir()
        script = provider / agent.name.type
        script.write_text(_script(words, trace), encoding="utf-8")
        script.chmod(0o755)
        yield Traced(agent=replace(agent, folders=(Path(folder),)), _file=trace)


def _command(agent: AgentHere) -> tuple[str, ...]:
    if agent.name.standard != "ocf":
        raise ApiError(_refused(f"`{agent.name}` is no ocf agent"))
    with agent.file.open("rb") as stream:
        first = stream.readline(256).decode(errors="replace")
    words = first.removeprefix("#!").split() if first.startswith("#!") else []
    if words and Path(words[0]).name == "env":
        words = words[1:]
    program = Path(words[0]).name if words else ""
    if program in _SHELLS:
        return (*words, "-x", str(agent.file))
    if program.startswith("python"):
        python = command_line(agent.file, "")[0]
        python = words[0] if python == str(agent.file) else python
        ignore = "--ignore-dir=/usr/lib:/usr/local/lib"
        return (python, "-m", "trace", "--trace", ignore, str(agent.file))
    raise ApiError(_refused(f"{agent.file} is neither a shell nor a Python program"))


def _script(words: tuple[str, ...], trace: Path) -> str:
    """Return a script that runs the agent, its trace aside, its reason on stderr."""
    command, file = shlex.join(words), shlex.quote(str(trace))
    stdout = f">{file} 2>&1" if "trace" in words else f"2>{file}"
    return (
        "#!/bin/sh\n"
        f'{command} "$@" {stdout}\n'
        "status=$?\n"
        f"grep -a '^ocf-exit-reason:' {file} >&2\n"
        "exit $status\n"
    )


def _refused(text: str) -> Fault:
    return Fault(code="E-AGENT", text=f"{text}: no trace", exit=Exit.USAGE)
