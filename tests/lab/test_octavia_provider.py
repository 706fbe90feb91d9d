"""The provider in the newest Octavia, which `scripts/prepare all` installs."""

import signal
import uuid

import pytest

from scripts.lab.openstack.api import RequestError
from scripts.lab.topology import NETWORK
from tests.agents.certificates import certificate, key_and_chain
from tests.lab.octavia_cloud import CLIENTS, VIP, running_cloud
from tests.lab.octavia_service import SUBNET, Octavia

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not (CLIENTS / "octavia-api").exists(), reason="run scripts/prepare all"
    ),
]

SETTINGS = f"""\
load-balancer-api:
  neutron-subnets: {{{SUBNET}: {NETWORK}.0/24}}
  member-networks: [{NETWORK}.32/28, {NETWORK}.64/28]
"""


def member(node):
    """Return the node's backend under a second address; its first would be refused."""
    return {"address": f"{NETWORK}.{32 + node.number}", "protocol_port": 8080}


def test_load_balancer_serves_and_converges_after_faults_on_both_sides():
    with running_cloud() as cloud:
        cloud.apply(SETTINGS)
        cloud.issue_token()
        octavia = Octavia(cloud)
        octavia.start()
        n1, n2, n3 = cloud.cluster.lab.nodes
        for each in (n1, n2, n3):
            address = f"{member(each)['address']}/24"
            each.run(["ip", "address", "add", address, "dev", "eth0"])

        def statuses(kind):
            return [each[f"{kind}_status"] for each in octavia.settle()]

        pool = {"name": "a", "protocol": "HTTP", "lb_algorithm": "ROUND_ROBIN"}
        check = {"type": "HTTP", "delay": 2, "timeout": 2, "max_retries": 1}
        pool |= {"members": [member(n1), member(n2)], "healthmonitor": check}
        rule = {"type": "PATH", "compare_type": "STARTS_WITH", "value": "/admin"}
        listener = {"protocol": "HTTP", "protocol_port": 80, "default_pool": pool}
        listener["l7policies"] = [{"action": "REJECT", "rules": [rule]}]
        fields = {"project_id": uuid.uuid4().hex, "listeners": [listener]}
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
