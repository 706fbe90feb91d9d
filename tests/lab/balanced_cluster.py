"""A cluster with a declared load balancer, POST clients, and planned work."""

import contextlib
import shutil
import signal
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from scripts.lab.cluster import BIN, DAEMON, ROOT, Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP, lab
from scripts.lab.traffic import PostResult, PostTraffic
from scripts.lab.waiting import wait_until
from tests.agents.certificates import certificate

TIMEOUT = 90.0
OUTSIDE_RATE, NODE_RATE = 60.0, 15.0
"""Requests per second. Keep-alive clients wait in a move, which leaves about 100."""
IPV6_NETWORK = "2001:db8:"


@dataclass(frozen=True, slots=True, kw_only=True)
class Frontend:
    """The address and listener that the clients use; `prefix` 0 is the default."""

    ip: str = VIP
    prefix: int = 0
    has_tls: bool = False

    @property
    def url(self) -> str:
        """The URL of the listener."""
        host = f"[{self.ip}]" if ":" in self.ip else self.ip
        return f"{'https' if self.has_tls else 'http'}://{host}"


class BalancedCluster:
    """The load balancer `web` in front of the clone `api-clone`.

    `document` is the configuration that `apply` commits. Each kind of planned work
    returns when the cluster reports that it is complete.
    """

    def __init__(self, cluster: Cluster, frontend: Frontend) -> None:
        self.cluster = cluster
        self.frontend = frontend
        assert cluster.lab.client is not None
        self.client = cluster.lab.client
        self.listener: dict[str, Any] = {
            "port": 443 if frontend.has_tls else 80,
            "members": [{"resource": "api-clone", "port": 8080}],
            "check": {"path": "/health"},
            **({"tls": "secret:web-pem"} if frontend.has_tls else {}),
        }
        address = {"ip": frontend.ip, "prefix": frontend.prefix}
        self.document: dict[str, Any] = {
            "resources": {"api": _backend(8080), "spare": _backend(8081)},
            "clones": {"api-clone": {"resource": "api"}},
            "load-balancers": {
                "web": {
                    "address": address if frontend.prefix else frontend.ip,
                    "listeners": {"front": self.listener},
                }
            },
        }
        self._slow = 0.0
        self._running: dict[str, PostTraffic] = {}
        self._results: list[PostResult] = []

    def holder(self) -> Host:
        """Return the node that has the address."""
        node = self.cluster.holder(self.cluster.status(), "web")
        if node is None:
            raise LabError("the load balancer's address is not running")
        return node

    def write_configuration(self) -> Path:
        """Write `document` to a file that all hosts can read."""
        file = self.cluster.lab.directory / "cluster.yaml"
        file.write_text(yaml.safe_dump(self.document, sort_keys=False))
        return file

    def apply(self, file: Path | None = None, *, wait: bool = True) -> None:
        """Commit a file or `document`; with `wait`, until all proxies serve it."""
        self._ctl("config", "apply", str(file or self.write_configuration()), wait=wait)

    @contextlib.contextmanager
    def traffic(self, *, slow: float) -> Iterator[list[PostResult]]:
        """Run clients on all hosts; on exit, the yielded list has their results."""
        self._slow, self._results = slow, []
        try:
            for host in (self.client, *self.cluster.lab.nodes):
                self._start_clients(host)
            self.await_requests()
            yield self._results
        finally:
            for name in list(self._running):
                self._stop_clients(name)

    def await_requests(self) -> None:
        """Wait until every kind of client on every host has completed a new request."""
        since, clients = boot_now(), self._running.values()
        wait_until(
            "requests of all clients",
            lambda: all(each.has_all_kinds(since) for each in clients),
            timeout=TIMEOUT,
            interval=0.1,
            error=LabError,
        )

    def move(self) -> None:
        """Move the address to the next node."""
        nodes = self.cluster.lab.nodes
        target = nodes[(nodes.index(self.holder()) + 1) % len(nodes)]
        self._ctl("move", "web", target.name)
        if self.holder() is not target:
            raise LabError(f"the address did not move to {target.name}")

    def standby(self) -> None:
        """Put the holder in standby, and bring it online again."""
        name = self.holder().name
        self._ctl("standby", name)
        self._ctl("online", name)

    def restart_members(self) -> None:
        """Restart the members, one node at a time."""
        self._ctl("resource", "restart", "api-clone", "--rolling")

    def restart_proxies(self) -> None:
        """Restart HAProxy, one node at a time."""
        self._ctl("resource", "restart", "web-proxy", "--rolling")

    def add_member(self) -> None:
        """Add the resource `spare` to the pool, after removing it if necessary."""
        self._set_spare(is_member=False)
        self._set_spare(is_member=True)

    def remove_member(self) -> None:
        """Remove `spare` from the pool while it has requests."""
        self._set_spare(is_member=True)
        self.await_requests()
        self._set_spare(is_member=False)

    def replace_certificate(self) -> None:
        """Store a new certificate, and wait until the listener presents it."""
        file = self.store_certificate()
        wanted = file.partition("-----END CERTIFICATE-----")[0]
        program = (
            "import ssl, sys; print(ssl.get_server_certificate((sys.argv[1], 443)))"
        )
        command = [sys.executable, "-c", program, self.frontend.ip]
        self.cluster.wait(
            "the new certificate",
            lambda: self.client.run(command).stdout.startswith(wanted),
            TIMEOUT,
        )

    def store_certificate(self) -> str:
        """Set the listener's secret to a new certificate and key; return the PEM."""
        file = certificate(self.cluster.lab.directory / "web.pem", days=30)
        script = '"$0" secret set web-pem < "$1"'
        node = self.cluster.lab.nodes[0]
        node.run(["sh", "-c", script, str(BIN / "clusterctl"), str(file)])
        return file.read_text()

    def change_configuration(self) -> None:
        """Change a route, which needs a reload."""
        self.listener["routes"] = [{"path": f"/closed-{boot_now()}", "reject": 403}]
        self.apply()

    def reboot(self) -> None:
        """Reboot the holder with the steps of clusterd-drain.service."""
        node = self.holder()
        self._stop_clients(node.name)
        self._ctl("standby", "--until-reboot", "--override=last-home", node=node)
        node.send_signal(signal.SIGTERM, DAEMON)
        wait_until("the daemon's exit", lambda: not node.pids(DAEMON), error=LabError)
        node.power_off()
        node.power_on()
        _add_ipv6_address(node)
        self.cluster.start(node)
        self._start_clients(node)
        # Lab hosts share the machine's boot ID, so the reboot cannot end the standby.
        self._ctl("online", node.name)
        self.await_convergence()

    def await_convergence(self) -> None:
        """Wait until all nodes are online and all resources run."""
        cluster = self.cluster
        cluster.wait(
            "all resources", lambda: cluster.is_converged(cluster.status()), TIMEOUT
        )

    def _set_spare(self, *, is_member: bool) -> None:
        spare = [{"resource": "spare", "port": 8081}] if is_member else []
        if self.listener["members"][1:] != spare:
            self.listener["members"][1:] = spare
            self.apply()

    def _ctl(self, *words: str, node: Host | None = None, wait: bool = True) -> None:
        waiting = f"--wait={TIMEOUT:g}s" if wait else "--no-wait"
        node = node or self.cluster.lab.nodes[0]
        self.cluster.ctl(node, *words, "--yes", waiting, timeout=2 * TIMEOUT)

    def _start_clients(self, host: Host) -> None:
        self._running[host.name] = PostTraffic(
            host.name,
            host.nsenter_command(),
            self.frontend.url,
            rate=OUTSIDE_RATE if host is self.client else NODE_RATE,
            slow=self._slow,
        )

    def _stop_clients(self, name: str) -> None:
        clients = self._running.pop(name)
        clients.stop()
        self._results += clients.results


PLAIN, TLS = Frontend(), Frontend(has_tls=True)
SCENARIOS: dict[str, tuple[Frontend, Callable[[BalancedCluster], None]]] = {
    "move": (PLAIN, BalancedCluster.move),
    "standby": (PLAIN, BalancedCluster.standby),
    "restart-members": (PLAIN, BalancedCluster.restart_members),
    "restart-proxies": (PLAIN, BalancedCluster.restart_proxies),
    "add-member": (PLAIN, BalancedCluster.add_member),
    "remove-member": (PLAIN, BalancedCluster.remove_member),
    "change-configuration": (PLAIN, BalancedCluster.change_configuration),
    "reboot": (PLAIN, BalancedCluster.reboot),
    "move-tls": (TLS, BalancedCluster.move),
    "replace-certificate": (TLS, BalancedCluster.replace_certificate),
    "move-ipv6": (Frontend(ip=f"{IPV6_NETWORK}:10"), BalancedCluster.move),
    "move-prefix-32": (Frontend(prefix=32), BalancedCluster.move),
}
"""Each kind of planned work, and the frontend that it needs."""


@contextlib.contextmanager
def balanced_cluster(frontend: Frontend = PLAIN) -> Iterator[BalancedCluster]:
    """Yield a cluster whose load balancer serves."""
    with lab() as built:
        cluster = Cluster(built)
        balanced = BalancedCluster(cluster, frontend)
        cluster.start_all()
        cluster.form()
        for host in (*built.nodes, balanced.client):
            _add_ipv6_address(host)
            shutil.copy(ROOT / "scripts/lab/post_backend.py", host.disk / "srv")
        if frontend.has_tls:
            balanced.store_certificate()
        balanced.apply()
        balanced.await_convergence()
        yield balanced


def _backend(port: int) -> dict[str, Any]:
    command = f"{sys.executable} -IS /srv/post_backend.py {port}"
    return {
        "agent": "clusterd:Process",
        "params": {"command": command, "check": f"tcp:{port}"},
    }


def _add_ipv6_address(host: Host) -> None:
    address = f"{IPV6_NETWORK}:{100 + host.number}/64"
    host.run(["ip", "address", "add", address, "dev", "eth0", "nodad"])
