"""Configure the OpenStack services of a lab host, as an installer would.

The failover settings are the files of `examples/openstack`. This module adds accounts,
addresses, and small process counts: five hosts share one machine.
"""

import re

from scripts.lab.cluster import ROOT
from scripts.lab.openstack.host import ImageHost
from scripts.lab.openstack.topology import (
    ADDRESSES,
    BACKEND_VIP,
    CONTROLLERS,
    IMAGE_STORE,
    VIP,
)

EXAMPLE = ROOT / "examples/openstack"
PASSWORD = "only-for-the-lab"  # noqa: S105
DATABASE_PASSWORD = "only-for-controllers"  # noqa: S105
LOOPBACK = "127.0.0.1"
CERTIFICATES = "/etc/octavia/certificates"
"""Without Barbican, the reference NAME stands for NAME.crt and NAME.key here."""
PORTS = {
    "identity": 13000,
    "image": 13292,
    "placement": 13778,
    "compute": 13774,
    "network": 13696,
    "load-balancer": 13876,
    "database": 13306,
    "messaging": 13672,
}
"""The example's listeners, by service type."""

_UWSGI = {
    "keystone/keystone": (1, 8),
    "placement/placement-api": (1, 4),
    "nova/nova-api": (3, 1),
    "neutron/neutron-api": (2, 1),
    "octavia/octavia-api": (1, 4),
}
"""Processes and threads; Debian has 8 to 16 processes."""
_MEMCACHED = ",".join(f"{each}:11211" for each in CONTROLLERS.values())
_ML2 = """\
[ml2]
type_drivers = flat,vxlan
tenant_network_types = vxlan
extension_drivers = port_security
[ml2_type_flat]
flat_networks = provider
[ml2_type_vxlan]
vni_ranges = 1:100
"""
"""No mechanism driver: no guest runs, so no port is bound."""
_SMALL_DATABASE = """
innodb_buffer_pool_size = 96M
innodb_log_file_size = 16M
innodb_flush_log_at_trx_commit = 2
character-set-server = utf8mb3
collation-server = utf8mb3_general_ci
"""
_NO_BUSY_WAITING = """\
SERVER_ADDITIONAL_ERL_ARGS="+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"
CTL_ERL_ARGS="+S 1:1 +sbwt none"
"""


def configure(host: ImageHost) -> None:
    """Write the configuration files of a controller or a compute node."""
    names = {"localhost": LOOPBACK} | ADDRESSES
    host.write("/etc/hosts", "".join(f"{ip} {name}\n" for name, ip in names.items()))
    if host.name in CONTROLLERS:
        _configure_infrastructure(host)
        _configure_apis(host)
    else:
        _write_service(host, "nova/nova", _nova(host))
        driver = "[DEFAULT]\ncompute_driver = fake.FakeDriver\n"
        host.write("/etc/nova/nova-compute.conf", driver)


def _configure_infrastructure(host: ImageHost) -> None:
    galera = _example("galera.cnf") + _SMALL_DATABASE
    host.write("/etc/mysql/mariadb.conf.d/90-galera.cnf", galera)
    account = f"default_user = openstack\ndefault_pass = {PASSWORD}\n"
    host.write("/etc/rabbitmq/rabbitmq.conf", _example("rabbitmq.conf") + account)
    host.write("/etc/rabbitmq/rabbitmq-env.conf", _NO_BUSY_WAITING)
    for name in ("nftables.conf", "provider-network.nft"):
        host.write(f"/etc/{name}", _example(name))
    memcached = host.path("/etc/memcached.conf")
    memcached.write_text(memcached.read_text().replace(LOOPBACK, host.address))


def _configure_apis(host: ImageHost) -> None:
    _write_service(host, "keystone/keystone", _keystone())
    _write_service(host, "glance/glance-api", _glance())
    host.write("/etc/glance/glance-manage.conf", _database("database", "glance"))
    placement = _database("placement_database", "placement") + _authtoken("placement")
    _write_service(host, "placement/placement", placement)
    nova = _nova(host) + _authtoken("nova") + _database("database", "nova")
    _write_service(host, "nova/nova", nova + _database("api_database", "nova_api"))
    _write_service(host, "neutron/neutron", _neutron())
    host.write("/etc/neutron/plugins/ml2/ml2_conf.ini", _ML2)
    _write_service(host, "octavia/octavia", _example("octavia.conf") + _octavia())
    for name, (processes, threads) in _UWSGI.items():
        file = host.path(f"/etc/{name}-uwsgi.ini")
        packaged = re.sub(r"(?m)^(processes|threads) *=.*\n", "", file.read_text())
        added = f"processes = {processes}\nthreads = {threads}\n{_example('uwsgi.ini')}"
        file.write_text(f"{packaged}\n{added}")
    host.run(["chown", "glance:", str(IMAGE_STORE)])


def _example(name: str) -> str:
    return (EXAMPLE / name).read_text()


def _write_service(host: ImageHost, name: str, text: str) -> None:
    # oslo.config merges repeated sections.
    host.write(f"/etc/{name}.conf", _example("services.conf") + text)


def _database(section: str, name: str) -> str:
    server = f"openstack:{DATABASE_PASSWORD}@{LOOPBACK}:{PORTS['database']}"
    return f"""
[{section}]
connection = mysql+pymysql://{server}/{name}?charset=utf8
max_retries = -1
retry_interval = 1
"""


def _account(section: str, user: str, proxy: str) -> str:
    return f"""
[{section}]
auth_type = password
auth_url = http://{proxy}:{PORTS["identity"]}/v3
username = {user}
password = {PASSWORD}
project_name = service
user_domain_name = Default
project_domain_name = Default
region_name = RegionOne
"""


def _authtoken(user: str) -> str:
    return f"""{_account("keystone_authtoken", user, LOOPBACK)}\
www_authenticate_uri = http://{VIP}:{PORTS["identity"]}/v3
interface = internal
service_token_roles_required = true
"""


def _keystone() -> str:
    return f"""{_database("database", "keystone")}
[identity]
password_hash_rounds = 4
[cache]
enabled = true
backend = oslo_cache.memcache_pool
memcache_servers = {_MEMCACHED}
"""


def _glance() -> str:
    return f"""{_database("database", "glance")}{_authtoken("glance")}
[DEFAULT]
workers = 1
[glance_store]
stores = file
default_store = file
filesystem_store_datadir = {IMAGE_STORE}
[paste_deploy]
flavor = keystone
"""


def _neutron() -> str:
    return f"""{_database("database", "neutron")}{_authtoken("neutron")}
{_account("nova", "neutron", LOOPBACK)}endpoint_type = internal
[DEFAULT]
core_plugin = ml2
service_plugins = router
transport_url = rabbit://openstack:{PASSWORD}@{LOOPBACK}:{PORTS["messaging"]}/
api_workers = 1
rpc_workers = 1
rpc_state_report_workers = 0
[oslo_concurrency]
lock_path = /var/lock/neutron
[oslo_messaging_notifications]
driver = noop
"""


def _octavia() -> str:
    return f"""{_database("database", "octavia")}{_authtoken("octavia")}
{_account("service_auth", "octavia", LOOPBACK)}
[neutron]
endpoint_type = internal
[certificates]
cert_manager = local_cert_manager
storage_path = {CERTIFICATES}
"""


def _nova(host: ImageHost) -> str:
    if host.name in CONTROLLERS:
        proxy, broker, interface = LOOPBACK, LOOPBACK, "internal"
    else:
        proxy, broker, interface = VIP, BACKEND_VIP, "public"
    clients = "".join(
        f"{_account(each, 'nova', proxy)}valid_interfaces = {interface}\n"
        for each in ("placement", "neutron")
    )
    return f"""{clients}
[glance]
valid_interfaces = {interface}
[DEFAULT]
my_ip = {host.address}
state_path = /var/lib/nova
transport_url = rabbit://openstack:{PASSWORD}@{broker}:{PORTS["messaging"]}/
[oslo_concurrency]
lock_path = /var/lib/nova/tmp
[oslo_messaging_notifications]
driver = noop
[scheduler]
workers = 1
[conductor]
workers = 1
[vnc]
enabled = false
[quota]
instances = -1
cores = -1
ram = -1
"""
