"""Run a real `clusterd` in a temporary directory and control it with `clusterctl`.

Each daemon listens on its own loopback address, so it needs no namespace unless a
resource changes the network. The guard and runner outlive their daemon by design, so
teardown kills the processes whose command line names its directory.
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from subprocess import CompletedProcess
from typing import cast

import pytest

from clusterd.api.client import ApiError, LocalClient
from clusterd.model.names import NodeName
from clusterd.ocf.parent import NAME as PARENT_NAME
from clusterd.state.documents import ResourceDocument, StatusDocument
from scripts.lab.waiting import wait_until
from tests.loopback import reserve_address

ROOT = Path(__file__).resolve().parents[2]
TIMEOUT = 30.0
"""Seconds to wait for a condition before the test fails."""
PERIOD = 0.1
PORT = 17600
_LOG_TAIL = 6000
UNREACHABLE = 8
"""The exit status of `clusterctl` when the daemon is unreachable."""


class LocalDaemon:
    """One node's daemon; `directory` holds its data, sockets and agents."""

    def __init__(self, directory: Path, name: str) -> None:
        self.directory = directory
        self.name = NodeName(name)
        self.address = f"{reserve_address()}:{PORT}"
        self.data = directory / "data"
        self.agents = directory / "agents"
        self.agents.mkdir(parents=True, exist_ok=True)
        (self.agents / "clusterd").symlink_to(ROOT / "resource_agents")
        self.wrapper: tuple[str, ...] = ()
        """A command that executes the daemon's command line."""
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def log(self) -> str:
        """The output of every daemon process that this node has run."""
        return (self.directory / "log").read_text()

    def launch(self, *more: str, run: str = "run") -> subprocess.Popen[bytes]:
        """Start `clusterd` without waiting."""
        command = [sys.executable, "-m", "clusterd", "--data", str(self.data)]
        places = ["--run", str(self.directory / run), "--agents", str(self.agents)]
        places += ["--secrets", str(self.directory / "secrets")]
        with (self.directory / "log").open("ab") as log:
            return subprocess.Popen(
                [*self.wrapper, *command, *places, *more],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def start(self, *more: str) -> None:
        """Start `clusterd` and wait until it responds."""
        start_all([self], *more)
        self.wait("clusterctl", lambda: self.ctl("status").returncode != UNREACHABLE)

    def _request_status(self) -> StatusDocument:
        """Ask the socket: `clusterctl` in a loop would keep a core busy."""
        client = LocalClient(str(self.directory / "run/api.sock"))
        return cast("StatusDocument", client.request("status"))

    def _responds(self) -> bool:
        try:
            self._request_status()
        except ApiError as error:
            return error.fault.exit != UNREACHABLE
        return True

    def refuses_to_start(self, run: str = "run") -> tuple[int, str]:
        """Run `clusterd` until it exits; return its exit status and output."""
        before = len(self.log) if (self.directory / "log").exists() else 0
        status = self.launch(run=run).wait(TIMEOUT)
        return status, self.log[before:]

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Signal the daemon and return its exit status; its helpers keep running."""
        assert self._process is not None, "it was started"
        self._process.send_signal(number)
        status = self._process.wait(TIMEOUT)
        self._process = None
        return status

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Suspend the daemon, so that its files are as a crash would leave them."""
        assert self._process is not None, "it was started"
        self._process.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(self._process.pid, os.WUNTRACED)
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)

    def reload(self) -> None:
        """Have the daemon replace itself, as `systemctl reload` does."""
        assert self._process is not None, "it was started"
        self._process.send_signal(signal.SIGHUP)
        self._process.wait(TIMEOUT)
        self._process = None

    def bootstrap(self) -> None:
        """Bootstrap a one-node cluster and wait for its coordinator."""
        words = ("--cluster", "demo", "--name", self.name, "--address", self.address)
        timing = "fast" if os.geteuid() == 0 else "default"  # By real-time priority.
        self.must("cluster", "init", *words, "--timing", timing)
        self.wait("a coordinator", lambda: self.status()["coordinator"] is not None)

    def join(self, token: str, name: str | None = None) -> CompletedProcess[str]:
        """Run `cluster join`."""
        words = ("--name", name or self.name, "--address", self.address)
        return self.ctl("cluster", "join", token, *words)

    def token(self, *more: str) -> str:
        """Create a join token."""
        result = self.must("cluster", "token", "-o", "json", *more)
        return str(json.loads(result.stdout)["token"])

    def ctl(self, *words: str) -> CompletedProcess[str]:
        """Call `clusterctl`."""
        return subprocess.run(
            [sys.executable, "-c", CLUSTERCTL, *words],
            env={
                **{k: v for k, v in os.environ.items() if k != "COLUMNS"},
                "CLUSTERD_SOCKET": str(self.directory / "run/api.sock"),
            },
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )

    def must(self, *words: str) -> CompletedProcess[str]:
        """Call `clusterctl` and assert that it succeeds."""
        done = self.ctl(*words)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done

    def apply(self, text: str) -> CompletedProcess[str]:
        """Apply a configuration without waiting for convergence."""
        file = self.directory / "cluster.yaml"
        file.write_text(text)
        return self.ctl("config", "apply", str(file), "--yes", "--no-wait")

    def status(self) -> StatusDocument:
        """Return the status document, or else the error that `clusterctl` prints."""
        with contextlib.suppress(ApiError):
            return self._request_status()
        done = self.ctl("status", "-o", "json")
        return cast("StatusDocument", json.loads(done.stdout))

    def resource(self, name: str) -> ResourceDocument:
        """Return a resource's entry in the status document."""
        return next(r for r in self.status()["resources"] if r["name"] == name)

    def agent(self, name: str, text: str, *, mode: int = 0o755) -> Path:
        """Install a shell script as the agent `test:NAME`."""
        file = self.agents / "test" / name
        file.parent.mkdir(exist_ok=True)
        partial = self.directory / "agent.partial"  # A monitor may run at any moment.
        partial.write_text(f"#!/bin/sh\n{text}\n")
        partial.chmod(mode)
        return partial.replace(file)

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        """Poll `is_so`; on timeout, show the logs of all daemons of the cluster."""
        logs = sorted(self.directory.parent.glob("*/log"))
        wait_until(what, condition, timeout=TIMEOUT, interval=PERIOD, logs=logs)

    def end(self) -> None:
        """Kill the daemon and its helper processes."""
        if self._process is not None:
            self.stop(signal.SIGKILL)
        for pid in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def processes(self, word: str = "") -> list[int]:
        """Return the PIDs whose command line contains this directory and `word`."""
        mine = str(self.directory).encode()
        return [
            pid
            for pid, line in _command_lines()
            if mine in line and word.encode() in line
        ]


def start_all(daemons: Sequence[LocalDaemon], *more: str) -> None:
    """Start the daemons at the same time, and wait until they respond."""
    for each in daemons:
        each._process = each.launch(*more)
    for each in daemons:
        each.wait("the API socket", each._responds)


@contextlib.contextmanager
def machines(
    *names: str, kind: type[LocalDaemon] = LocalDaemon
) -> Iterator[list[LocalDaemon]]:
    """Yield one daemon, started and without a cluster, for each name."""
    if os.geteuid() != 0:
        pytest.skip("the daemon's API socket admits only root")
    # Not tmp_path: a Unix socket path is limited to 107 bytes.
    root = Path(tempfile.mkdtemp(prefix="clusterd-lone-"))
    built = [kind(root / name, name) for name in names]
    try:
        start_all(built)
        yield built
    except Exception as error:
        for log in sorted(root.glob("*/log")):
            error.add_note(f"--- {log}\n{log.read_text()[-_LOG_TAIL:]}")
        raise
    finally:
        for each in built:
            each.end()
        _kill_resources(root)
        shutil.rmtree(root, ignore_errors=True)


CLUSTERCTL = (
    "import sys; from clusterd.cli.main import main; sys.argv[0] = 'clusterctl'; main()"
)


def _kill_resources(root: Path) -> None:
    """Kill what agents started; a later daemon would take it for its own resource."""
    for directory in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if f"PATH={root}/".encode() in (directory / "environ").read_bytes():
                stat = (directory / "stat").read_text()
                parent = int(stat.rpartition(")")[2].split()[1])
                os.kill(int(directory.name), signal.SIGKILL)
                if Path(f"/proc/{parent}/comm").read_text().strip() == PARENT_NAME:
                    os.kill(parent, signal.SIGKILL)


def _command_lines() -> Iterator[tuple[int, bytes]]:
    for directory in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            yield int(directory.name), (directory / "cmdline").read_bytes()
