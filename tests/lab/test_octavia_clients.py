"""OpenStack's own clients manage load balancers that carry traffic through HAProxy.

`scripts/prepare all` installs the clients.
"""

import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from scripts.lab.cluster import BIN
from tests.lab.octavia_cloud import (
    CLIENTS,
    ENDPOINT,
    SETTINGS,
    TIMEOUT,
    VIP,
    running_cloud,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(not CLIENTS.is_dir(), reason="run scripts/prepare all"),
]


@pytest.mark.light
def test_command_line_creates_changes_and_deletes_a_load_balancer():
    with running_cloud(timing="default") as cloud:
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

        cluster.lab.node(cluster.status()["coordinator"]).power_off()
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


@pytest.mark.long
def test_ansible_modules_change_nothing_on_a_second_run(tmp_path):
    pip = [BIN / "pip", "install", "-q", "--target"]
    subprocess.run(
        [*pip, tmp_path, "--no-deps", "--no-compile", "ansible==12.3.0"], check=True
    )
    # Its openstack.cloud 2.5.0 fails to load the newest SDK.
    subprocess.run([*pip, tmp_path / "sdk", "openstacksdk==4.8.0"], check=True)
    with running_cloud() as cloud:
        node = cloud.cluster.lab.nodes[0]
        cloud.apply(SETTINGS)
        cloud.issue_token()
        login = {"endpoint": ENDPOINT, "token": cloud.token}
        check = {"delay": 2, "resp_timeout": 2, "max_retries": 1}
        modules = {
            "loadbalancer": {"vip_subnet": "default"},
            "lb_listener": {
                "load_balancer": "a",
                "protocol": "HTTP",
                "protocol_port": 80,
            },
            "lb_pool": {"listener": "a", "protocol": "HTTP"},
            "lb_member": {"pool": "a", "address": node.address, "protocol_port": 8080},
            "lb_health_monitor": {"pool": "a", "type": "HTTP", **check},
        }
        common = {"name": "a", "auth_type": "admin_token", "auth": login}
        tasks = [{f"openstack.cloud.{k}": v | common} for k, v in modules.items()]
        play = {"hosts": "localhost", "gather_facts": False, "tasks": tasks}
        play["environment"] = {"PYTHONPATH": str(tmp_path / "sdk")}
        file = tmp_path / "play.json"
        file.write_text(json.dumps([play]))
        command = ["env", "LC_ALL=C.UTF-8", f"ANSIBLE_COLLECTIONS_PATH={tmp_path}"]
        command += [str(BIN / "ansible-playbook"), str(file)]
        command += ["-e", f"ansible_python_interpreter={CLIENTS}/python"]

        first, second = (
            node.run(command, timeout=3 * TIMEOUT, check=False) for _ in range(2)
        )

        assert re.search(r"ok=5 +changed=5", first.stdout), first.stdout
        assert re.search(r"ok=5 +changed=0", second.stdout), second.stdout
        assert cloud.answers() == {node.name}
