"""OpenStack's own clients manage load balancers that carry traffic through HAProxy.

`scripts/prepare all` installs the clients.
"""

import json
import shutil
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from scripts.lab.cluster import BIN, ROOT, Cluster
from scripts.lab.host import Host
from scripts.lab.topology import NETWORK, lab

CLIENTS = ROOT / ".venv/openstack/bin"
ENDPOINT = "http://127.0.0.1:7440"
TIMEOUT = 120.0
VIP = f"{NETWORK}.65"
SETTINGS = f"load-balancer-api:\n  address-ranges: {{default: {NETWORK}.64/28}}\n"

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(not CLIENTS.is_dir(), reason="run scripts/prepare all"),
]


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
def running_cloud() -> Iterator[Cloud]:
    with lab() as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form()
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


def test_command_line_creates_changes_and_deletes_a_load_balancer():
    with running_cloud() as cloud:
        cloud.apply(SETTINGS)
        cloud.issue_token()
        run = cloud.openstack

        created = run("create --name web --vip-subnet-id default --wait -f json")
        assert json.loads(created)["vip_address"] == VIP
        assert json.loads(created)["provisioning_status"] == "ACTIVE"
        run("listener create web --name http --protocol HTTP --protocol-port 80 --wait")
        assert cloud.answers() == {"503"}
        run(
            "pool create --name app --listener http --protocol HTTP --lb-algorithm"
            " ROUND_ROBIN --wait"
        )
        for node in cloud.cluster.lab.nodes[:2]:
            run(
                f"member create app --name {node.name} --address {node.address}"
                " --protocol-port 8080 --wait"
            )
        assert cloud.answers() == {"n1", "n2"}
        run(
            "healthmonitor create app --type HTTP --delay 1 --timeout 5 --max-retries 1"
            " --wait"
        )
        run("l7policy create http --name closed --action REJECT --wait")
        run(
            "l7rule create closed --type PATH --compare-type STARTS_WITH --value /a"
            " --wait"
        )
        assert cloud.answers(path="/admin") == {"403"}
        run("member set app n1 --weight 0 --wait")
        assert cloud.answers() == {"n2"}

        (listener,) = json.loads(run("status show web"))["loadbalancer"]["listeners"]
        members = listener["pools"][0]["members"]
        assert [each["operating_status"] for each in members] == ["DRAINING", "ONLINE"]
        assert json.loads(run("stats show web -f json"))["bytes_out"] > 0
        name = f"lb-{json.loads(created)['id'][:8]}"
        holder = cloud.cluster.holder(cloud.cluster.status(), name)
        run("failover web --wait")
        assert cloud.cluster.holder(cloud.cluster.status(), name) not in (holder, None)
        assert cloud.answers() == {"n2"}

        udp = "listener create web --protocol UDP --protocol-port 53"
        assert "UDP is not supported" in run(udp, check=False)
        assert "Unable to locate" in run("delete nosuchname", check=False)
        run("delete web --cascade --wait")
        assert not cloud.has_address(VIP)
        assert run("list -f value") == ""


@pytest.mark.long
def test_sdk_objects_survive_config_apply_coordinator_loss_and_restore(tmp_path):
    backup, passphrase = tmp_path / "backup", tmp_path / "passphrase"
    passphrase.write_text("a passphrase for this test")
    options = (str(backup), "--passphrase-file", str(passphrase))
    with running_cloud() as cloud:
        cluster, nodes = cloud.cluster, cloud.cluster.lab.nodes
        cloud.apply(SETTINGS)
        cloud.issue_token()
        cloud.sdk(nodes[0], "create")
        with ThreadPoolExecutor() as pool:
            others = list(pool.map(lambda e: cloud.sdk(e, "compete", e.address), nodes))
        assert len({VIP, *others}) == 4
        objects = cloud.sdk(nodes[0], "list")
        assert len(objects["members"]) == 3 * 10
        cloud.await_answers("n1", "n2", "n3")

        cloud.apply(SETTINGS + "nodes: {n1: {attributes: {rack: a}}}\n")
        cloud.ctl("config", "rollback", "1", "--yes", "--wait")
        assert cloud.sdk(nodes[1], "list") == objects
        cloud.ctl("cluster", "backup", *options)

        cluster.lab.node(cluster.status()["coordinator"]).power_cut()
        alive = cluster.lab.alive()
        cloud.await_answers(*(each.name for each in alive))
        assert cloud.sdk(alive[0], "list") == objects
        cloud.sdk(alive[0], "keep", alive[1].address)
        assert cloud.answers() == {alive[1].name}

    with running_cloud() as cloud:
        node = cloud.cluster.lab.nodes[0]
        cloud.issue_token()
        cloud.ctl("cluster", "restore", *options)
        cloud.ctl("cluster", "confirm-restore", "--yes", "--wait")
        cloud.await_answers("n1", "n2", "n3")
        assert cloud.sdk(node, "list") == objects

        name = f"lb-{objects['web'][:8]}"
        pids = node.pids("^[^ ]*haproxy ")
        cloud.apply(SETTINGS + cloud.ctl("lb", "export", name), "--adopt", name)
        assert pids
        assert node.pids("^[^ ]*haproxy ") == pids
        assert cloud.sdk(node, "list") == objects
        assert cloud.sdk(node, "delete") == [objects["web"]]
        assert not any(map(cloud.has_address, others))
        assert cloud.answers() == {"n1", "n2", "n3"}
