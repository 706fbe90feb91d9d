"""The Galera section of the OpenStack example, with a real HAProxy on loopback."""

import re
import select
import shutil
import socket
import socketserver
import threading
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource
from tests.loopback import reserve_port

pytestmark = [
    pytest.mark.process,
    pytest.mark.long,
    pytest.mark.skipif(
        shutil.which("haproxy", path="/usr/sbin:/usr/bin") is None,
        reason="haproxy is not installed",
    ),
]

EXAMPLE = Path(__file__).parents[2] / "examples/openstack/haproxy.cfg"


class Database(socketserver.ThreadingTCPServer):
    """Answers health checks, and tells every other client its number."""

    daemon_threads = True

    def __init__(self, number: int) -> None:
        super().__init__(("127.0.0.1", 0), Session)
        self.number = number
        self.is_up = True


class Session(socketserver.StreamRequestHandler):
    """One connection to a `Database`; it lasts until the peer closes it."""

    server: Database

    def handle(self) -> None:
        if self.rfile.readline().startswith(b"GET"):
            status = 200 if self.server.is_up else 503
            self.wfile.write(f"HTTP/1.0 {status} X\r\n\r\n".encode())
        else:
            self.wfile.write(str(self.server.number).encode())
            self.rfile.read()


def _on_loopback(port: int, databases: list[Database]) -> str:
    """Return the example's defaults and Galera section with local addresses."""
    text = EXAMPLE.read_text()
    defaults = text[text.index("\ndefaults") : text.index("\nlisten")]
    galera = text[text.index("\nlisten galera") :].replace(" port 9747", "")
    galera = re.sub("bind .*", f"bind 127.0.0.1:{port}", galera)
    for each in databases:
        local = f"127.0.0.1:{each.server_address[1]}"
        galera = galera.replace(f"192.0.2.{each.number}:3306", local)
    return defaults.replace("9747", str(reserve_port())) + galera


def test_one_writer_remains_when_the_first_controller_returns(port: int) -> None:
    with ExitStack() as stack:
        databases = [stack.enter_context(Database(each)) for each in (1, 2, 3)]
        for each in databases:
            threading.Thread(target=each.serve_forever, daemon=True).start()
            stack.callback(each.shutdown)
        folder = Path(stack.enter_context(TemporaryDirectory(prefix="lb-")))
        (folder / "haproxy.cfg").write_text(_on_loopback(port, databases))
        balancer = Resource(
            agent=AGENTS / "HAProxy",
            directory=folder / "run",
            parameters={"config": f"{folder}/haproxy.cfg", "drain_timeout": "0s"},
        )
        stack.callback(balancer.run, "stop")
        assert balancer.run("start").code == 0
        pool: list[socket.socket] = []

        def connects_to(number: bytes) -> bool:
            client = socket.create_connection(("127.0.0.1", port), timeout=5)
            pool.append(stack.enter_context(client))
            client.sendall(b"query\n")
            try:
                return client.recv(1) == number
            except ConnectionResetError:
                return False

        databases[0].is_up = False
        wait_until("a failover", lambda: connects_to(b"2"), interval=0.2)
        on_backup = pool[-1]
        databases[0].is_up = True
        wait_until("a failback", lambda: connects_to(b"1"), interval=0.2)

        assert select.select([on_backup], [], [], 5)[0], "it is still connected"
