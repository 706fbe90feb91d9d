"""Create and cache a cloud's initial data: schemas, accounts, catalog and keys.

This is the installer's work, done once on one host without a cluster.
"""

import shutil
import subprocess
from pathlib import Path

from scripts.lab.host import LabError
from scripts.lab.openstack.api import OpenStack, RequestError
from scripts.lab.openstack.host import ImageHost
from scripts.lab.openstack.image import IMAGE, cache_path
from scripts.lab.openstack.settings import (
    DATABASE_PASSWORD,
    LOOPBACK,
    PASSWORD,
    PORTS,
    configure,
)
from scripts.lab.openstack.topology import ADDRESSES, VIP, cloud_lab
from scripts.lab.waiting import wait_until

_USERS = ("glance", "placement", "nova", "neutron", "octavia")
_DATABASES = (*_USERS, "keystone", "nova_api", "nova_cell0")
_SERVICES = {
    "identity": "/v3",
    "image": "",
    "placement": "",
    "compute": "/v2.1",
    "network": "",
    "load-balancer": "",
}
"""The path of each service type's endpoint."""
_KEYS = ("etc/keystone/fernet-keys", "etc/keystone/credential-keys")
_DATA = "var/lib/mysql"
_MANAGE = (
    "keystone-manage fernet_setup",
    "keystone-manage credential_setup",
    "keystone-manage db_sync",
    f"keystone-manage bootstrap --bootstrap-password {PASSWORD}"
    " --bootstrap-region-id RegionOne",
    "glance-manage db_sync",
    "placement-manage db sync",
    "nova-manage api_db sync",
    "nova-manage cell_v2 map_cell0",
    "nova-manage cell_v2 create_cell --name cell1",
    "nova-manage db sync",
    "neutron-db-manage upgrade heads",
    "octavia-db-manage upgrade head",
)
_TIMEOUT = 600.0

SEED = cache_path(
    "seed",
    repr((IMAGE, ADDRESSES, VIP, PORTS, DATABASE_PASSWORD, _MANAGE, _SERVICES)),
)


def build_seed() -> None:
    """Create the initial data, unless it is cached."""
    if SEED.exists():
        return
    with cloud_lab(1) as lab:
        (host,) = lab.hosts
        configure(host)
        with host.path("/etc/keystone/keystone.conf").open("a") as file:
            file.write("[cache]\nenabled = false\n")  # No memcached runs yet.
        _create_databases(host)
        for command in _MANAGE:
            user = command.partition("-")[0]
            host.run(["runuser", "-u", user, "--", *command.split()], timeout=_TIMEOUT)
        host.run(["systemctl", "start", "keystone"])
        _create_catalog(OpenStack(host, LOOPBACK, {"identity": 5000}))
        host.run(["systemctl", "stop", "keystone", "mariadb"], timeout=_TIMEOUT)
        partial = SEED.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        for path in (*_KEYS, _DATA):
            _copy(host.path(f"/{path}"), partial / path)
        partial.rename(SEED)


def install_seed(controllers: list[ImageHost]) -> None:
    """Give all controllers Keystone's keys, and the first one the databases."""
    for host in controllers:
        for path in _KEYS:
            _copy(SEED / path, host.path(f"/{path}"))
    _copy(SEED / _DATA, controllers[0].path(f"/{_DATA}"))


def _copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "-aT", str(source), str(target)], check=True)


def _create_databases(host: ImageHost) -> None:
    # There is no proxy here, so the server itself listens on the proxy's port.
    port = f"[mariadbd]\nport = {PORTS['database']}\n"
    host.write("/etc/mysql/mariadb.conf.d/99-seed.cnf", port)
    host.run(["systemctl", "start", "mariadb"], timeout=_TIMEOUT)
    statements = [f"CREATE USER openstack IDENTIFIED BY '{DATABASE_PASSWORD}';"]
    for name in _DATABASES:
        statements += [
            f"CREATE DATABASE {name};",
            f"GRANT ALL ON {name}.* TO openstack;",
        ]
    host.run(["mariadb", "--execute", " ".join(statements)])


def _create_catalog(api: OpenStack) -> None:
    def can_log_in() -> bool:
        try:
            api.log_in()
        except RequestError:
            return False
        return True

    def create(kind: str, **fields: str) -> str:
        return api.create("identity", f"/v3/{kind}s", kind, **fields)

    api.timeout = _TIMEOUT
    wait_until("a token", can_log_in, timeout=90, interval=1, error=LabError)
    project = create("project", name="service", domain_id="default")
    (admin,) = api.request("GET", "identity", "/v3/roles?name=admin")["roles"]
    roles = (admin["id"], create("role", name="service"))
    for name in _USERS:
        user = create("user", name=name, domain_id="default", password=PASSWORD)
        for role in roles:
            api.request(
                "PUT", "identity", f"/v3/projects/{project}/users/{user}/roles/{role}"
            )
    for kind, path in _SERVICES.items():
        service = create("service", name=kind, type=kind)
        for interface, proxy in (("public", VIP), ("internal", LOOPBACK)):
            url = f"http://{proxy}:{PORTS[kind]}{path}"
            create(
                "endpoint",
                service_id=service,
                interface=interface,
                url=url,
                region_id="RegionOne",
            )
