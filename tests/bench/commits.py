"""Compare commit latency and throughput with etcd on the same disk.

Each has three members on loopback. One client repeatedly writes 800 bytes through the
leader; then 32 clients do so at once. Both systems fsync on a majority before they
respond. Like real clients, the clusterd client reconnects for each request and gets its
response after the change is applied. `bare` takes the same path through gRPC and the
disk without any cluster logic.
"""

import contextlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median, quantiles

import grpc

from clusterd.api.client import LocalClient
from tests.loopback import reserve_port
from tests.process.local_daemon import machines

SIZE = 800
SECONDS = 5.0
CLIENTS = 32
_PUT = "/etcdserverpb.KV/Put"

Change = Callable[[int], None]


def main() -> None:
    """Measure each in turn, twice, and print the figures."""
    with _etcd() as theirs, _clusterd() as ours, _baseline() as baseline:
        both = [("etcd", theirs), ("clusterd", ours)]
        for clients, measured in ((1, [*both, ("bare", baseline)]), (CLIENTS, both)):
            for name, make in measured * 2:
                times = _measure(make, clients)
                _print(name, clients, times)


def _measure(make: Callable[[], Change], clients: int) -> list[float]:
    """Return the latency in seconds of every write by `clients` concurrent clients."""
    times: list[float] = []
    end = time.perf_counter() + SECONDS

    def work(number: int) -> None:
        change = make()
        while (began := time.perf_counter()) < end:
            change(number)
            times.append(time.perf_counter() - began)

    threads = [threading.Thread(target=work, args=(n,)) for n in range(clients)]
    for each in threads:
        each.start()
    for each in threads:
        each.join()
    return times


def _print(name: str, clients: int, times: list[float]) -> None:
    slow = quantiles(times, n=100)[98]
    sys.stdout.write(
        f"{name:9} {clients:3} clients  median {median(times) * 1000:6.2f} ms"
        f"  p99 {slow * 1000:7.2f} ms  {len(times) / SECONDS:7.0f} /s\n"
    )


@contextlib.contextmanager
def _clusterd() -> Iterator[Callable[[], Change]]:
    with machines("n1", "n2", "n3") as nodes:
        first, *others = nodes
        first.bootstrap()
        for each in others:
            each.join(first.token())
        first.wait("three votes", lambda: first.status()["quorum"]["votes"] == 3)
        leader = next(n for n in nodes if n.name == first.status()["coordinator"])
        path = str(leader.directory / "run/api.sock")

        def make() -> Change:
            client = LocalClient(path)
            text = [0]

            def change(number: int) -> None:
                text[0] += 1
                value = f"{text[0]:0{SIZE}}"
                # Private attributes do not trigger the scheduler.
                parameters = {
                    "name": f"bench-{number}",
                    "kind": "private",
                    "value": value,
                }
                client.request("attribute-set", {**parameters}, 10.0)

            return change

        yield make


@contextlib.contextmanager
def _baseline() -> Iterator[Callable[[], Change]]:
    ports = [str(reserve_port()) for _ in range(2)]
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())

        def start(*own: str) -> subprocess.Popen[bytes]:
            words = [
                sys.executable,
                "-m",
                "tests.bench.commit_baseline",
                directory,
                *own,
            ]
            process = subprocess.Popen(words, stdout=subprocess.PIPE)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        for port in ports:
            start(port)
        leader = start(*ports)
        assert leader.stdout is not None
        leader.stdout.readline()  # It prints a line once it listens.

        def change(_: int) -> None:
            with socket.socket(socket.AF_UNIX) as connection:
                connection.settimeout(10.0)
                connection.connect(f"{directory}/bare.sock")
                connection.sendall(b"0" * SIZE + b"\n")
                if not connection.recv(1):
                    raise ConnectionError("the bare leader did not respond")

        yield lambda: change


@contextlib.contextmanager
def _etcd() -> Iterator[Callable[[], Change]]:
    ports = [(reserve_port(), reserve_port()) for _ in range(3)]
    names = [f"e{n}" for n in range(3)]
    peers = [f"http://127.0.0.1:{peer}" for _, peer in ports]
    initial_cluster = ",".join(f"{n}={at}" for n, at in zip(names, peers, strict=True))
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for name, (client, _), peer in zip(names, ports, peers, strict=True):
            own = f"http://127.0.0.1:{client}"
            words = {
                "name": name,
                "data-dir": directory / name,
                "listen-client-urls": own,
                "advertise-client-urls": own,
                "listen-peer-urls": peer,
                "initial-advertise-peer-urls": peer,
                "initial-cluster": initial_cluster,
                "log-level": "warn",
            }
            process = subprocess.Popen(
                ["etcd", *(f"--{key}={value}" for key, value in words.items())],
                stdout=subprocess.DEVNULL,
                stderr=(directory / "log").open("ab"),
            )
            stack.callback(process.wait)
            stack.callback(process.kill)
        address = _leader(ports)

        def make() -> Change:
            put = grpc.insecure_channel(address).unary_unary(_PUT, None, None)
            text = [0]

            def change(number: int) -> None:
                text[0] += 1
                key, value = f"bench-{number}".encode(), f"{text[0]:0{SIZE}}".encode()
                # PutRequest: field 1 the key, field 2 the value, each with its length.
                length = bytes((len(value) & 0x7F | 0x80, len(value) >> 7))
                put(
                    b"\x0a" + bytes((len(key),)) + key + b"\x12" + length + value,
                    timeout=10.0,
                    wait_for_ready=True,
                )

            return change

        yield make


def _leader(ports: list[tuple[int, int]]) -> str:
    """Return the client address of the etcd leader."""
    deadline = time.monotonic() + 20.0
    while time.monotonic() < deadline:
        for client, _ in ports:
            address = f"127.0.0.1:{client}"
            done = subprocess.run(
                ["curl", "-s", f"http://{address}/metrics"],
                capture_output=True,
                text=True,
                check=False,
            )
            if re.search(r"^etcd_server_is_leader 1$", done.stdout, re.MULTILINE):
                return address
        time.sleep(0.1)
    raise TimeoutError("etcd elects no leader")


if __name__ == "__main__":
    main()
