"""Two network namespaces joined by a veth pair, with packet capture.

`TwoHosts.watch` captures every frame that claims an address. It uses kernel
timestamps, so scheduling delays of the test do not affect the result.
"""

import contextlib
import ctypes
import os
import selectors
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from types import TracebackType
from typing import Self

SERVER, CLIENT = "10.77.0.1", "10.77.0.2"
SERVER6, CLIENT6 = "fd77::1", "fd77::2"
NIC = "eth0"

_libc = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWNET = 0x40000000
_ETH_P_ALL, _ETH_P_IP, _ETH_P_ARP, _ETH_P_IPV6 = 0x0003, 0x0800, 0x0806, 0x86DD
_SO_TIMESTAMPNS = 35
_PORT = 7777


@dataclass(frozen=True, slots=True)
class Frame:
    """A frame that the server sent as the address; `at` is boot time."""

    at: float
    kind: str


@contextlib.contextmanager
def inside(namespace: str) -> Iterator[None]:
    """Move this thread into a network namespace; sockets created there stay there."""
    home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    away = os.open(f"/run/netns/{namespace}", os.O_RDONLY)
    try:
        assert _libc.setns(away, _CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        yield
    finally:
        assert _libc.setns(home, _CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        os.close(home)
        os.close(away)


class TwoHosts:
    """Namespaces `server` (has the guard) and `client`, each with one `eth0`."""

    def __init__(self) -> None:
        mark = f"{os.getpid():x}{time.monotonic_ns() & 0xFFFF:x}"
        self.server, self.client = f"cs{mark}", f"cc{mark}"

    def __enter__(self) -> Self:
        for each in (self.server, self.client):
            _run("ip", "netns", "add", each)
            _run("ip", "-n", each, "link", "set", "lo", "up")
        cable = ("type", "veth", "peer", "name", NIC, "netns", self.client)
        _run("ip", "-n", self.server, "link", "add", NIC, *cable)
        for host, ips in (
            (self.server, (f"{SERVER}/24", f"{SERVER6}/64")),
            (self.client, (f"{CLIENT}/24", f"{CLIENT6}/64")),
        ):
            _run("ip", "-n", host, "link", "set", NIC, "up")
            for ip in ips:
                nodad = ("nodad",) if ":" in ip else ()
                _run("ip", "-n", host, "address", "add", ip, "dev", NIC, *nodad)
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        value: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        for each in (self.server, self.client):
            subprocess.run(["ip", "netns", "del", each], check=False)

    def has(self, ip: str) -> bool:
        """Return whether `ip` is configured on the server's interface."""
        shown = subprocess.run(
            ["ip", "-n", self.server, "-o", "address", "show", "dev", NIC],
            check=True,
            capture_output=True,
            text=True,
        ).stdout
        return f" {ip}/" in shown

    def gone_at(self, ip: str, *, timeout: float) -> float:
        """Wait until the server has lost `ip`; return when that was detected."""
        deadline = boottime() + timeout
        while self.has(ip):
            assert boottime() < deadline, f"{ip} is still there after {timeout} s"
            time.sleep(0.01)  # Poll: there is no event to wait for.
        return boottime()

    @contextlib.contextmanager
    def watch(self, ip: str) -> Iterator[list[Frame]]:
        """Collect what the server sends as `ip`: UDP, and replies to ARP, ND, TCP."""
        seen: list[Frame] = []
        stop = threading.Event()
        threads = [
            threading.Thread(target=each, args=(ip, stop, *more))
            for each, more in (
                (self._sniff, (seen,)),
                (self._probe_neighbour, ()),
                (self._echo, ()),
                (self._ping_over_tcp, ()),
                (self._send_datagrams, ()),
            )
        ]
        for each in threads:
            each.start()
        try:
            yield seen
        finally:
            stop.set()
            for each in threads:
                each.join()

    def _sniff(self, ip: str, stop: threading.Event, seen: list[Frame]) -> None:
        with inside(self.client):
            wire = socket.socket(
                socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ETH_P_ALL)
            )
        wire.bind((NIC, 0))
        wire.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMPNS, 1)
        wire.settimeout(0.02)
        raw = socket.inet_pton(_family(ip), ip)
        offset = time.time() - boottime()  # noqa: TID251  # Stamps are wall clock.
        while not stop.is_set():
            try:
                frame, extra, _, sender = wire.recvmsg(2048, 128)
            except TimeoutError:
                continue
            kind = _claim_kind(frame, raw)
            if kind and sender[2] != socket.PACKET_OUTGOING:
                seconds, nanoseconds = struct.unpack("=qq", extra[0][2])
                seen.append(Frame(seconds + nanoseconds / 1e9 - offset, kind))
        wire.close()

    def _probe_neighbour(self, ip: str, stop: threading.Event) -> None:
        with inside(self.client):
            probe = _solicitation(ip) if ":" in ip else _arp_request(ip)
        while not stop.wait(0.002):
            probe.send()
        probe.close()

    def _echo(self, ip: str, stop: threading.Event) -> None:
        with inside(self.server):
            listener = socket.socket(_family(ip), socket.SOCK_STREAM)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind(("::" if ":" in ip else "", _PORT))
        listener.listen()
        with selectors.DefaultSelector() as selector:
            selector.register(listener, selectors.EVENT_READ)
            while not stop.is_set():
                for key, _ in selector.select(0.02):
                    _serve(key.fileobj, listener, selector)
            for key in list(selector.get_map().values()):
                assert isinstance(key.fileobj, socket.socket)
                key.fileobj.close()

    def _send_datagrams(self, ip: str, stop: threading.Event) -> None:
        """Bind a socket to `ip` once the server has it, and never stop sending."""
        with inside(self.server):
            sender = socket.socket(_family(ip), socket.SOCK_DGRAM)
        with sender:
            while not stop.wait(0.01):
                with contextlib.suppress(OSError):
                    if not sender.getsockname()[1]:
                        sender.bind((ip, 0))
                    sender.sendto(b"!", (CLIENT6 if ":" in ip else CLIENT, _PORT))

    def _ping_over_tcp(self, ip: str, stop: threading.Event) -> None:
        """Exchange bytes with the echo server, reconnecting after each error."""
        while not stop.is_set():
            with inside(self.client):
                client = socket.socket(_family(ip), socket.SOCK_STREAM)
            client.settimeout(0.1)
            with client, contextlib.suppress(OSError):
                client.connect((ip, _PORT))
                while not stop.wait(0.002):
                    client.send(b"?")
                    client.recv(16)
            stop.wait(0.005)


@dataclass(frozen=True, slots=True)
class _Probe:
    socket: socket.socket
    packet: bytes
    to: tuple[str, int]

    def send(self) -> None:
        with contextlib.suppress(OSError):
            self.socket.sendto(self.packet, self.to)

    def close(self) -> None:
        self.socket.close()


def boottime() -> float:
    """Return CLOCK_BOOTTIME, the clock that leases use."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def _arp_request(ip: str) -> _Probe:
    sender = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    sender.bind((NIC, 0))
    me = sender.getsockname()[4]
    packet = (
        b"\xff" * 6 + me + struct.pack(">HHHBBH", _ETH_P_ARP, 1, _ETH_P_IP, 6, 4, 1)
    )
    packet += me + socket.inet_aton(CLIENT) + bytes(6) + socket.inet_aton(ip)
    return _Probe(sender, packet, (NIC, 0))


def _solicitation(ip: str) -> _Probe:
    sender = socket.socket(socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6)
    sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
    index = socket.if_nametoindex(NIC)
    sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
    sender.bind((CLIENT6, 0))
    raw = socket.inet_pton(socket.AF_INET6, ip)
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as link:
        link.bind((NIC, 0))  # /sys would show the interfaces of another namespace.
        mac = link.getsockname()[4]
    packet = struct.pack(">BBHI", 135, 0, 0, 0) + raw + b"\x01\x01" + mac
    group = socket.inet_ntop(
        socket.AF_INET6, bytes.fromhex("ff0200000000000000000001ff") + raw[13:]
    )
    return _Probe(sender, packet, (group, 0))


def _claim_kind(frame: bytes, raw: bytes) -> str:
    """Return how a frame claims the address, or "" if it does not."""
    (ethertype,) = struct.unpack_from(">H", frame, 12)
    if ethertype == _ETH_P_ARP and frame[28:32] == raw:
        return "arp"
    if ethertype == _ETH_P_IP and frame[26:30] == raw:
        return "packet"
    if ethertype == _ETH_P_IPV6 and frame[20] == 58 and frame[54] == 136:
        return "advertisement" if frame[62:78] == raw else ""
    if ethertype == _ETH_P_IPV6 and frame[22:38] == raw:
        return "packet"
    return ""


def _serve(
    ready: object, listener: socket.socket, selector: selectors.BaseSelector
) -> None:
    assert isinstance(ready, socket.socket)
    if ready is listener:
        selector.register(ready.accept()[0], selectors.EVENT_READ)
        return
    try:
        data = ready.recv(16)
        if data:
            ready.send(b"!")
            return
    except OSError:
        pass
    selector.unregister(ready)
    ready.close()


def _family(ip: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in ip else socket.AF_INET


def _run(*command: str) -> None:
    subprocess.run(command, check=True, capture_output=True)
