"""Install clusterd on the OpenStack hosts and follow docs/howto/run-openstack.md."""

import contextlib
import json
import shutil
import subprocess
import sysconfig
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

from scripts.lab.cluster import BIN, ROOT, Cluster
from scripts.lab.host import Host, LabError
from scripts.lab.openstack.api import OpenStack, RequestError
from scripts.lab.openstack.host import ImageHost
from scripts.lab.openstack.image import build_image
from scripts.lab.openstack.seed import build_seed, install_seed
from scripts.lab.openstack.settings import (
    DATABASE_PASSWORD,
    EXAMPLE,
    LOOPBACK,
    PASSWORD,
    PORTS,
    configure,
)
from scripts.lab.openstack.topology import (
    COMPUTES,
    CONTROLLERS,
    PROVIDER_NETWORK,
    CloudLab,
    cloud_lab,
)
from scripts.lab.power_switch import AGENT
from scripts.lab.waiting import wait_until

START_TIMEOUT = 600.0
"""Seconds for all services to start."""
QUEUE_POLICY = (
    *("rabbitmqctl", "set_policy", "--apply-to", "queues", "mirrored"),
    *("^", '{"ha-mode": "all", "ha-sync-mode": "automatic"}'),
)

_NO_SUBNET = "00000000-0000-0000-0000-000000000000"

T = TypeVar("T")


class Cloud(Cluster):
    """The cluster of `examples/openstack`, with a client of its APIs."""

    def __init__(self, lab: CloudLab) -> None:
        super().__init__(lab)
        assert lab.client is not None
        self.controllers = [each for each in lab.hosts if each.name in CONTROLLERS]
        self.computes = [each for each in lab.hosts if each.name in COMPUTES]
        self.api = OpenStack(lab.client)
        self.subnet = _NO_SUBNET
        """The ID of the provider subnet."""
        self._network = ""
        self._image = ""

    @property
    def configuration(self) -> str:
        """The example, with the ID of the provider subnet."""
        return (EXAMPLE / "cloud.yaml").read_text().replace(_NO_SUBNET, self.subnet)

    def install(self) -> None:
        """Configure the services and start clusterd on every host."""
        for host in (*self.controllers, *self.computes):
            configure(host)
            _install_clusterd(host)
        install_seed(self.controllers)
        for host in self.controllers:
            host.run(["systemctl", "enable", "--now", "nftables", "clusterd-web"])
            packages = Path(sysconfig.get_path("purelib")).glob("clusterd*")
            host.run(
                ["ln", "-s", *map(str, packages), "/usr/lib/python3/dist-packages"]
            )

    def deploy(self) -> None:
        """Form the cluster, apply the example and wait until it runs."""
        first, *others = self.controllers
        self.ctl(first, "cluster", "init", "--cluster", "cloud")
        self.wait("a coordinator", self.has_quorum, 30.0)
        for host in others:
            self.ctl(host, "cluster", "join", self.token())
        remote = ("--remote", "--uses", "2", "--label", "role=compute", "-o", "json")
        token = json.loads(self.ctl(first, "cluster", "token", *remote).stdout)["token"]
        for host in self.computes:
            self.ctl(host, "cluster", "join", token)
        for name in ("rabbitmq", "nova"):
            first.run(
                ["sh", "-c", f"printf %s {PASSWORD} | clusterctl secret set {name}"]
            )
        self._create_octavia_token()
        self.apply_text(self.configuration)
        first.run(QUEUE_POLICY, timeout=120)
        discover = ("nova-manage", "cell_v2", "discover_hosts")
        first.run(["runuser", "-u", "nova", "--", *discover], timeout=120)
        usual, self.api.timeout = self.api.timeout, 60.0  # First requests load code.
        self.api.log_in()
        self._create_image_and_flavor()
        self._create_provider_subnet()
        self.api.timeout = usual
        self.apply_text(self.configuration)

    def launch(self, node: Host) -> subprocess.Popen[bytes]:
        """Follow the journal of a host that has booted; systemd starts the daemon."""
        follow = [
            "journalctl",
            "--follow",
            "--boot",
            "--lines=all",
            "-o",
            "short-precise",
        ]
        return node.spawn(follow, self.log_of(node))

    def power_on(self, host: Host) -> None:
        """Boot a host that is off."""
        host.power_on()
        self.launch(host)

    def await_convergence(self) -> None:
        """Wait until all nodes are online and all resources run."""
        self.eventually("all services run", lambda: self.is_converged(self.status()))

    def await_recovery(self) -> None:
        """Wait until everything runs, and Nova can use every compute node."""
        self.await_convergence()
        self.eventually(
            "all compute services up",
            lambda: all(
                e["state"] == "up" for e in self.api.compute_services().values()
            ),
        )

    def query(self, host: Host, statement: str, address: str = LOOPBACK) -> str:
        """Run SQL as the services do, through a proxy; raise LabError if it fails."""
        server = (f"--host={address}", f"--port={PORTS['database']}")
        account = ("--user=openstack", f"--password={DATABASE_PASSWORD}")
        return host.run(["mariadb", *server, *account, "-Ne", statement]).stdout.strip()

    def eventually(
        self,
        what: str,
        condition: Callable[[], T | None],
        timeout: float = START_TIMEOUT,
    ) -> T:
        """Poll until `condition` returns a true value; a failed request is false."""

        def attempt() -> T | None:
            with contextlib.suppress(RequestError):
                return condition()
            return None

        return wait_until(
            what,
            attempt,
            timeout=timeout,
            interval=1.0,
            describe=lambda: "; ".join(self.describe_state()),
            error=LabError,
        )

    def create_server(self, zone: str = "nova") -> str:
        """Request an instance and return its ID; zone `nova:HOST` picks the host."""
        server = {
            "name": "instance",
            "imageRef": self._image,
            "flavorRef": "tiny",
            "networks": "none",
            "availability_zone": zone,
        }
        return str(
            self.api.nova("POST", "/servers", {"server": server})["server"]["id"]
        )

    def boot_server(self, zone: str = "nova") -> str:
        """Create an instance, wait until it is active, and return its ID."""
        created = self.create_server(zone)
        self.eventually(
            "an active instance",
            lambda: self.api.server(created)["status"] == "ACTIVE",
            timeout=90,
        )
        return created

    def create_port(self, address: str, **fields: str) -> str:
        """Create a port on the provider network as the administrator; return its ID."""
        return self.api.create(
            *("network", "/v2.0/ports", "port"),
            network_id=self._network,
            fixed_ips=[{"ip_address": address}],
            **fields,
        )

    def create_floating_ip(self, address: str, project: str) -> str:
        """Give a project a floating IP on the provider network; return its ID."""
        return self.api.create(
            *("network", "/v2.0/floatingips", "floatingip"),
            floating_network_id=self._network,
            floating_ip_address=address,
            project_id=project,
        )

    def delete_servers(self) -> None:
        """Delete all instances."""
        for each in self.api.nova("GET", "/servers")["servers"]:
            self.api.nova("DELETE", f"/servers/{each['id']}")
        self.eventually(
            "no instance", lambda: not self.api.nova("GET", "/servers")["servers"]
        )

    def apply_text(self, text: str) -> None:
        """Apply a configuration and wait until everything runs."""
        file = self.lab.directory / "cloud.yaml"
        file.write_text(text)
        words = ("config", "apply", str(file), "--yes", "--no-wait")
        self.ctl(self.controllers[0], *words, timeout=120)
        self.await_convergence()

    def save_logs(self, directory: Path) -> None:
        """Copy the journal and the services' log files of every host."""
        for host in self.lab.nodes:
            ignore = shutil.ignore_patterns("journal", "private", "?tmp", "lastlog")
            logs, target = host.disk / "upper/var/log", directory / host.name
            shutil.copytree(logs, target, ignore=ignore, dirs_exist_ok=True)
            shutil.copy(self.log_of(host), target / "journal.log")

    def _live_nodes(self, avoid: Host | None) -> list[Host]:
        """Leave out the remote members, which know only their part of the cluster."""
        return [e for e in super()._live_nodes(avoid) if e.name in CONTROLLERS]

    def _create_image_and_flavor(self) -> None:
        api = self.api
        image = {"name": "empty", "disk_format": "raw", "container_format": "bare"}
        self._image = api.request("POST", "image", "/v2/images", image)["id"]
        api.request("PUT", "image", f"/v2/images/{self._image}/file", bytes(1024))
        flavor = {"id": "tiny", "name": "tiny", "ram": 64, "vcpus": 1, "disk": 1}
        api.nova("POST", "/flavors", {"flavor": flavor})

    def _create_octavia_token(self) -> None:
        first, file = self.controllers[0], "/etc/octavia/clusterd.token"
        self.ctl(first, "user", "create", "octavia", "--role", "admin")
        token = self.ctl(first, "user", "token", "octavia", "--only", "load-balancers")
        for host in self.controllers:
            host.run(["install", "-m", "600", "-o", "octavia", "/dev/null", file])
            host.write(file, token.stdout)

    def _create_provider_subnet(self) -> None:
        flat = {
            "provider:network_type": "flat",
            "provider:physical_network": "provider",
            "router:external": True,
        }
        self._network = self.api.create(
            "network", "/v2.0/networks", "network", name="provider", shared=True, **flat
        )
        pool = {"start": f"{PROVIDER_NETWORK}.64", "end": f"{PROVIDER_NETWORK}.95"}
        self.subnet = self.api.create(
            *("network", "/v2.0/subnets", "subnet"),
            name="provider",
            network_id=self._network,
            ip_version=4,
            cidr=f"{PROVIDER_NETWORK}.0/24",
            allocation_pools=[pool],
            gateway_ip=None,
            enable_dhcp=False,
        )
        for host in self.controllers:
            self.create_port(host.second_address, name=host.name)


def _install_clusterd(host: ImageHost) -> None:
    """Follow docs/howto/install.md, with this checkout's installation."""
    host.run(["chmod", "o+x", "/root"])  # The host's own; Python may be mounted there.
    commands = (str(BIN / each) for each in ("clusterd", "clusterctl", "clusterd-web"))
    host.run(["ln", "-s", *commands, "/usr/bin"])
    host.run(["ln", "-s", str(AGENT), "/usr/sbin"])
    host.run(["cp", "-rT", str(ROOT / "packaging/systemd"), "/etc/systemd/system"])
    host.run(["systemctl", "enable", "--now", "clusterd", "clusterd-drain"])


@contextlib.contextmanager
def running_cloud(
    report: Callable[[str], None] = lambda _: None, logs: Path | None = None
) -> Iterator[Cloud]:
    """Yield the running example; on exit, save the hosts' logs in `logs` if given."""
    report("installing the packages, unless they are cached")
    build_image()
    report("creating the databases, unless they are cached")
    build_seed()
    report("booting three controllers and two compute nodes")
    with cloud_lab() as lab:
        cloud = Cloud(lab)
        for host in lab.hosts:
            cloud.launch(host)
        try:
            cloud.install()
            report("applying examples/openstack/cloud.yaml")
            cloud.deploy()
            yield cloud
        finally:
            if logs is not None:
                cloud.save_logs(logs)
