"""Run a tutorial's commands on an 80-column terminal and compare the output.

A `console` block holds a host prompt, a command and its output; a `file PATH` block
holds a file. Text that follows an interactive prompt on the page is typed as input.
"""

import os
import pty
import re
import select
import shlex
import struct
import subprocess
import termios
import time
from collections.abc import Iterator
from dataclasses import dataclass
from fcntl import ioctl
from pathlib import Path

from scripts.lab.host import Host, LabError

_BLOCK = re.compile(r"^```(\w+) ?(.*?)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
_CONTROL = re.compile(r"\x1b\[[0-9;?]*[a-zA-Z]|\r")
_VARYING = re.compile(r"\d+(\.\d+)? ?(s|min)\b|\d\d:\d\d(:\d\d)?|\d{4}-\d\d-\d\d")
"""Dates, times and durations, the only output that may differ from the page."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Block:
    """A fenced block: its kind, the rest of its info string, and its lines."""

    kind: str
    title: str
    lines: tuple[str, ...]


def blocks(page: Path) -> Iterator[Block]:
    """Yield the fenced blocks of a page in order."""
    for found in _BLOCK.finditer(page.read_text()):
        lines = tuple(found[3].rstrip("\n").split("\n"))
        yield Block(kind=found[1], title=found[2], lines=lines)


def run_in_terminal(
    host: Host, command: str, page: tuple[str, ...], timeout: float
) -> list[str]:
    """Run a command on a terminal of the host and return its output lines.

    Prompts are answered as on the page. Raises LabError after `timeout` seconds.
    """
    main, terminal = pty.openpty()
    ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 40, 80, 0, 0))
    child = subprocess.Popen(
        [*host.nsenter_command(), "sh", "-c", f"cd /srv; exec {command}"],
        env={**os.environ, "TERM": "dumb", "NO_COLOR": "1", "LC_ALL": "C.UTF-8"},
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
        start_new_session=True,
    )
    os.close(terminal)
    try:
        output = _interact(main, page, time.monotonic() + timeout)
    finally:
        os.close(main)
        child.kill()
        status = child.wait()
    if status > 0:
        raise LabError(f"{command}: exit {status}\n{output}")
    return output.splitlines()


def _interact(main: int, page: tuple[str, ...], deadline: float) -> str:
    output, answered = "", 0
    while time.monotonic() < deadline:
        if not select.select([main], [], [], 0.2)[0]:
            prompt = _CONTROL.sub("", output[answered:]).rpartition("\n")[2]
            answer = next(
                (e for e in page if prompt and e.startswith(prompt.strip())), ""
            )
            if answer and prompt.rstrip().endswith(":"):
                os.write(main, f"{answer[len(prompt.strip()) :].strip()}\n".encode())
                answered = len(output)
            continue
        try:
            output += os.read(main, 65_536).decode(errors="replace")
        except OSError:  # Linux reports EIO once the other side has closed.
            return _CONTROL.sub("", output)
    raise LabError(f"timed out; output so far: {output}")


def missing_lines(page: tuple[str, ...], output: list[str]) -> list[str]:
    """Return the lines of the page that are not in the output, ignoring times."""
    seen = "\n".join(map(_normalize, output))
    return [each for each in page if _normalize(each) not in seen]


def _normalize(line: str) -> str:
    return " ".join(_VARYING.sub("TIME", line).split())


def split_prompt(line: str) -> tuple[str, str]:
    """Return host and command of a line such as `n1# clusterctl status`."""
    host, _, command = line.partition("# ")
    assert shlex.split(command), line
    return host, command
