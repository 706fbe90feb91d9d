"""Time configuration changes of a small and of a large load balancer."""

import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from statistics import median

from scripts.lab.host import Host, LabError
from scripts.lab.waiting import wait_until
from tests.bench.idle import observe
from tests.lab.balanced_cluster import TIMEOUT, BalancedCluster, balanced_cluster

PROBE_SOCKET = "/run/probe.sock"
"""A further `bind` of the listener, which reaches the nodes without the address too."""
LISTENERS, MEMBERS = 100, 10
IDLE_SECONDS = 20.0
MEMBER = """\
defaults
    mode http
    timeout client 1m
frontend member
    bind :9000-9999
    http-request return status 200
"""


def measure_change(times: int) -> Iterator[str]:
    """Yield the time from starting `config apply` until all nodes serve a new route."""
    with balanced_cluster() as balanced:
        yield from _time_routes(balanced, times)


def measure_scale(times: int) -> Iterator[str]:
    """Yield the cost of operating many listeners whose members are all checked."""
    with balanced_cluster() as balanced:
        cluster, client = balanced.cluster, balanced.client
        (client.disk / "etc/member.cfg").write_text(MEMBER)
        client.run(["haproxy", "-D", "-f", "/etc/haproxy/member.cfg"])
        listeners = balanced.document["load-balancers"]["web"]["listeners"]
        for number in range(LISTENERS):
            first = 9000 + number * MEMBERS
            listeners[f"l{number}"] = {
                "port": 1000 + number,
                "members": [f"{client.address}:{first + n}" for n in range(MEMBERS)],
            }
        yield f"{LISTENERS} more listeners with {LISTENERS * MEMBERS} members"
        yield _summary("first apply --wait", [_seconds(balanced.apply)])
        for words in (("status",), ("lb", "show", "web")):
            call = partial(cluster.ctl, cluster.lab.nodes[0], *words)
            yield _summary(" ".join(words), [_seconds(call) for _ in range(times)])
        durations = []
        for number in range(times):
            listeners["l0"]["members"][0] = f"{client.address}:{9999 - number % 2}"
            durations.append(_seconds(balanced.apply))
        yield _summary("replace a member, apply --wait", durations)
        yield from _time_routes(balanced, times)
        yield _summary("move --wait", [_seconds(balanced.move) for _ in range(times)])
        costs = observe(cluster.lab.nodes, IDLE_SECONDS).costs
        yield f"  idle for {IDLE_SECONDS:g} s, mean per node:"
        count = len(cluster.lab.nodes)
        for part in sorted({each.part for each in costs}):
            cpu = sum(each.cpu for each in costs if each.part == part) / count
            memory = sum(each.pss for each in costs if each.part == part) / count
            yield f"    {part:9} {cpu:6.2f} % CPU {memory:6.1f} MiB PSS"


def _time_routes(balanced: BalancedCluster, times: int) -> Iterator[str]:
    balanced.listener["haproxy"] = {"frontend": [f"bind {PROBE_SOCKET}"]}
    balanced.apply()
    nodes = balanced.cluster.lab.nodes
    returned, served = [], []
    with ThreadPoolExecutor(1) as pool:
        for number in range(times):
            path = f"/version-{number}."
            balanced.listener["routes"] = [{"path": path, "reject": 403}]
            file = balanced.write_configuration()
            began = time.monotonic()
            command = pool.submit(_seconds, partial(balanced.apply, file, wait=False))
            for node in nodes:
                what, rejects = f"{path} on {node.name}", partial(_rejects, node, path)
                wait_until(what, rejects, timeout=TIMEOUT, error=LabError)
            served.append(time.monotonic() - began)
            returned.append(command.result())
            balanced.await_convergence()
    yield _summary("new route, apply --no-wait returns", returned)
    yield _summary("new route, all nodes serve it", served)


def _rejects(node: Host, path: str) -> bool:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(TIMEOUT)
        try:
            connection.connect(f"/proc/{node.pid}/root{PROBE_SOCKET}")
            connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            return b" 403 " in connection.recv(64)
        except (ConnectionError, FileNotFoundError):  # A reload replaces the socket.
            return False


def _seconds(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def _summary(what: str, all_: list[float]) -> str:
    spread = f"[{min(all_):.2f}..{max(all_):.2f}]"
    return f"  {what:36} {median(all_):6.2f} s {spread}, median of {len(all_)}"
