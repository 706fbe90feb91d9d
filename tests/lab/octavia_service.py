"""Octavia from PyPI with the provider, on the client host of a lab cluster.

It reaches the cluster over HTTPS. Keystone and Neutron are replaced by Octavia's own
`noauth` and no-op network driver, and a fake list of ports; `test_openstack.py` has the
real ones.
"""

import json
import sys
import sysconfig
from pathlib import Path

from scripts.lab.cluster import BIN, ROOT
from scripts.lab.openstack.api import OpenStack, RequestError
from scripts.lab.waiting import wait_until
from tests.agents.certificates import certificate
from tests.fakes import neutron
from tests.lab.octavia_cloud import CLIENTS, TIMEOUT, Cloud

SUBNET = "6f1c2a9e-4b7d-4c1e-9a53-0d8e7f6b5a41"
_WEB_PORT = 7443
_DATABASE = (
    *("--no-defaults", "--user=root", "--datadir=/srv/mysql"),
    *("--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0"),
)
_SETTINGS = """\
[database]
connection = mysql+pymysql://root@/octavia?unix_socket=/srv/mysql.sock
[api_settings]
auth_strategy = noauth
[controller_worker]
network_driver = network_noop_driver
[service_auth]
auth_type = v3password
auth_url = http://127.0.0.1:9696/v3
user_id = octavia
password = only-for-the-lab
[driver_agent]
status_socket_path = /srv/status.sock
stats_socket_path = /srv/stats.sock
get_socket_path = /srv/get.sock
[certificates]
cert_manager = local_cert_manager
storage_path = /srv
[clusterd]
urls = {urls}
token_file = /srv/token
ca_file = /srv/web.pem
"""


class Octavia:
    """octavia-api, octavia-driver-agent and their database."""

    def __init__(self, cloud: Cloud) -> None:
        self.cloud = cloud
        self.host = cloud.cluster.lab.client
        self.files = self.host.disk / "srv"
        self.log = cloud.cluster.lab.directory / "octavia.log"
        self._api_log = self.log.with_name("octavia-api.log")
        self._api = OpenStack(self.host, "127.0.0.1", {"load-balancer": 9876})
        self._api.timeout = TIMEOUT
        self._neutron = neutron.FakeNeutron()

    def start(self) -> None:
        nodes = self.cloud.cluster.lab.nodes
        addresses = [each.address for each in nodes]
        pem = certificate(self.files / "web.pem", days=1, addresses=addresses)
        for node in nodes:
            listen = f"--listen={node.address}:{_WEB_PORT}"
            node.spawn(
                [str(BIN / "clusterd-web"), listen, f"--tls-cert={pem}"], self.log
            )
        urls = ",".join(f"https://{each}:{_WEB_PORT}" for each in addresses)
        (self.files / "octavia.conf").write_text(_SETTINGS.format(urls=urls))
        (self.files / "token").write_text(self.cloud.token)
        (self.files / "python").mkdir()
        for each in Path(sysconfig.get_path("purelib")).glob("clusterd*"):
            (self.files / "python" / each.name).symlink_to(each)

        self.host.spawn(
            [sys.executable, neutron.__file__, "9696", "/srv/ports"], self.log
        )
        self._create_database()
        self.host.spawn(_command("octavia-api"), self._api_log)
        self.start_agent()
        self.wait("octavia-api", self._responds)

    def start_agent(self) -> None:
        self.host.spawn(_command("octavia-driver-agent"), self.log)

    def set_port(self, project: str, subnet: str, address: str) -> None:
        """Give an address to a project, in place of any earlier port."""
        self._neutron.delete(address)
        self._neutron.create(project, subnet, address)
        (self.files / "ports.new").write_text(json.dumps(self._neutron.ports))
        (self.files / "ports.new").rename(self.files / "ports")

    def request(self, method: str, path: str, body: object = None):
        """Return the response without its envelope. Raises RequestError."""
        found = self._api.request(method, "load-balancer", f"/v2/lbaas/{path}", body)
        return next((v for k, v in found.items() if not k.endswith("_links")), None)

    def settle(self):
        """Wait until no load balancer is pending, and return them all."""
        self.wait(
            "no pending change",
            lambda: "PENDING" not in str(self.request("GET", "loadbalancers")),
        )
        return self.request("GET", "loadbalancers")

    def wait(self, what: str, condition) -> None:
        logs = [self._api_log, self.log]
        wait_until(what, condition, timeout=TIMEOUT, interval=0.3, logs=logs)

    def _create_database(self) -> None:
        install = ["mariadb-install-db", *_DATABASE, "--skip-test-db"]
        self.host.run(install, timeout=TIMEOUT)
        socket = "--socket=/srv/mysql.sock"
        self.host.spawn(["mariadbd", *_DATABASE, socket, "--skip-networking"], self.log)
        create = ["mariadb", "--no-defaults", socket, "-e", "CREATE DATABASE octavia"]
        self.wait("MariaDB", lambda: not self.host.run(create, check=False).returncode)
        upgrade = [*_command("octavia-db-manage"), "upgrade", "head"]
        self.host.run(upgrade, timeout=TIMEOUT)

    def _responds(self) -> bool:
        try:
            self.request("GET", "providers")
        except RequestError:
            return False
        return True


def _command(program: str) -> list[str]:
    return [
        *("env", "PYTHONPATH=/srv/python", str(CLIENTS / program)),
        f"--config-file={ROOT}/examples/openstack/octavia.conf",
        "--config-file=/srv/octavia.conf",
    ]
