"""A declared load balancer on loopback: its HAProxy agent, members and clients."""

import http.client
import json
import os
import shutil
import socket
import ssl
import threading
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from clusterd.model.load_balancer import (
    Listener,
    LoadBalancer,
    Pool,
    PoolMember,
    VirtualAddress,
)
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.proxy import (
    ProxyProblem,
    ProxyServer,
    ProxySpec,
    ServerMode,
    SyncResult,
)
from clusterd.wire.codec import Codec, decode, encode
from tests.agents.certificates import certificate
from tests.agents.runner import AGENTS, Resource
from tests.loopback import reserve_address

HAPROXY = os.environ.get("CLUSTERD_TEST_HAPROXY") or shutil.which(
    "haproxy", path="/usr/sbin:/usr/bin"
)
needs_haproxy = pytest.mark.skipif(HAPROXY is None, reason="haproxy is not installed")

_PROXY_SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Member"
    source = ""

    def handle(self) -> None:
        with suppress(OSError):  # Health checks end with a reset.
            if self.server.reads_proxy_header:
                header = self.rfile.read(16)
                if header.startswith(b"PROXY "):
                    self.source = (
                        "v1 " + (header + self.rfile.readline()).decode().split()[2]
                    )
                elif header.startswith(_PROXY_SIGNATURE):
                    addresses = self.rfile.read(int.from_bytes(header[14:]))
                    self.source = socket.inet_ntoa(addresses[:4]) if addresses else ""
                else:
                    return
            super().handle()

    def do_GET(self) -> None:
        member, status = self.server, 200
        if self.path.startswith("/health"):
            member.checks.add((self.command, self.path, self.headers["Host"]))
            status = member.health
        elif self.path == "/slow":
            member.entered.set()
            member.released.wait(30)
        elif self.path == "/next-tick":
            time.sleep(0.03)
        seen = {"member": member.name, "source": self.source}
        body = json.dumps({**seen, "headers": self.headers.items()}).encode()
        self.send_response(status)
        if self.path.startswith("/login/"):
            self.send_header("Set-Cookie", f"session={self.path[7:]}")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_OPTIONS = do_GET  # noqa: N815

    def log_message(self, *_: Any, **__: Any) -> None:
        return


class Member(ThreadingHTTPServer):
    """An HTTP server that responds with its name and the headers it received.

    `/health` has the status `health`. `/slow` sets `entered` and waits for `released`.
    `/next-tick` responds in a later tick of the kernel's clock than the request came,
    so that `TcpSocket.has_replied` is sure to be true.
    """

    request_queue_size = 128

    def __init__(
        self,
        name: str,
        *,
        pem: Path | None = None,
        client_ca: Path | None = None,
        reads_proxy_header: bool = False,
        ip: str = "127.0.0.1",
    ) -> None:
        super().__init__((ip, 0), _Handler)
        self.name = name
        self.reads_proxy_header = reads_proxy_header
        self.health = 200
        self.checks: set[tuple[str, str, str]] = set()
        self.entered, self.released = threading.Event(), threading.Event()
        if pem is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pem)
            if client_ca is not None:
                context.verify_mode = ssl.CERT_REQUIRED
                context.load_verify_locations(client_ca)
            self.socket = context.wrap_socket(
                self.socket, server_side=True, do_handshake_on_connect=False
            )
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.released.set()
        self.shutdown()
        self.server_close()

    @property
    def label(self) -> str:
        """The name of its server in a spec."""
        return f"127.0.0.1:{self.server_port}"

    def entry(self, **options: Any) -> PoolMember:
        """Return it as a member of a pool."""
        return PoolMember(address="127.0.0.1", port=self.server_port, **options)


@dataclass(frozen=True, slots=True, kw_only=True)
class Response:
    """`member`, `source` and `received` are what the member reported, if one did."""

    status: int
    headers: http.client.HTTPMessage
    member: str = ""
    source: str = ""
    received: Sequence[Sequence[str]] = ()


def read_response(connection: http.client.HTTPConnection) -> Response:
    """Read the response to a request that was sent."""
    answer = connection.getresponse()
    body = answer.read()
    response = Response(status=answer.status, headers=answer.headers)
    if not body.startswith(b"{"):
        return response
    seen = json.loads(body)
    return replace(
        response, member=seen["member"], source=seen["source"], received=seen["headers"]
    )


def ask(connection: http.client.HTTPConnection, path: str = "/") -> Response:
    """Send a POST, which nothing repeats, on a connection that stays open."""
    connection.request("POST", path)
    return read_response(connection)


@dataclass(slots=True, kw_only=True)
class Proxy:
    """The agent of one proxy, with its own address, spec file and secrets."""

    directory: Path
    ip: str = field(default_factory=reserve_address)
    connections: list[http.client.HTTPConnection] = field(default_factory=list)

    @property
    def resource(self) -> Resource:
        return Resource(
            agent=AGENTS / "HAProxy",
            directory=self.directory / "run",
            parameters={
                "balancer": "web",
                "binary": str(HAPROXY),
                "syslog_socket": str(self.directory / "syslog"),
            },
            instance="lb",
            extra={"CLUSTERD_RUN": str(self.directory)},
        )

    def spec(
        self,
        listeners: Sequence[Listener],
        pools: Sequence[Pool],
        modes: Mapping[Member, ServerMode] | None = None,
    ) -> ProxySpec:
        """Return a spec with one server for each member."""
        name = ResourceName("web")
        by_port = {each.server_port: mode for each, mode in (modes or {}).items()}
        return ProxySpec(
            balancer=LoadBalancer(
                name=name,
                addresses=(VirtualAddress(ip=self.ip, resource=name),),
                listeners=tuple(listeners),
                pools=tuple(pools),
            ),
            node=NodeName("n1"),
            servers=tuple(
                ProxyServer(
                    pool=pool.name,
                    name=f"{member.address}:{member.port}",
                    member=index,
                    address=member.address,
                    mode=by_port.get(member.port, ServerMode.READY),
                )
                for pool in pools
                for index, member in enumerate(pool.members)
            ),
            secrets=str(self.directory / "secrets"),
        )

    def secret(self, name: str, host: str = "") -> Path:
        """Store a new certificate and key as a secret."""
        path = certificate(self.directory / "secrets" / name, days=1, host=host)
        path.chmod(0o600)
        return path

    def write(self, spec: ProxySpec) -> None:
        draft = self.directory / "balancers" / "draft"
        draft.write_bytes(encode(spec, ProxySpec))
        draft.replace(draft.with_name("web.json"))

    def run(self, action: str, spec: ProxySpec | None = None) -> str:
        """Run an action that must succeed, after writing `spec`; return its output."""
        if spec is not None:
            self.write(spec)
        outcome = self.resource.run(action)
        assert outcome.code == 0, outcome.stderr
        assert "PRIVATE KEY" not in outcome.stdout + outcome.stderr
        return outcome.stdout

    def sync(self, spec: ProxySpec | None = None) -> SyncResult:
        return decode(SyncResult, self.run("sync", spec).encode())

    def check(self, spec: ProxySpec) -> tuple[ProxyProblem, ...]:
        codec = Codec[tuple[ProxyProblem, ...]](tuple[ProxyProblem, ...])
        return codec.decode(self.run("check", spec).encode())

    def file(self, suffix: str) -> Path:
        return self.resource.directory / f"lb.{suffix}"

    def connect(self, port: int, source: str = "") -> http.client.HTTPConnection:
        """Open a connection that is never opened again and is closed after the test."""
        connection = http.client.HTTPConnection(
            self.ip, port, timeout=10, source_address=(source, 0) if source else None
        )
        connection.connect()
        connection.auto_open = 0
        self.connections.append(connection)
        return connection

    def get(
        self,
        port: int,
        path: str = "/",
        headers: Mapping[str, str] | None = None,
        source: str = "",
    ) -> Response:
        """Send one request on a new connection."""
        with closing(self.connect(port, source)) as connection:
            connection.request("GET", path, headers=dict(headers or {}))
            return read_response(connection)

    def count(self, port: int, requests: int, **options: Any) -> dict[str, int]:
        """Count the responses by member; those of HAProxy itself count for ''."""
        return Counter(self.get(port, **options).member for _ in range(requests))

    def connect_tls(self, port: int, host: str | None) -> ssl.SSLSocket:
        """Open a TLS connection that accepts any certificate."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        plain = socket.create_connection((self.ip, port), timeout=10)
        return context.wrap_socket(plain, server_hostname=host)

    def presents(self, port: int, secret: str, host: str | None = None) -> bool:
        """Return whether the listener presents the certificate in this PEM text."""
        with self.connect_tls(port, host) as connection:
            presented = connection.getpeercert(binary_form=True)
        return presented is not None and ssl.DER_cert_to_PEM_cert(presented) in secret


@contextmanager
def new_proxy() -> Iterator[Proxy]:
    """Provide a proxy that is not yet started, and stop it afterwards."""
    # pytest's directories are too long for a socket and closed to the workers.
    with TemporaryDirectory(prefix="lb-") as name:
        proxy = Proxy(directory=Path(name))
        proxy.directory.chmod(0o755)
        (proxy.directory / "balancers").mkdir()
        (proxy.directory / "secrets").mkdir()
        try:
            yield proxy
        finally:
            for each in proxy.connections:
                each.close()
            if proxy.file("process").exists():
                proxy.resource.having(drain_timeout="0s").run("stop")
