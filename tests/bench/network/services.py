"""The services at the virtual IP, each with a client outside the hosts."""

import contextlib
import sys
import time

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import ROOT
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.traffic import interruptions
from tests.bench.network.products import UNIT
from tests.bench.network.results import pauses
from tests.lab.databases.kinds import KINDS
from tests.lab.databases.site import running_site
from tests.lab.howto.debian_cluster import debian_cluster

ADDRESS, PROCESS, POSTGRESQL = SERVICES = ("address", "process", "postgresql")
WRITE_PAUSE = 0.25
"""A longer time between two acknowledged writes is an interruption."""
_SERVER = ROOT / "examples/api/server.py"
_UNIT_FILE = f"""\
[Service]
ExecStart={sys.executable} {_SERVER} --port 80
[Install]
WantedBy=multi-user.target
"""


class WebServer:
    """An HTTP server, and the lab's probe."""

    resource = "vip"
    process_pattern = _SERVER.name

    def __init__(self, cluster):
        self.rack, self.holders = cluster.rack, cluster.holders
        self._traffic = cluster.traffic

    def is_served(self, since):
        return self._traffic.is_served(since)

    def interruptions(self, since):
        return interruptions(self._traffic.since(since))

    def take_remarks(self):
        """Return what was unusual since the previous call."""
        late, self._traffic.worst_lateness = self._traffic.worst_lateness, 0.0
        return [f"the client stalled for {late:.2f} s"] if late > 0.1 else []

    def repair(self):
        """Do nothing: this service needs no operator."""


class Database:
    """The PostgreSQL of the how-to, and a client that writes rows."""

    resource = "db"
    process_pattern = "bin/postgres"

    def __init__(self, site, holders):
        self.rack, self.holders = site.hosts.rack, holders
        self._site = site

    def is_served(self, since):
        return bool(self._acknowledged(since))

    def interruptions(self, since):
        return pauses([since, *self._acknowledged(since), boot_now()], WRITE_PAUSE)

    def take_remarks(self):
        lost = self._site.result().lost
        return [f"{lost} acknowledged rows were lost"] if lost else []

    def repair(self):
        """Rebuild the servers that do not follow the primary."""
        self._site.repair()

    def _acknowledged(self, since):
        offset = boot_now() - time.monotonic()
        return [at + offset for at in self._site._writes(since - offset).values()]


def can_run(product, service):
    """Tell whether a product can manage a service."""
    return service != POSTGRESQL or product.database_manager is not None


@contextlib.contextmanager
def running_service(directory, product, service):
    """Boot three hosts, and start the service under the product."""
    if service == POSTGRESQL:
        with running_site(
            directory, KINDS["pgsqlms"], product.database_manager()
        ) as site:
            holders = AddressObserver(VIP)
            try:
                for host in site.hosts.rack.hosts:
                    holders.watch(host.name, host.pid)
                yield Database(site, holders)
            finally:
                holders.stop()
        return
    with debian_cluster(directory, product.packages) as cluster:
        for host in cluster.rack.hosts:
            host.path(f"/etc/systemd/system/{UNIT}.service").write_text(_UNIT_FILE)
        product.start(cluster, manages_process=service == PROCESS)
        yield WebServer(cluster)
