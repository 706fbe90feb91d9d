"""The provider in the newest Octavia, which `scripts/prepare all` installs."""

import json
import re
import signal
import socket
import sys
import uuid

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.openstack.api import RequestError
from scripts.lab.topology import NETWORK
from scripts.lab.topology import SECOND_NETWORK as PROVIDER
from tests.agents.certificates import certificate, key_and_chain
from tests.lab.octavia_cloud import CLIENTS, VIP, running_cloud
from tests.lab.octavia_service import SUBNET, Octavia

pytestmark = [
    pytest.mark.lab,
    pytest.mark.light,
    pytest.mark.variation,
    pytest.mark.skipif(
        not (CLIENTS / "octavia-api").exists(), reason="run scripts/prepare all"
    ),
]

BACKEND = str(ROOT / "tests/lab/named_backend.py")
PROVIDER_SUBNET = "0b7e3c52-91d4-4f6a-8c20-5a1d9e4f7b63"
SETTINGS = f"""\
load-balancer-api:
  neutron-subnets: {{{SUBNET}: {NETWORK}.0/24, {PROVIDER_SUBNET}: {PROVIDER}.0/24}}
  member-networks: [{NETWORK}.32/28, {NETWORK}.64/28, {PROVIDER}.0/24]
"""


def member(node):
    """Return the node's backend under a second address; its first would be refused."""
    return {"address": f"{NETWORK}.{32 + node.number}", "protocol_port": 8080}


def descriptor_limit(node):
    """Return how many descriptors the node's only HAProxy will use."""
    (path,) = node.path("/run/resource-agents").glob("lb-*.admin.sock")
    with socket.socket(socket.AF_UNIX) as admin:
        admin.connect(str(path))
        admin.sendall(b"show info\n")
        with admin.makefile() as answer:
            return int(re.search(r"Maxsock: (\d+)", answer.read())[1])


@pytest.fixture(scope="module")
def octavia():
    with running_cloud(timing="default") as cloud:
        cloud.apply(SETTINGS)
        cloud.issue_token()
        started = Octavia(cloud)
        started.start()
        yield started


def test_project_reaches_no_other_member_and_no_management_address(octavia):
    cloud, lab = octavia.cloud, octavia.cloud.cluster.lab
    red, blue = uuid.uuid4().hex, uuid.uuid4().hex
    vip, of_red, of_blue = (f"{PROVIDER}.{each}" for each in (65, 100, 101))
    for node in lab.nodes:
        node.add_second_link(f"{PROVIDER}.{node.number}")
    for name, project, address in (("red", red, of_red), ("blue", blue, of_blue)):
        guest = lab.add_host(name)
        guest.add_second_link(address)
        guest.run(["ip", "link", "set", "eth0", "down"])
        guest.run(["ip", "route", "add", "default", "via", f"{PROVIDER}.1"])
        guest.spawn([sys.executable, "-IS", BACKEND, "serve", "8080"], octavia.log)
        octavia.set_port(project, PROVIDER_SUBNET, address)
    octavia.set_port(blue, PROVIDER_SUBNET, vip)
    octavia.set_port(blue, str(uuid.uuid4()), of_red)  # In a network of its own.

    def ask(*targets):
        """Return what answers the guest of project blue."""
        requests = json.dumps([[*each, "/", "", ""] for each in targets])
        done = guest.run([sys.executable, "-IS", BACKEND, "ask", requests])
        return [name for name, _ in json.loads(done.stdout)]

    management = lab.nodes[0].address
    assert ask((management, 8080)) == ["n1"]
    for node in lab.nodes:
        node.run(["nft", "-f", str(ROOT / "examples/openstack/provider-network.nft")])

    own = {"address": of_blue, "protocol_port": 8080}
    pool = {"name": "a", "protocol": "HTTP", "lb_algorithm": "ROUND_ROBIN"}
    listener = {"protocol": "HTTP", "protocol_port": 80, "connection_limit": 1000}
    listener["default_pool"] = pool | {"members": [own]}
    fields = {"project_id": blue, "listeners": [listener]}
    fields |= {"vip_subnet_id": PROVIDER_SUBNET, "vip_address": vip}
    created = octavia.request("POST", "loadbalancers", {"loadbalancer": fields})
    path = f"loadbalancers/{created['id']}"
    members = f"pools/{created['pools'][0]['id']}/members"
    octavia.settle()
    octavia.wait("blue's page", lambda: ask((vip, 80)) == ["blue"])

    for address, reason in (
        (of_red, "neither a port"),
        (f"{PROVIDER}.1", "neither a port"),
        (f"{PROVIDER}.102", "neither a port"),
        (management, "or its hosts"),
        (lab.client.address, "not in an allowed"),
    ):
        for change in ({"address": address}, {"monitor_address": address}):
            with pytest.raises(RequestError, match=f"501.*{reason}"):
                octavia.request("PUT", members, {"members": [own | change]})
    with pytest.raises(RequestError, match=r"501.*neither a port"):
        octavia.request("POST", members, {"member": own | {"address": of_red}})
    assert ask((management, 8080), (management, 7447), (vip, 8080)) == [
        *("TimeoutError", "TimeoutError", "ConnectionRefusedError")
    ]

    assert descriptor_limit(lab.nodes[0]) > 2000
    cloud.apply(f"{SETTINGS}  max-connections: 1000\n")
    assert descriptor_limit(lab.nodes[0]) <= 2000

    groups = {"vip_sg_ids": [str(uuid.uuid4())]}
    octavia.request("PUT", path, {"loadbalancer": groups})
    assert [each["provisioning_status"] for each in octavia.settle()] == ["ACTIVE"]
    assert "clusterd refused" not in octavia.log.read_text()
    assert ask((vip, 80)) == ["blue"]

    octavia.set_port(red, PROVIDER_SUBNET, of_blue)
    octavia.wait("the suspension", lambda: ask((vip, 80)) == ["503"])

    octavia.request("DELETE", f"{path}?cascade=true")
    assert octavia.settle() == []


def test_load_balancer_serves_and_converges_after_faults_on_both_sides(octavia):
    cloud, project = octavia.cloud, uuid.uuid4().hex
    n1, n2, n3 = cloud.cluster.lab.nodes
    for each in (n1, n2, n3):
        address = f"{member(each)['address']}/24"
        each.run(["ip", "address", "add", address, "dev", "eth0"])
        octavia.set_port(project, SUBNET, member(each)["address"])

    def statuses(kind):
        return [each[f"{kind}_status"] for each in octavia.settle()]

    pool = {"name": "a", "protocol": "HTTP", "lb_algorithm": "ROUND_ROBIN"}
    check = {"type": "HTTP", "delay": 2, "timeout": 2, "max_retries": 1}
    pool |= {"members": [member(n1), member(n2)], "healthmonitor": check}
    rule = {"type": "PATH", "compare_type": "STARTS_WITH", "value": "/admin"}
    listener = {"protocol": "HTTP", "protocol_port": 80, "default_pool": pool}
    listener["l7policies"] = [{"action": "REJECT", "rules": [rule]}]
    fields = {"project_id": project, "listeners": [listener]}
    fields |= {"vip_subnet_id": SUBNET, "vip_address": VIP}
    created = octavia.request("POST", "loadbalancers", {"loadbalancer": fields})
    path, pool_id = f"loadbalancers/{created['id']}", created["pools"][0]["id"]
    members = f"pools/{pool_id}/members"

    assert statuses("provisioning") == ["ACTIVE"]
    assert cloud.answers() == {"n1", "n2"}
    assert cloud.answers(path="/admin") == {"403"}
    octavia.wait("ONLINE", lambda: statuses("operating") == ["ONLINE"])
    octavia.wait(
        "counters", lambda: octavia.request("GET", f"{path}/stats")["bytes_out"]
    )
    outside = {"address": f"{NETWORK}.1", "protocol_port": 22}
    with pytest.raises(RequestError, match=r"501.*not in an allowed"):
        octavia.request("POST", members, {"member": outside})

    pem = certificate(octavia.files / "shop.pem", days=1, host="shop.test")
    for suffix, text in zip((".key", ".crt"), key_and_chain(pem), strict=True):
        pem.with_suffix(suffix).write_text(text)
    https = {"protocol": "TERMINATED_HTTPS", "protocol_port": 443}
    https |= {"loadbalancer_id": created["id"], "default_pool_id": pool_id}
    https["default_tls_container_ref"] = "shop"
    octavia.request("POST", "listeners", {"listener": https})
    curl = ["curl", "-sS", "--noproxy", "*", "--cacert", str(pem), "--resolve"]
    curl += [f"shop.test:443:{VIP}", "https://shop.test/"]
    assert statuses("provisioning") == ["ACTIVE"]
    assert octavia.host.run(curl).stdout in ("n1", "n2")
    secrets = n2.disk / "srv/secrets"
    assert len(list(secrets.glob("octavia-*"))) == 1

    # The first of `urls` loses power while a change is pending.
    octavia.host.send_signal(signal.SIGKILL, "octavia-driver-agent")
    octavia.request("PUT", members, {"members": [member(n1), member(n3)]})
    assert "PENDING" in octavia.request("GET", path)["provisioning_status"]
    n1.power_off()
    octavia.start_agent()

    assert statuses("provisioning") == ["ACTIVE"]
    cloud.await_answers("n3")
    assert octavia.host.run(curl).stdout == "n3"
    octavia.wait("DEGRADED", lambda: statuses("operating") == ["DEGRADED"])

    octavia.request("DELETE", f"{path}?cascade=true")
    assert octavia.settle() == []
    assert not cloud.has_address(VIP)
    octavia.wait("no secret", lambda: not any(secrets.glob("octavia-*")))
