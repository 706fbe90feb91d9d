"""The HAProxy agent's `gate` and `ungate`, with the test as client and member."""

import json
import select
import socket
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from clusterd.builtin_agents.haproxy.client import query_socket
from clusterd.builtin_agents.haproxy.gate import IDLE_AFTER, LINGER
from clusterd.model.load_balancer import (
    Algorithm,
    Listener,
    ListenerProtocol,
    LoadBalancer,
    Pool,
    PoolMember,
    VirtualAddress,
)
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.proxy import ProxyServer, ProxySpec
from clusterd.netlink.route import parse_ip
from clusterd.netlink.syn_filter import SynFilter
from clusterd.wire.codec import Codec
from scripts.lab.waiting import TIMEOUT, wait_until
from tests.agents.declared_proxy import HAPROXY
from tests.agents.runner import AGENTS, Outcome, Resource
from tests.lab.two_hosts import NIC, SERVER, TwoHosts, inside

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation_except_first,
    pytest.mark.variation,
]

IPV4, IPV6, OTHER = "10.77.0.10", "fd77::10", "10.77.0.11"
HTTP, TCP, MEMBER = 80, 3306, 8080
REQUEST = b"POST / HTTP/1.1\r\nHost: web\r\nContent-Length: 0\r\n\r\n"
WITHOUT_NET_ADMIN = ("setpriv", "--bounding-set=-net_admin")
"""The kernel then refuses nftables and SOCK_DESTROY, like one built without them."""


class Proxy:
    """HAProxy on the server, which holds the addresses."""

    def __init__(self, stack: ExitStack, wanted: ProxySpec) -> None:
        self._stack = stack
        self.hosts = stack.enter_context(TwoHosts())
        # The path of a socket has at most 108 characters.
        directory = Path(stack.enter_context(TemporaryDirectory(prefix="lb-")))
        directory.chmod(0o755)
        spec = directory / "web.json"
        spec.write_bytes(Codec[ProxySpec](ProxySpec).encode(wanted))
        self.resource = Resource(
            agent=AGENTS / "HAProxy",
            directory=directory,
            parameters={
                "balancer": "web",
                "binary": str(HAPROXY),
                "drain_timeout": "0s",
                "CRM_meta_spec": str(spec),
                "CRM_meta_addresses": f"{IPV4} {IPV6}",
            },
            inside=("nsenter", f"--net=/run/netns/{self.hosts.server}"),
        )
        for ip in (IPV4, IPV6, OTHER):
            self.change_address(self.hosts.server, "add", ip)
        self._member = self.listen(self.hosts.server, SERVER, MEMBER)
        self._pool = stack.enter_context(ThreadPoolExecutor(1))
        stack.callback(self.resource.run, "stop")
        started = self.resource.run("start")
        assert started.code == 0, started.stderr

    def change_address(self, host: str, verb: str, ip: str) -> None:
        """Add or delete an address with a full-length prefix."""
        options = ["nodad"] if ":" in ip and verb == "add" else []
        command = ["ip", "-n", host, "address", verb, ip, "dev", NIC, *options]
        subprocess.run(command, check=True)

    def on_server(self, *command: str) -> str:
        """Return the output of a command."""
        return subprocess.check_output([*self.resource.inside, *command], text=True)

    def listen(self, host: str, ip: str, port: int) -> socket.socket:
        """Open a listening socket in a host."""
        server = self._socket(host, ip)
        server.bind((ip, port))
        server.listen()
        return server

    def begin_connect(self, ip: str, port: int, host: str = "") -> socket.socket:
        """Send a SYN, by default from the client."""
        client = self._socket(host or self.hosts.client, ip)
        client.settimeout(0)
        client.connect_ex((ip, port))
        client.settimeout(TIMEOUT)
        return client

    def request(
        self, ip: str, port: int = HTTP, sent: bytes = REQUEST
    ) -> tuple[socket.socket, socket.socket]:
        """Send a request; return the client's and the member's socket."""
        client = self.begin_connect(ip, port)
        client.sendall(sent)
        member = self.accept()
        assert member.recv(4096).startswith(b"POST")
        return client, member

    def accept(self) -> socket.socket:
        """Return the member's socket of the next connection from the proxy."""
        return self._stack.enter_context(self._member.accept()[0])

    def begin_gate(self) -> Future[Outcome]:
        """Run `gate` in the background; return when it is waiting."""
        running = self._pool.submit(self.resource.run, "gate")
        wait_until("the gate", lambda: IPV6 in self.leaving() or running.done())
        return running

    def leaving(self) -> str:
        """Return the addresses that answer with `Connection: close`."""
        files = f"{self.resource.directory}/{self.resource.instance}"
        command = f"show acl {files}.leaving.acl\n"
        return query_socket(f"{files}.admin.sock", command, TIMEOUT).strip()

    def _socket(self, host: str, ip: str) -> socket.socket:
        with inside(host):
            made = socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET)
        made.settimeout(TIMEOUT)
        return self._stack.enter_context(made)


def _spec(move_pause: float) -> ProxySpec:
    name = ResourceName("web")
    ports = {ListenerProtocol.HTTP: HTTP, ListenerProtocol.TCP: TCP}
    members = (PoolMember(address=SERVER, port=MEMBER),)
    balancer = LoadBalancer(
        name=name,
        addresses=tuple(
            VirtualAddress(ip=ip, resource=name) for ip in (IPV4, IPV6, OTHER)
        ),
        listeners=tuple(
            Listener(name=kind.value, port=port, protocol=kind, pool=kind.value)
            for kind, port in ports.items()
        ),
        pools=tuple(
            Pool(name=kind.value, protocol=kind, members=members, check=None)
            for kind in ports
        ),
        move_pause=move_pause,
    )
    servers = tuple(
        ProxyServer(pool=e.value, name=f"{SERVER}:{MEMBER}", member=0, address=SERVER)
        for e in ports
    )
    return ProxySpec(balancer=balancer, node=NodeName("n1"), servers=servers)


@contextmanager
def running_proxy(move_pause: float = 15.0, **changes: Any) -> Iterator[Proxy]:
    """Yield a proxy, and remove everything on exit; `changes` are to its balancer."""
    spec = _spec(move_pause)
    with ExitStack() as stack:
        yield Proxy(stack, replace(spec, balancer=replace(spec.balancer, **changes)))


def respond(member: socket.socket, body: bytes = b"ok") -> None:
    """Send the member's response and close its connection."""
    head = b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n"
    member.sendall(head % len(body) + body)
    member.close()


def read_all(client: socket.socket) -> bytes:
    """Read until the connection is closed; a reset is an error."""
    with client.makefile("rb") as file:
        return file.read()


def is_connected(client: socket.socket, seconds: float = 0.0) -> bool:
    """Tell whether the handshake ends within this time."""
    return bool(select.select([], [client], [], seconds)[1])


def result_of(outcome: Outcome) -> dict[str, Any]:
    """Return what a successful gate printed."""
    assert outcome.code == 0, outcome.stderr
    return dict(json.loads(outcome.stdout))


@pytest.mark.in_gate
@pytest.mark.parametrize("ip", [IPV4, IPV6])
def test_running_request_ends_and_new_clients_reach_the_next_holder(ip: str) -> None:
    with running_proxy() as proxy:
        old, new = proxy.hosts.server, proxy.hosts.client
        client, member = proxy.request(ip)
        gate = proxy.begin_gate()
        waiting = [proxy.begin_connect(ip, HTTP, host) for host in (old, new)]

        respond(member)
        response = read_all(client)
        result = result_of(gate.result())
        assert not any(map(is_connected, waiting))
        proxy.change_address(old, "del", ip)
        assert proxy.resource.run("ungate").code == 0
        server = proxy.listen(new, "::" if ":" in ip else "", HTTP)
        proxy.change_address(new, "add", ip)
        for _ in waiting:
            server.accept()[0].close()

        assert b"connection: close" in response
        assert response.endswith(b"ok")
        assert (result["closed"], result["cut"], result["warnings"]) == (0, 0, [])
        assert ip not in proxy.on_server("ip", "-6", "route", "show", "table", "local")


@pytest.mark.in_gate
def test_idle_connection_is_reset_without_waiting_and_others_are_untouched() -> None:
    with running_proxy() as proxy:
        clients = []
        for ip in (IPV4, OTHER):
            client, member = proxy.request(ip)
            respond(member)
            assert client.recv(4096).endswith(b"ok")
            clients.append(client)
        proxy.listen(proxy.hosts.server, IPV4, 22)
        clients.append(proxy.begin_connect(IPV4, 22))

        result = result_of(proxy.resource.run("gate"))

        assert (result["closed"], result["cut"]) == (1, 0)
        assert result["waited"] < 15
        assert select.select(clients, [], [], 0)[0] == clients[:1]
        assert is_connected(proxy.begin_connect(OTHER, HTTP), LINGER / 2)
        assert is_connected(proxy.begin_connect(IPV4, 22), LINGER / 2)
        assert proxy.leaving() == ""


def test_gate_waits_for_old_workers_and_for_unacknowledged_responses() -> None:
    with running_proxy() as proxy:
        silent, its_member = proxy.request(IPV6)
        assert proxy.resource.run("reload").code == 0
        stalled, member = proxy.request(IPV4)
        body = bytes(200_000)  # More than the client's receive window.
        gate = proxy.begin_gate()

        with pytest.raises(TimeoutError):
            gate.result(timeout=0.8)  # Longer than a connection needs to be idle.
        respond(its_member)
        assert read_all(silent).endswith(b"ok")
        respond(member, body)
        with pytest.raises(TimeoutError):
            gate.result(timeout=0.8)
        assert read_all(stalled).endswith(body)

        assert result_of(gate.result())["cut"] == 0


def test_only_a_client_that_was_unreachable_before_the_gate_is_not_awaited() -> None:
    def await_retransmissions() -> None:
        wait_until("four timeouts", lambda: "backoff:4" in proxy.on_server("ss", "-ti"))

    with running_proxy() as proxy:
        client, member = proxy.request(IPV4)
        address = client.getsockname()[0]
        gate = proxy.begin_gate()
        proxy.change_address(proxy.hosts.client, "del", address)
        respond(member)
        await_retransmissions()
        time.sleep(IDLE_AFTER)
        assert not gate.done()

        result = result_of(proxy.resource.run("gate"))

        assert result["cut"] == 1
        assert result["waited"] < 10
        assert f"{IPV4}:{HTTP}" not in proxy.on_server("ss", "-tn")
        gate.result()


@pytest.mark.parametrize("prefix", [(), WITHOUT_NET_ADMIN])
def test_connections_that_outlast_the_pause_are_cut(prefix: tuple[str, ...]) -> None:
    with running_proxy(move_pause=0.1) as proxy:
        clients = [proxy.request(IPV4, TCP)[0]]
        assert proxy.resource.run("reload").code == 0
        clients.append(proxy.request(IPV6, TCP)[0])
        agent = replace(proxy.resource, inside=(*proxy.resource.inside, *prefix))

        result = result_of(agent.run("gate"))

        assert result["cut"] == 2
        assert all(select.select([each], [], [], TIMEOUT)[0] for each in clients)
        for missing in ("nftables", "SOCK_DESTROY"):
            assert (missing in str(result["warnings"])) == bool(prefix)
        assert agent.run("ungate").code == 0


def test_session_of_a_single_pool_is_closed_once_it_is_answered_and_quiet() -> None:
    pools = [replace(e, algorithm=Algorithm.SINGLE) for e in _spec(0).balancer.pools]
    with running_proxy(pools=tuple(pools)) as proxy:
        busy, late = proxy.request(IPV4, TCP)
        idle, early = proxy.request(IPV6, TCP)
        gate = proxy.begin_gate()

        for client, member in ((idle, early), (busy, late)):
            member.sendall(b"ok")
            assert client.recv(2) == b"ok"
            with pytest.raises(ConnectionResetError):
                client.recv(1)

        result = result_of(gate.result())
        assert (result["closed"], result["cut"]) == (2, 0)


@pytest.mark.in_gate
def test_client_that_waits_for_the_next_writer_is_not_reset_as_idle() -> None:
    pools = [replace(e, algorithm=Algorithm.SINGLE) for e in _spec(0).balancer.pools]
    with running_proxy(pools=tuple(pools)) as proxy:
        file = Path(proxy.resource.parameters["CRM_meta_spec"])
        codec = Codec[ProxySpec](ProxySpec)
        spec = codec.decode(file.read_bytes())
        file.write_bytes(codec.encode(replace(spec, paused=("tcp",))))
        assert proxy.resource.run("sync").code == 0
        waiting = proxy.begin_connect(IPV4, TCP)
        assert select.select([], [waiting], [], TIMEOUT)[1]

        gate = proxy.begin_gate()
        assert not select.select([waiting], [], [], 2 * IDLE_AFTER)[0]
        file.write_bytes(codec.encode(spec))
        assert proxy.resource.run("sync").code == 0

        member = proxy.accept()
        member.sendall(b"hello")
        assert waiting.recv(5) == b"hello"
        member.close()
        waiting.close()
        assert result_of(gate.result())["cut"] == 0


def test_connection_that_looks_answered_is_kept_until_haproxy_has_accepted_it() -> None:
    """About one in 500 waiting clients looks so; here another listener answers it."""
    pools = [replace(e, algorithm=Algorithm.SINGLE) for e in _spec(0).balancer.pools]
    with running_proxy(pools=tuple(pools)) as proxy:
        file = Path(proxy.resource.parameters["CRM_meta_spec"])
        codec = Codec[ProxySpec](ProxySpec)
        spec = codec.decode(file.read_bytes())
        listeners = tuple(replace(e, port=e.port + 1) for e in spec.balancer.listeners)
        balancer = replace(spec.balancer, listeners=listeners)
        file.write_bytes(codec.encode(replace(spec, balancer=balancer)))
        server = proxy.listen(proxy.hosts.server, IPV4, TCP + 1)
        client = proxy.begin_connect(IPV4, TCP + 1)

        with server.accept()[0] as accepted:
            gate = proxy.begin_gate()
            accepted.sendall(b"ok")
            assert client.recv(2) == b"ok"
            assert not select.select([client], [], [], 2 * IDLE_AFTER)[0]

        assert result_of(gate.result())["closed"] == 0


def test_ungate_is_idempotent_and_needs_no_running_proxy() -> None:
    with running_proxy() as proxy:
        result_of(proxy.resource.run("gate"))
        assert proxy.resource.run("ungate").code == 0
        assert is_connected(proxy.begin_connect(IPV4, HTTP), LINGER / 2)
        proxy.resource.run("stop")

        assert proxy.resource.run("ungate").code == 0
        assert proxy.on_server("nft", "list", "ruleset") == ""


@pytest.mark.parametrize("ip", [IPV4, IPV6])
def test_syn_filter_expires_and_survives_saving_the_ruleset(
    ip: str, tmp_path: Path
) -> None:
    with running_proxy() as proxy:
        with inside(proxy.hosts.server):
            SynFilter("web", parse_ip(ip)).install([HTTP], 3600)
        saved = tmp_path / "ruleset"
        saved.write_text("flush ruleset\n" + proxy.on_server("nft", "list", "ruleset"))
        proxy.on_server("nft", "-f", str(saved))
        client = proxy.begin_connect(ip, HTTP)
        assert not is_connected(client)

        with inside(proxy.hosts.server):
            SynFilter("web", parse_ip(ip)).install([HTTP], 0.1)

        client.sendall(REQUEST)


@pytest.mark.parametrize("addresses", ["", "web", f"{IPV4};show"])
def test_invalid_addresses_are_refused(addresses: str, tmp_path: Path) -> None:
    parameters = {"balancer": "web", "CRM_meta_addresses": addresses}
    agent = Resource(
        agent=AGENTS / "HAProxy", directory=tmp_path, parameters=parameters
    )

    outcome = agent.run("gate")

    assert outcome.code == 2
    assert "must list IP addresses" in outcome.reason


def test_request_behind_a_proxy_header_is_not_taken_for_an_idle_connection() -> None:
    http, tcp = _spec(0).balancer.listeners
    http = replace(http, trusted_proxies=("0.0.0.0/0",), accept_proxy_protocol=True)
    with running_proxy(listeners=(http, tcp)) as proxy:
        header = b"PROXY TCP4 198.51.100.7 192.0.2.1 1234 80\r\n"
        client, member = proxy.request(IPV4, sent=header + REQUEST)
        gate = proxy.begin_gate()
        with pytest.raises(TimeoutError):
            gate.result(3 * IDLE_AFTER)

        respond(member)

        assert b"connection: close" in read_all(client)
        assert result_of(gate.result())["cut"] == 0


def test_http2_client_is_told_to_reconnect_and_its_request_ends() -> None:
    def frame(kind: int, flags: int, stream: int, body: bytes = b"") -> bytes:
        return len(body).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + body

    data, headers, settings, goaway = 0, 1, 4, 7
    post = b"\x83\x86\x84\x01\x03web"  # HPACK: POST http://web/
    preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, 0, 0)
    pools = (*_spec(0).balancer.pools, Pool(name="grpc", http2=True))
    with running_proxy(pools=pools) as proxy:
        client, member = proxy.request(IPV4, sent=preface + frame(headers, 5, 1, post))
        gate = proxy.begin_gate()

        respond(member)
        frames = {}
        with client, client.makefile("rb") as file:
            while not frames.keys() >= {data, goaway}:
                head = file.read(9)
                frames[head[3]] = file.read(int.from_bytes(head[:3]))

        assert (frames[data], frames[goaway][4:]) == (b"ok", bytes(4))
        result = result_of(gate.result())
        assert (result["closed"], result["cut"], result["warnings"]) == (0, 0, [])
