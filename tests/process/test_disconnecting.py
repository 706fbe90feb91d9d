"""A disconnected server answers no client, and still saves its data."""

import contextlib
import os
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from clusterd.host.resources.disconnecting import disconnect
from clusterd.host.resources.owned_objects import OwnedObjects
from scripts.lab.waiting import wait_until
from tests.loopback import reserve_port

pytestmark = [
    pytest.mark.process,
    pytest.mark.parallel,
    pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server"),
    pytest.mark.skipif(os.getuid() != 0, reason="only root may copy descriptors"),
]


@contextlib.contextmanager
def redis(directory, instance, slacks):
    directory.mkdir()
    port = reserve_port()
    argv = ["redis-server", "--port", str(port), "--bind", "127.0.0.1"]
    argv += ["--unixsocket", "s", "--logfile", "log", "--save", "3600 1000"]
    argv += ["--enable-debug-command", "yes"]
    with slacks.inherited_by_children(instance):  # Redis overwrites its environment.
        server = subprocess.Popen(argv, cwd=directory)
    with server:
        try:
            wait_until("the server", (directory / "s").exists)
            yield server, ("127.0.0.1", port)
        finally:
            server.kill()


def write(client, key):
    """Tell whether a write is acknowledged."""
    with contextlib.suppress(OSError):
        client.sendall(b"SET %s 1\r\n" % key)
        return client.recv(100) == b"+OK\r\n"
    return False


def _waits_in(server):
    return Path(f"/proc/{server.pid}/wchan").read_text()


def test_server_answers_nobody_and_saves(tmp_path):
    name, slacks = f"db-{os.getpid()}", OwnedObjects(tmp_path).timer_slacks
    with (
        redis(tmp_path / "a", name, slacks) as (server, address),
        redis(tmp_path / "b", f"{name}:1", slacks) as (_, other_address),
        socket.create_connection(address, 10) as client,
        socket.create_connection(other_address, 10) as other,
        socket.socket(socket.AF_UNIX) as waiting,
        contextlib.chdir(tmp_path),
    ):
        assert write(client, b"acknowledged")
        client.sendall(b"DEBUG SLEEP 2\r\n")  # So that it cannot just exit.
        wait_until("the sleep", lambda: "nanosleep" in _waits_in(server))
        waiting.settimeout(10)
        waiting.connect("a/s")

        disconnect([name], None, slacks, lambda: True)

        assert client.recv(100) == b""
        assert not write(waiting, b"late")
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(address, 10)
        assert write(other, b"unaffected")
        assert server.wait(30) == 0
        assert b"acknowledged" in (tmp_path / "a/dump.rdb").read_bytes()


def test_disconnection_that_takes_too_long_fails(tmp_path):
    name, slacks = f"db-{os.getpid()}", OwnedObjects(tmp_path).timer_slacks
    with redis(tmp_path / "a", name, slacks), pytest.raises(OSError, match="in time"):
        disconnect([name], None, slacks, lambda: False)
