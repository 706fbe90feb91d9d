"""Compare a declared load balancer with a hand-written HAProxy configuration.

Both run on the same node and address, with the same members; `wrk` alternates between
them. The members are HAProxy too, so that they are not the bottleneck.
"""

import re
import shutil
from collections.abc import Iterator
from statistics import median

from scripts.lab.host import Host, LabError
from scripts.lab.topology import VIP
from tests.lab.balanced_cluster import BalancedCluster, balanced_cluster

SECONDS = 5
PORTS = {"declared": 80, "hand-written": 81}
LOADS = {"keep-alive": (), "new connections": ("-H", "Connection: close")}
DEFAULTS = """\
defaults
    mode http
    timeout connect 5s
    timeout client 1m
    timeout server 1m
"""
MEMBER = f"""{DEFAULTS}
frontend member
    bind :8090
    http-request return status 200 content-type text/plain string ok
"""
HAND_WRITTEN = f"""{DEFAULTS}
frontend front
    bind {VIP}:{PORTS["hand-written"]} transparent
    option forwardfor
    http-request set-header X-Forwarded-Proto http
    default_backend members
backend members
    balance roundrobin
    option httpchk GET /health
"""


def measure(times: int) -> Iterator[str]:
    """Yield the requests per second of both, for each kind of load."""
    if not shutil.which("wrk"):
        raise LabError("wrk is not installed")
    with balanced_cluster() as balanced:
        _configure(balanced)
        for load, options in LOADS.items():
            rates: dict[str, list[float]] = {name: [] for name in PORTS}
            for number in range(times):
                for name in sorted(PORTS, reverse=bool(number % 2)):
                    rates[name].append(_wrk(balanced.client, PORTS[name], options))
            yield f"{load}: requests per second, median of {times} runs of {SECONDS} s"
            for name, all_ in rates.items():
                spread = f"[{min(all_):.0f}..{max(all_):.0f}]"
                yield f"  {name:13} {median(all_):7.0f} {spread}"
            ratio = median(rates["declared"]) / median(rates["hand-written"])
            yield f"  declared / hand-written: {ratio:.1%}"


def _configure(balanced: BalancedCluster) -> None:
    nodes = balanced.cluster.lab.nodes
    servers = "".join(f"    server {e.name} {e.address}:8090 check\n" for e in nodes)
    files = {"member": MEMBER, "manual": HAND_WRITTEN + servers}
    for name, text in files.items():
        for node in nodes:
            (node.disk / f"etc/{name}.cfg").write_text(text)
        balanced.document["resources"][name] = {
            "agent": "clusterd:HAProxy",
            "params": {"config": f"/etc/haproxy/{name}.cfg"},
        }
        balanced.document["clones"][f"{name}-clone"] = {"resource": name}
    balanced.listener["members"] = [{"resource": "member-clone", "port": 8090}]
    balanced.apply()
    for port in PORTS.values():
        _wrk(balanced.client, port, (), is_warm_up=True)


def _wrk(
    client: Host, port: int, options: tuple[str, ...], *, is_warm_up: bool = False
) -> float:
    command = ["wrk", "-t1", "-c32", f"-d{SECONDS}s", *options, f"http://{VIP}:{port}/"]
    output = client.run(command).stdout
    if not is_warm_up and ("Socket errors" in output or "Non-2xx" in output):
        raise LabError(f"requests to port {port} failed:\n{output}")
    return float(re.findall(r"Requests/sec:\s+(\S+)", output)[0])
