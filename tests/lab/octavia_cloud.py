"""A lab cluster with the web process, for OpenStack's clients."""

import json
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from scripts.lab.cluster import BIN, ROOT, Cluster
from scripts.lab.host import Host
from scripts.lab.topology import NETWORK, lab

CLIENTS = ROOT / ".venv/openstack/bin"
ENDPOINT = "http://127.0.0.1:7440"
TIMEOUT = 120.0
VIP = f"{NETWORK}.65"
SETTINGS = f"load-balancer-api:\n  address-ranges: {{default: {NETWORK}.64/28}}\n"


@dataclass
class Cloud:
    """A cluster whose nodes each run a backend on port 8080 and the web process."""

    cluster: Cluster
    token: str = ""

    def ctl(self, *words: str) -> str:
        node = self.cluster.lab.alive()[0]
        return self.cluster.ctl(node, *words, timeout=TIMEOUT).stdout

    def issue_token(self) -> None:
        self.ctl("user", "create", "cloud", "--role", "admin")
        issued = self.ctl(
            "user", "token", "cloud", "--only=load-balancers", "-o", "json"
        )
        self.token = json.loads(issued)["token"]

    def apply(self, text: str, *options: str) -> None:
        file = self.cluster.lab.directory / "cluster.yaml"
        file.write_text(text)
        self.ctl("config", "apply", str(file), "--yes", "--wait", *options)

    def openstack(self, line: str, *, check: bool = True) -> str:
        """Run `openstack loadbalancer`; return its output, or else its error."""
        command = [str(CLIENTS / "openstack"), "--os-auth-type", "admin_token"]
        command += ["--os-endpoint", ENDPOINT, f"--os-token={self.token}"]
        command += ["loadbalancer", *line.split()]
        done = self.cluster.lab.nodes[0].run(command, check=False, timeout=TIMEOUT)
        assert (done.returncode == 0) == check, (line, done.stderr)
        return (done.stdout if check else done.stderr).strip()

    def sdk(self, node: Host, *words: str):
        """Run a step of `octavia_sdk_steps.py` on a node and return its result."""
        script = Path(__file__).with_name("octavia_sdk_steps.py")
        command = [str(CLIENTS / "python"), str(script), ENDPOINT, self.token, *words]
        return json.loads(node.run(command, timeout=TIMEOUT).stdout)

    def answers(self, ip: str = VIP, path: str = "/") -> set[str]:
        """Return the backends, statuses or errors that answer six requests."""
        client = self.cluster.lab.client
        assert client is not None
        requests = json.dumps([[ip, 80, path, "", ""]] * 6)
        command = [sys.executable, "-IS", "/srv/named_backend.py", "ask", requests]
        return {name for name, _ in json.loads(client.run(command).stdout)}

    def await_answers(self, *names: str, ip: str = VIP) -> None:
        self.cluster.wait(f"{names}", lambda: self.answers(ip) == {*names}, TIMEOUT)

    def has_address(self, ip: str) -> bool:
        shown = (
            each.run(["ip", "address"]).stdout for each in self.cluster.lab.alive()
        )
        return any(f" {ip}/" in each for each in shown)


@contextmanager
def running_cloud(timing: str = "") -> Iterator[Cloud]:
    with lab() as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form(timing=timing)
        for host in (*built.nodes, built.client):
            shutil.copy(Path(__file__).with_name("named_backend.py"), host.disk / "srv")
        logs = [built.directory / f"{each.name}-web.log" for each in built.nodes]
        for node, log in zip(built.nodes, logs, strict=True):
            node.spawn([sys.executable, "/srv/named_backend.py", "serve", "8080"], log)
            node.spawn([str(BIN / "clusterd-web")], log)
        cluster.wait(
            "the web processes",
            lambda: all("listening" in each.read_text() for each in logs),
            TIMEOUT,
        )
        yield Cloud(cluster)
