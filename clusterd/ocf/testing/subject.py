"""Run an agent under test with the environment and timeouts that a cluster uses."""

import contextlib
import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO
from xml.etree import ElementTree as ET

from clusterd.ocf.parameter import parse_seconds
from clusterd.ocf.testing.cluster import Cluster

LIMIT = 60.0
"""Timeout in seconds for an action whose metadata advises none."""
_REASON = "ocf-exit-reason:"
_OUTPUT_MAX = 1 << 20
_READS_MAX = 64
_MARK = "CLUSTERD_RESOURCE"
_NODE = "node1"
_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """The result of an action. `code` is None if it timed out.

    `let_go` is true if no remaining process holds the agent's stdout or stderr.
    """

    action: str
    code: int | None
    reason: str
    stdout: str
    stderr: str
    seconds: float
    let_go: bool


@dataclass(slots=True, kw_only=True)
class Subject:
    """One resource on one node: an agent, its parameters and a state directory.

    `cluster` stores the node attributes and promotion scores that the agent sets.
    """

    agent: Path
    folder: Path
    parameters: Mapping[str, str] = field(default_factory=dict)
    instance: str = "subject"
    cluster: Cluster = field(init=False)
    _limits: dict[str, float] | None = field(default=None, repr=False)

    def __post_init__(self) -> None:
        """Create the fake cluster."""
        self.cluster = Cluster(self.folder / "cluster")

    def run(
        self,
        action: str,
        *,
        interval: float = 0.0,
        timeout: float | None = None,
        level: int | None = None,
        changed: Mapping[str, str | None] | None = None,
    ) -> Answer:
        """Run an action. Times are in seconds.

        `changed` overrides parameters; None unsets one. `timeout` defaults to the
        advised one, after which the process group gets SIGKILL. Returns when the agent
        exits, even if its pipes stay open.
        """
        if timeout is None:
            timeout = self._advised_timeouts().get(action, LIMIT)
        started = time.monotonic()
        environment = self._environment(action, interval, timeout, level, changed or {})
        with self._spawn(action, environment) as agent:
            pipes = (_Pipe(agent.stdout), _Pipe(agent.stderr))
            has_exited = _await_exit(agent.pid, pipes, started + timeout)
            if not has_exited:
                os.killpg(agent.pid, signal.SIGKILL)
            code = agent.wait()
            seconds = time.monotonic() - started
            for each in pipes:
                each.drain()
        stdout, stderr = (each.text() for each in pipes)
        return Answer(
            action=action,
            code=code if has_exited else None,
            reason=_reason(stderr),
            stdout=stdout,
            stderr=stderr,
            seconds=seconds,
            let_go=not any(each.is_open for each in pipes),
        )

    def metadata(self) -> ET.Element:
        """Return the parsed metadata. Raises ParseError."""
        return ET.fromstring(self.run("meta-data").stdout)  # noqa: S314  # Our own agent.

    def _advised_timeouts(self) -> dict[str, float]:
        """Return the advised timeouts by action; empty if the metadata is invalid."""
        if self._limits is None:
            self._limits = {}  # Prevents recursion from `metadata`.
            with contextlib.suppress(ET.ParseError, ValueError):
                self._limits = {
                    each.get("name", ""): parse_seconds(each.get("timeout", ""))
                    for each in self.metadata().findall(".//action")
                }
        return self._limits

    def processes(self) -> list[int]:
        """Return the pids of the processes with this resource's marker variable."""
        wanted = f"{_MARK}={self._marker}".encode()
        found = []
        for folder in Path("/proc").iterdir():
            if folder.name.isdigit() and int(folder.name) != os.getpid():
                with contextlib.suppress(OSError):
                    if wanted in (folder / "environ").read_bytes().split(b"\0"):
                        found.append(int(folder.name))
        return sorted(found)

    def kill(self) -> list[int]:
        """Kill all processes of this resource, as a crash would; return their pids."""
        victims = self.processes()
        for pid in victims:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        deadline = time.monotonic() + 5
        while self.processes() and time.monotonic() < deadline:
            time.sleep(0.01)
        return victims

    @property
    def _marker(self) -> str:
        """A marker value that concurrent tests do not share."""
        return f"{self.instance}@{self.folder}"

    def _spawn(
        self, action: str, environment: Mapping[str, str]
    ) -> subprocess.Popen[bytes]:
        return subprocess.Popen(  # noqa: S603  # The agent under test.
            [str(self.agent), action],
            env=dict(environment),
            cwd="/",
            umask=0o026,
            process_group=0,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def _environment(
        self,
        action: str,
        interval: float,
        timeout: float,
        level: int | None,
        changed: Mapping[str, str | None],
    ) -> dict[str, str]:
        cluster = self.cluster.surroundings(_NODE)
        tools = cluster["HA_SBIN_DIR"]
        path = f"{tools}:{Path(sys.executable).parent}:{_PATH}"
        variables = cluster | {
            "PATH": path,
            "LC_ALL": "C",
            "HA_RSCTMP": str(self.folder),
            "OCF_ROOT": "/usr/lib/ocf",
            "OCF_RA_VERSION_MAJOR": "1",
            "OCF_RA_VERSION_MINOR": "1",
            "OCF_EXIT_REASON_PREFIX": _REASON,
            "OCF_OUTPUT_FORMAT": "text",
            "OCF_RESOURCE_INSTANCE": self.instance,
            "OCF_RESOURCE_TYPE": self.agent.name,
            "OCF_RESOURCE_PROVIDER": "test",
            "OCF_RESKEY_crm_feature_set": "3.19.7",
            _MARK: self._marker,
        }
        if action == "meta-data":
            return variables
        given: dict[str, str | None] = {**self.parameters, **changed}
        variables |= {
            f"OCF_RESKEY_{name}": value
            for name, value in given.items()
            if value is not None
        }
        variables["OCF_RESKEY_CRM_meta_timeout"] = str(round(timeout * 1000))
        if interval:
            variables["OCF_RESKEY_CRM_meta_interval"] = str(round(interval * 1000))
        if level is not None:
            variables["OCF_CHECK_LEVEL"] = str(level)
        return variables


class _Pipe:
    """Collects the agent's output as it runs, so a full pipe cannot block it."""

    def __init__(self, stream: IO[bytes] | None) -> None:
        assert stream is not None, "the agent was started with pipes"
        self.descriptor = stream.fileno()
        self.is_open = True
        """Whether a writer still holds the pipe."""
        self._kept = bytearray()
        os.set_blocking(self.descriptor, False)

    def drain(self) -> None:
        """Read available output and keep its tail; bounded, in case it never ends."""
        for _ in range(_READS_MAX):
            if not self.is_open:
                return
            try:
                chunk = os.read(self.descriptor, 65536)
            except BlockingIOError:
                return
            self.is_open = bool(chunk)
            self._kept += chunk
            del self._kept[:-_OUTPUT_MAX]

    def text(self) -> str:
        return self._kept.decode(errors="replace")


def _await_exit(pid: int, pipes: Sequence[_Pipe], until: float) -> bool:
    """Read output until the process exits; return False at the deadline."""
    exited = os.pidfd_open(pid)
    try:
        while (left := until - time.monotonic()) > 0:
            watched = [each.descriptor for each in pipes if each.is_open]
            ready, _, _ = select.select([exited, *watched], [], [], left)
            for each in pipes:
                each.drain()
            if exited in ready:
                return True
        return False
    finally:
        os.close(exited)


def _reason(stderr: str) -> str:
    _, found, rest = stderr.rpartition(_REASON)
    return rest.partition("\n")[0].strip() if found else ""
