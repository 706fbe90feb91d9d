"""`examples/openstack` as published, with Debian's packages and real systemd.

The tests share one cloud and leave it healthy. They need a quiet machine: the cloud
alone keeps two cores busy while services start.
"""

import shutil
import signal
import sys
import time
from collections.abc import Iterator

import pytest
import yaml

from scripts.lab.host import Host, LabError
from scripts.lab.openstack.api import RequestError
from scripts.lab.openstack.cloud import Cloud, running_cloud
from scripts.lab.openstack.image import IMAGE
from scripts.lab.openstack.scenarios import SCENARIOS, blackout
from scripts.lab.openstack.settings import CERTIFICATES, DATABASE_PASSWORD
from scripts.lab.openstack.tenant import Tenant
from scripts.lab.openstack.topology import (
    BACKEND_VIP,
    CONTROLLERS,
    PROVIDER_NETWORK,
    VIP,
)
from scripts.lab.power_switch import PowerSwitch
from tests.agents.certificates import certificate, key_and_chain

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(
        not IMAGE.exists() and not shutil.which("mmdebstrap"),
        reason="run scripts/openstack once to install the packages",
    ),
]

COMPUTE = "bin/nova-compute"
HOST = "OS-EXT-SRV-ATTR:host"
MEMBER = f"{PROVIDER_NETWORK}.100"
"""The client's first address, and the member of project red."""


@pytest.fixture(scope="module")
def cloud(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cloud]:
    with running_cloud(logs=tmp_path_factory.mktemp("openstack-logs")) as running:
        running.boot_server()
        yield running


def _can_connect(host: Host, address: str, port: int) -> bool:
    command = ["timeout", "5", "bash", "-c", f": </dev/tcp/{address}/{port}"]
    return host.run(command, check=False).returncode == 0


def test_compute_nodes_boot_instances_without_database_access(cloud: Cloud) -> None:
    controller = cloud.controllers[0]
    for host in cloud.computes:
        assert (
            cloud.api.server(cloud.boot_server(f"nova:{host.name}"))[HOST] == host.name
        )

        assert _can_connect(host, BACKEND_VIP, 13672)
        assert not _can_connect(host, BACKEND_VIP, 13306)
        for address in CONTROLLERS.values():
            for port in (3306, 4567, 11211):
                assert _can_connect(controller, address, port)
                assert not _can_connect(host, address, port)
        search = ["grep", "-rlF", DATABASE_PASSWORD, "/etc", "/var/lib/clusterd"]
        assert not host.run(search, check=False).stdout
        assert not list(host.path("/etc/clusterd/secrets").glob("*"))
    with pytest.raises(LabError):
        cloud.query(controller, "SELECT 1", BACKEND_VIP)


@pytest.mark.parametrize("attempt", range(3))
def test_standby_of_the_writer_loses_no_boot(cloud: Cloud, attempt: int) -> None:
    result = SCENARIOS["standby"](cloud)

    print(f"standby {attempt + 1}: {result.describe()}")  # noqa: T201
    assert result.boots
    assert (result.lost, result.lost_boots) == (0, 0)
    assert result.is_one_interruption


def test_rolling_restart_loses_nothing(cloud: Cloud) -> None:
    result = SCENARIOS["rolling-restart"](cloud)

    print(result.describe())  # noqa: T201
    assert result.boots
    assert not result.errors


@pytest.mark.parametrize("name", ["cut-vip", "cut-writer", "cut-other", "cut-compute"])
def test_power_cut_needs_at_most_one_retry_and_boots_work_again(
    cloud: Cloud, name: str
) -> None:
    result = SCENARIOS[name](cloud)

    print(result.describe())  # noqa: T201
    assert not result.lost
    assert result.boots_work is not None
    assert result.boots_work <= 30
    assert len({cloud.query(e, "SELECT @@hostname") for e in cloud.controllers}) == 1


@pytest.fixture
def power_switch(cloud: Cloud) -> Iterator[PowerSwitch]:
    """Add a fence device for the compute nodes, and turn evacuation on."""
    switch = PowerSwitch(cloud)
    document = yaml.safe_load(cloud.configuration)
    names = [each.name for each in cloud.computes]
    document["cluster"]["properties"]["fencing-action"] = "off"
    document["nodes"] |= {name: {"kind": "remote"} for name in names}
    document["resources"]["power"] = switch.device("mains", names)
    document["tags"]["control"].append("power")
    recovery = document["resources"]["nova-recovery"]["params"]
    recovery |= {"evacuate": True, "fence_delay": "30s"}
    try:
        cloud.apply_text(yaml.safe_dump(document, sort_keys=False))
        yield switch
        cloud.apply_text(cloud.configuration)
    finally:
        switch.stop()


def test_isolated_compute_node_is_evacuated_only_after_fencing(
    cloud: Cloud, power_switch: PowerSwitch
) -> None:
    victim, survivor = cloud.computes
    cloud.delete_servers()
    servers = [cloud.boot_server(f"nova:{victim.name}") for _ in range(2)]

    def service() -> tuple[str, bool]:
        found = cloud.api.compute_services()[victim.name]
        return found["status"], found["forced_down"]

    def are_active_on(host: Host) -> bool:
        found = map(cloud.api.server, servers)
        return all((e[HOST], e["status"]) == (host.name, "ACTIVE") for e in found)

    power_switch.broken.add("mains")
    victim.cut_off()
    cloud.eventually("disabled", lambda: service()[0] == "disabled")
    cloud.eventually(
        "a failed fencing", lambda: "fencing-failed" in str(cloud.history(0))
    )
    assert are_active_on(victim)
    assert service() == ("disabled", False)

    power_switch.broken.clear()
    holder = cloud.holder(cloud.status(), "nova-recovery")
    other = next(each for each in cloud.controllers if each is not holder)
    cloud.ctl(other, "move", "nova-recovery", other.name, "--yes")
    cloud.eventually("the evacuation", lambda: are_active_on(survivor))
    assert not victim.is_up
    migrations = cloud.api.nova("GET", "/os-migrations")["migrations"]
    assert sorted(each["instance_uuid"] for each in migrations) == sorted(servers)

    cloud.power_on(victim)
    cloud.await_recovery()
    cloud.eventually("enabled", lambda: service() == ("enabled", False))
    cloud.boot_server(f"nova:{victim.name}")


@pytest.mark.parametrize("attempt", range(3))
def test_instance_boots_after_all_controllers_lost_power(
    cloud: Cloud, attempt: int
) -> None:
    before = cloud.boot_server()
    untouched, crashed = cloud.computes
    worker = untouched.pids(COMPUTE)

    def crash_a_worker() -> None:
        old = crashed.pids(COMPUTE)
        crashed.send_signal(signal.SIGKILL, COMPUTE)
        cloud.eventually("a restart", lambda: set(crashed.pids(COMPUTE)) - set(old), 60)
        status = cloud.status_of(crashed)
        assert status["last_known"]
        assert "no quorum" in status["problems"][0]["text"]

    seconds = blackout(cloud, crash_a_worker)

    print(f"blackout {attempt + 1}: {seconds:.0f} s")  # noqa: T201
    assert cloud.api.server(before)["status"] == "ACTIVE"
    assert untouched.pids(COMPUTE) == worker


class Site:
    """A tenant's load balancer, whose member answers with the tenant's name."""

    def __init__(self, cloud: Cloud, name: str, member: str, port: int) -> None:
        self.cloud, self.name, self.tenant = cloud, name, Tenant(cloud, name)
        self.member = member
        self.tenant.add_guest(member)
        pages = cloud.lab.directory / name
        pages.mkdir()
        (pages / "index.html").write_text(name)
        serve = [sys.executable, "-m", "http.server", "-d", str(pages), str(port)]
        cloud.lab.client.spawn(serve, pages / "log")
        self.id = self.add("loadbalancers", "loadbalancer", vip_subnet_id=cloud.subnet)
        self.address = self.tenant.balancers()[0]["vip_address"]
        http = {"protocol": "HTTP", "loadbalancer_id": self.id}
        self.pool = self.add("pools", "pool", lb_algorithm="ROUND_ROBIN", **http)
        self.listener = self.add(
            "listeners", "listener", protocol_port=80, default_pool_id=self.pool, **http
        )
        self.members = f"pools/{self.pool}/members"
        self.add(self.members, "member", address=member, protocol_port=port)
        check = {"type": "HTTP", "delay": 2, "timeout": 2, "max_retries": 1}
        self.add("healthmonitors", "healthmonitor", pool_id=self.pool, **check)

    def add(self, path: str, kind: str, **fields) -> str:
        created = self.tenant.create(path, kind, **fields)
        self.tenant.settle()
        assert self.show(f"{path}/{created}")["provisioning_status"] == "ACTIVE"
        return created

    def show(self, path: str):
        (found,) = self.tenant.request("GET", path).values()
        return found

    def get(self, url: str = "http://{}/", *options: str) -> str:
        command = ["curl", "-s", "--noproxy", "*", "-m", "3", *options]
        client = self.cloud.lab.client
        return client.run([*command, url.format(self.address)], check=False).stdout

    def await_service(self) -> None:
        self.cloud.eventually(f"{self.name}'s page", lambda: self.get() == self.name)

    def await_online(self) -> None:
        self.cloud.eventually(
            "ONLINE",
            lambda: [e["operating_status"] for e in self.tenant.settle()] == ["ONLINE"],
        )


@pytest.fixture(scope="module")
def sites(cloud: Cloud) -> list[Site]:
    return [
        Site(cloud, "red", MEMBER, 8081),
        Site(cloud, "blue", f"{PROVIDER_NETWORK}.101", 8082),
    ]


def test_each_project_gets_traffic_and_sees_only_its_load_balancer(sites) -> None:
    for site, other in (sites, sites[::-1]):
        assert site.get() == site.name
        assert [each["id"] for each in site.tenant.balancers()] == [site.id]
        for method in ("GET", "DELETE"):
            with pytest.raises(RequestError, match="403"):
                site.tenant.request(method, f"loadbalancers/{other.id}")
        site.await_online()
        stats = f"loadbalancers/{site.id}/stats"
        site.cloud.eventually(
            "counters", lambda s=site, p=stats: s.show(p)["bytes_out"]
        )


def test_project_cannot_publish_a_management_address(cloud, sites) -> None:
    site, other = sites
    for address in (
        *(VIP, CONTROLLERS["control1"], f"::ffff:{VIP}", "127.0.0.1"),
        *(f"{PROVIDER_NETWORK}.1", site.address, other.address),
    ):
        for fields in ({}, {"address": MEMBER, "monitor_address": address}):
            with pytest.raises(RequestError, match="501"):
                site.tenant.create(
                    site.members,
                    "member",
                    **{"address": address, "protocol_port": 3306, **fields},
                )

    of_a_node = {"vip_subnet_id": cloud.subnet, "vip_address": f"{PROVIDER_NETWORK}.1"}
    with pytest.raises(RequestError, match="not in an allowed network"):
        site.tenant.create("loadbalancers", "loadbalancer", **of_a_node)

    assert len(site.tenant.request("GET", site.members)["members"]) == 1
    for address in (site.address, f"{PROVIDER_NETWORK}.1"):
        for host in (cloud.lab.client, cloud.controllers[0]):
            assert not _can_connect(host, address, 5000)
    client, management = cloud.lab.client, CONTROLLERS["control1"]
    route = [management, "via", f"{PROVIDER_NETWORK}.1"]
    assert _can_connect(client, management, 7447)
    client.run(["ip", "route", "add", *route])
    try:
        assert not _can_connect(client, management, 7447)
    finally:
        client.run(["ip", "route", "delete", *route])


def test_project_cannot_use_the_member_of_another(cloud, sites) -> None:
    red, blue = sites
    api, unused = blue.tenant.api, f"{PROVIDER_NETWORK}.110"
    network = api.create("network", "/v2.0/networks", "network", name="overlapping")
    api.create(
        *("network", "/v2.0/subnets", "subnet"),
        network_id=network,
        ip_version=4,
        cidr=f"{PROVIDER_NETWORK}.0/24",
    )
    for address in (red.member, unused):
        fixed = [{"ip_address": address}]
        api.create(
            "network", "/v2.0/ports", "port", network_id=network, fixed_ips=fixed
        )
        for key in ("address", "monitor_address"):
            fields = {"address": blue.member, "protocol_port": 8081, key: address}
            with pytest.raises(RequestError, match="neither a port of this project"):
                blue.tenant.create(blue.members, "member", **fields)

    port = blue.tenant.add_guest(unused)
    member = blue.add(blue.members, "member", address=unused, protocol_port=8081)

    def pages() -> set[str]:
        return {blue.get() for _ in range(4)}

    cloud.eventually("both members", lambda: pages() == {"red", "blue"}, 60)
    api.request("DELETE", "network", f"/v2.0/ports/{port}")
    cloud.eventually("the suspension", lambda: pages() == {"blue"}, 60)
    path = f"{blue.members}/{member}"
    cloud.eventually(
        "ERROR", lambda: blue.show(path)["operating_status"] == "ERROR", 60
    )
    blue.tenant.request("DELETE", path)
    blue.await_online()


def test_floating_ip_is_a_member_only_for_its_project(cloud, sites) -> None:
    red, blue = sites
    fields = {"address": f"{PROVIDER_NETWORK}.111", "protocol_port": 8081}
    floating = cloud.create_floating_ip(fields["address"], blue.tenant.project)

    with pytest.raises(RequestError, match="neither a port of this project"):
        red.tenant.create(red.members, "member", **fields)
    path = f"{blue.members}/{blue.add(blue.members, 'member', **fields)}"

    blue.tenant.request("DELETE", path)
    blue.await_online()
    cloud.api.request("DELETE", "network", f"/v2.0/floatingips/{floating}")


def test_tenant_network_is_refused_and_leaves_no_port(sites) -> None:
    api = sites[0].tenant.api
    network = api.create("network", "/v2.0/networks", "network", name="own")
    subnet = api.create(
        *("network", "/v2.0/subnets", "subnet"),
        network_id=network,
        ip_version=4,
        cidr=f"{PROVIDER_NETWORK}.0/24",
    )
    member = {"address": MEMBER, "protocol_port": 1, "subnet_id": subnet}

    with pytest.raises(RequestError, match="tenant networks are not supported"):
        sites[0].tenant.create("loadbalancers", "loadbalancer", vip_subnet_id=subnet)
    with pytest.raises(RequestError, match="tenant networks are not supported"):
        sites[0].tenant.create(sites[0].members, "member", **member)

    ports = api.request("GET", "network", f"/v2.0/ports?network_id={network}")
    assert ports["ports"] == []


def test_certificate_and_policy_work_and_are_removed(cloud, sites) -> None:
    site = sites[0]
    file = certificate(cloud.lab.directory / "red.pem", days=1, host="red.test")
    key, chain = key_and_chain(file)
    for host in cloud.controllers:
        host.write(f"{CERTIFICATES}/red.crt", chain)
        host.write(f"{CERTIFICATES}/red.key", key)
    secrets = cloud.controllers[0].path("/etc/clusterd/secrets")

    listener = site.add(
        *("listeners", "listener"),
        loadbalancer_id=site.id,
        protocol="TERMINATED_HTTPS",
        protocol_port=443,
        default_pool_id=site.pool,
        default_tls_container_ref="red",
    )
    rule = {"type": "PATH", "compare_type": "STARTS_WITH", "value": "/admin"}
    policy = site.add("l7policies", "l7policy", listener_id=listener, action="REJECT")
    site.add(f"l7policies/{policy}/rules", "rule", **rule)

    tls = ("--cacert", str(file), "--resolve", f"red.test:443:{site.address}")
    assert site.get("https://red.test/", *tls) == "red"
    assert " 403 " in site.get("https://red.test/admin", "-i", *tls)
    assert len(list(secrets.glob("octavia-*"))) == 1

    redirect = {"action": "REDIRECT_TO_URL", "redirect_url": "https://blue.test/"}
    site.tenant.request("PUT", f"l7policies/{policy}", {"l7policy": redirect})
    site.tenant.settle()
    assert "https://blue.test/" in site.get("https://red.test/admin", "-i", *tls)

    site.tenant.request("DELETE", f"listeners/{listener}")
    site.tenant.settle()
    assert site.get("https://red.test/", *tls) == ""
    assert not list(secrets.glob("octavia-*"))


def test_one_request_creates_all_kinds_and_each_can_change(cloud, sites) -> None:
    tenant = Tenant(cloud, "green")
    pool = {"name": "a", "protocol": "HTTP", "lb_algorithm": "ROUND_ROBIN"}
    tenant.add_guest(own := f"{PROVIDER_NETWORK}.102")
    pool["members"] = [{"address": own, "protocol_port": 8082}]
    pool["healthmonitor"] = {"type": "TCP", "delay": 2, "timeout": 2, "max_retries": 1}
    rule = {"type": "HEADER", "key": "X", "compare_type": "EQUAL_TO", "value": "1"}
    listener = {"protocol": "HTTP", "protocol_port": 80, "default_pool": pool}
    listener["l7policies"] = [{"action": "REJECT", "rules": [rule]}]
    fields = {"vip_subnet_id": cloud.subnet, "listeners": [listener]}

    created = tenant.create("loadbalancers", "loadbalancer", **fields)
    address = tenant.settle()[0]["vip_address"]

    path = ""
    for plural, kind, change in (
        ("loadbalancers", "loadbalancer", {"name": "green"}),
        ("listeners", "listener", {"allowed_cidrs": [f"{MEMBER}/32"]}),
        ("healthmonitors", "healthmonitor", {"delay": 3}),
        ("pools", "pool", {"session_persistence": {"type": "SOURCE_IP"}}),
        ("{}/members", "member", {"weight": 2}),
        ("l7policies", "l7policy", {"name": "closed"}),
        ("{}/rules", "rule", {"value": "2"}),
    ):
        collection = plural.format(path)
        (found,) = tenant.request("GET", collection)[plural.removeprefix("{}/")]
        path = f"{collection}/{found['id']}"
        tenant.request("PUT", path, {kind: change})
        tenant.settle()
        assert tenant.request("GET", path)[kind]["provisioning_status"] == "ACTIVE"
    assert sites[0].get(f"http://{address}/", "-H", "X: 1") == "blue"
    assert " 403 " in sites[0].get(f"http://{address}/", "-i", "-H", "X: 2")
    tenant.request("DELETE", f"loadbalancers/{created}?cascade=true")
    assert tenant.settle() == []


def test_changes_converge_after_the_cluster_api_was_down(cloud, sites) -> None:
    site = sites[0]
    members = [
        {"address": MEMBER, "protocol_port": 8081},
        {"address": MEMBER, "protocol_port": 8082},
        {"address": VIP, "protocol_port": 13000},
    ]
    for host in cloud.controllers:
        host.run(["systemctl", "stop", "clusterd-web"])

    site.tenant.request("PUT", site.members, {"members": members})
    assert site.tenant.balancers()[0]["provisioning_status"] == "PENDING_UPDATE"
    for host in cloud.controllers:
        host.run(["systemctl", "start", "clusterd-web"])

    assert site.tenant.settle()[0]["provisioning_status"] == "ACTIVE"
    listed = site.tenant.request("GET", site.members)["members"]
    statuses = {each["protocol_port"]: each["provisioning_status"] for each in listed}
    assert statuses == {8081: "ACTIVE", 8082: "ACTIVE", 13000: "ERROR"}
    cloud.eventually("both", lambda: {site.get() for _ in range(4)} == {"red", "blue"})

    site.tenant.request("PUT", site.members, {"members": members[:1]})
    site.tenant.settle()
    assert {site.get() for _ in range(4)} == {"red"}
    assert len(site.tenant.request("GET", site.members)["members"]) == 1


def test_load_balancers_survive_power_cuts(cloud, sites) -> None:
    name = f"lb-{sites[0].id[:8]}"
    holder = cloud.holder(cloud.status(), name)
    holder.power_off()
    for site in sites:
        site.await_service()
    # The address answers before the result of its start is committed.
    cloud.eventually(
        "a new holder", lambda: cloud.holder(cloud.status(), name) not in (holder, None)
    )
    cloud.power_on(holder)
    cloud.await_recovery()

    for host in cloud.controllers:
        host.cut_off()
    for host in cloud.controllers:
        host.power_off()
    began = time.monotonic()
    for host in cloud.controllers:
        cloud.power_on(host)
    for site in sites:
        site.await_service()
    print(f"tenants served {time.monotonic() - began:.0f} s after power-on")  # noqa: T201
    cloud.await_recovery()
    for site in sites:
        site.await_online()


def test_failover_moves_the_address_and_deletion_frees_all(cloud, sites) -> None:
    site, other = sites
    name = f"lb-{site.id[:8]}"
    before = cloud.holder(cloud.status(), name)

    cloud.api.request(
        "PUT", "load-balancer", f"/v2/lbaas/loadbalancers/{site.id}/failover"
    )
    assert site.tenant.settle()[0]["provisioning_status"] == "ACTIVE"
    assert cloud.holder(cloud.status(), name) is not before
    assert site.get() == site.name

    site.tenant.request("DELETE", f"loadbalancers/{site.id}?cascade=true")
    assert site.tenant.settle() == []
    assert name not in str(cloud.status()["resources"])
    ports = site.tenant.api.request("GET", "network", "/v2.0/ports")["ports"]
    assert [each["fixed_ips"][0]["ip_address"] for each in ports] == [site.member]
    assert (site.get(), other.get()) == ("", other.name)
