"""Run a real guard in a network namespace and connect as daemon or agent."""

import contextlib
import json
import os
import selectors
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from secrets import token_hex
from types import TracebackType
from typing import Any, Self

import pytest

from tests.lab.two_hosts import NIC, TwoHosts, boottime


class GuardConnection:
    """One connection to the guard."""

    def __init__(self, path: Path) -> None:
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self._socket.settimeout(3)
        self._socket.connect(str(path))

    def close(self) -> None:
        """Close the connection."""
        self._socket.close()

    def send(self, **message: object) -> None:
        """Send one message."""
        self._socket.send(json.dumps(message).encode())

    def receive(self) -> Any:
        """Return the guard's next message."""
        return json.loads(self._socket.recv(65536))

    def wait_for_event(self, event: str) -> Any:
        """Return the next event of this name, skipping others."""
        while True:
            message = self.receive()
            if message.get("event") == event:
                return message

    def request(self, **message: object) -> Any:
        """Send one message and return the response."""
        self.send(**message)
        return self.receive()

    def lease(self, seconds: float, session: int = 1, **exclusive: str) -> float:
        """Grant a lease of `seconds` from now; return its expiry time."""
        until = boottime() + seconds
        self.send(
            verb="lease",
            session=session,
            until=until,
            exclusive=exclusive,
            sent=boottime(),
        )
        return until

    def hold(self, ip: str) -> Any:
        """Request an address, as an agent does."""
        return self.request(
            verb="hold",
            resource="vip",
            address=ip,
            prefix=64 if ":" in ip else 24,
            nic=NIC,
            label="" if ":" in ip else f"{NIC}:vip",
        )

    def release(self, ip: str) -> Any:
        """Release an address, as an agent does."""
        return self.request(verb="release", resource="vip", address=ip)


class GuardProcess:
    """A guard in the server namespace that can be killed and restarted."""

    def __init__(self, hosts: TwoHosts, directory: Path, *options: str) -> None:
        self.path = directory / "guard.sock"
        self._hosts = hosts
        self._options = options
        self._process: subprocess.Popen[bytes] | None = None
        self._connections: list[GuardConnection] = []

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        value: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    def start(self) -> None:
        """Start the guard and wait until it listens."""
        before = self.path.stat().st_ino if self.path.exists() else 0
        self._process = subprocess.Popen(
            [
                # Not `ip netns exec`: its fresh /sys has no cgroups.
                *("nsenter", f"--net=/run/netns/{self._hosts.server}"),
                *(sys.executable, "-m", "clusterd.guard"),
                *("--socket", str(self.path), *self._options),
            ],
        )
        deadline = boottime() + 30
        while not self.path.exists() or self.path.stat().st_ino == before:
            assert self._process.poll() is None, "the guard exited at startup"
            assert boottime() < deadline, "the guard does not listen"
            time.sleep(0.005)  # Poll: there is no event to wait for.

    def signal(self, number: signal.Signals) -> None:
        """Send a signal; after SIGKILL or SIGTERM, wait for the exit."""
        assert self._process is not None
        self._process.send_signal(number)
        if number in {signal.SIGKILL, signal.SIGTERM}:
            self._process.wait()

    def wait(self, timeout: float) -> int:
        """Wait for the guard to exit and return its exit status."""
        assert self._process is not None
        return self._process.wait(timeout)

    def connect(self) -> GuardConnection:
        """Return a new connection."""
        connection = GuardConnection(self.path)
        self._connections.append(connection)
        return connection

    def close(self) -> None:
        """Close all connections and kill the guard, even if it is stopped."""
        for each in self._connections:
            each.close()
        if self._process is not None and self._process.poll() is None:
            self._process.kill()
            self._process.wait()


def report(text: str) -> None:
    """Print a measurement; `pytest -rP` or `-s` shows it."""
    sys.stdout.write(f"{text}\n")


@contextlib.contextmanager
def marked_process(instance: str) -> Iterator[subprocess.Popen[bytes]]:
    """Start a process, with one child, that is marked as belonging to `instance`."""
    process = subprocess.Popen(
        ["sh", "-c", "sleep 300 & exec sleep 300"],
        env={**os.environ, "CLUSTERD_RESOURCE": instance},
        start_new_session=True,
    )
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def wait_for_exit(process: subprocess.Popen[bytes], timeout: float) -> float:
    """Wait until the process exits; return the boot time of its exit."""
    handle = os.pidfd_open(process.pid)
    with selectors.DefaultSelector() as selector:
        selector.register(handle, selectors.EVENT_READ)
        assert selector.select(timeout), "the process is still running"
    os.close(handle)
    return boottime()


def count_marked(instance: str) -> int:
    """Count the live processes that are marked as belonging to `instance`."""
    marker = f"CLUSTERD_RESOURCE={instance}".encode()
    found = 0
    for each in Path("/proc").glob("[0-9]*/environ"):
        with contextlib.suppress(OSError):
            found += marker in each.read_bytes().split(b"\0")
    return found


@contextlib.contextmanager
def own_cgroups() -> Iterator[Path]:
    """Create a cgroup v2 directory, or skip the test if that is not possible."""
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    roots = [Path(mount[1]) for mount in mounts if mount[2] == "cgroup2"]
    if not roots:
        pytest.skip("no cgroup2 here")
    directory = roots[0] / f"clusterd-test-{token_hex(4)}"
    try:
        directory.mkdir()
    except OSError as error:
        pytest.skip(f"cannot make a cgroup: {error}")
    try:
        yield directory
    finally:
        for each in directory.iterdir():
            if each.is_dir():
                each.rmdir()
        directory.rmdir()
