"""`examples/openstack` on five hosts with real Keystone, Galera, RabbitMQ and HAProxy.

The hosts have no systemd, so Keystone runs as a plain process and placeholders
replace the other units.
"""

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from scripts.lab.cluster import BIN, ROOT, Cluster
from scripts.lab.host import Host
from scripts.lab.topology import VIP, lab
from tests.lab.galera import skip_reason, sql

WSGI = Path("/usr/bin/keystone-wsgi-public")
PROGRAMS = ("haproxy", "curl", "rabbitmq-server", "uwsgi_python3", "keystone-manage")
pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(bool(skip_reason()), reason=skip_reason()),
    pytest.mark.skipif(
        not all(map(shutil.which, PROGRAMS)), reason="keystone is not installed"
    ),
]

TIMEOUT = 180.0
KEYSTONE = (
    f"uwsgi_python3 --http-socket :5000 --plugins python3 --wsgi-file {WSGI} --master "
    "--die-on-term --processes 1 --threads 4 --uid keystone --gid keystone "
    "--buffer-size 65535"
)
SETTINGS = f"""\
[DEFAULT]
use_stderr = true
[database]
connection = mysql+pymysql://keystone:pw@{VIP}:13306/keystone
max_retries = -1
"""
DATABASE = "[mariadbd]\nbinlog_format=ROW\ninnodb_autoinc_lock_mode=2\n"
LOGIN = {
    "methods": ["password"],
    "password": {
        "user": {"name": "admin", "domain": {"id": "default"}, "password": "admin"}
    },
}


def _adapt_to_lab(text: str) -> str:
    """Replace the example's node names and addresses with those of the lab."""
    text = re.sub(r"control(\d)", r"n\1", text)
    text = re.sub(r"compute(\d)", lambda found: f"n{3 + int(found[1])}", text)
    text = text.replace("192.0.2.10", VIP)
    return re.sub(r"192\.0\.2\.(\d)", r"203.0.113.10\1", text)


def _replace_unit(resource: dict[str, Any]) -> None:
    """Replace a systemd unit of the example with a plain process."""
    params = resource.setdefault("params", {})
    unit = params.pop("unit", None)
    if unit == "keystone":
        params["command"] = KEYSTONE
    elif unit is not None:
        port = params["url"].split(":")[2].partition("/")[0]
        params["command"] = f"python3 -m http.server {port} --directory /srv/www"
    elif resource["agent"].startswith("systemd:"):
        resource["agent"] = "clusterd:Process"
        params["command"] = "sleep 1000000"


def _configuration() -> str:
    document = yaml.safe_load(
        _adapt_to_lab((ROOT / "examples/openstack/cloud.yaml").read_text())
    )
    resources = document["resources"]
    for each in resources.values():
        _replace_unit(each)
    resources["galera"]["params"] |= {"config": "/srv/my.cnf", "datadir": "/srv/mysql"}
    own = {"cookie": "for-the-test", "datadir": "/srv/mq", "log_folder": "/srv/mq-log"}
    resources["rabbitmq"]["params"] |= own
    return yaml.safe_dump(document, sort_keys=False)


def _install_files(node: Host, others: str, keys: Path) -> None:
    """Install the configuration files and keys of a host's services."""
    disk = node.disk
    (disk / "etc/haproxy.cfg").write_text(
        _adapt_to_lab((ROOT / "examples/openstack/haproxy.cfg").read_text())
    )
    (disk / "srv/my.cnf").write_text(DATABASE)
    (disk / "srv/www").mkdir()
    (disk / "srv/www/healthcheck").write_text("OK")
    (disk / "srv/hosts").write_text(others)
    shutil.copytree("/etc/keystone", disk / "srv/keystone", dirs_exist_ok=True)
    (disk / "srv/keystone/keystone.conf").write_text(SETTINGS)
    if keys.exists():
        shutil.copytree(keys, disk / "srv/keystone", dirs_exist_ok=True)
    node.run(["chown", "-R", "keystone", "/srv/keystone"])
    for name in ("hosts", "keystone"):
        node.run(["mount", "--bind", f"/srv/{name}", f"/etc/{name}"])
    if not keys.exists():
        for kind in ("fernet", "credential"):
            node.run(
                [
                    "install",
                    "-d",
                    "-o",
                    "keystone",
                    "-m700",
                    f"/etc/keystone/{kind}-keys",
                ]
            )
            who = ("--keystone-user", "keystone", "--keystone-group", "keystone")
            node.run(["keystone-manage", f"{kind}_setup", *who])
            shutil.copytree(disk / f"srv/keystone/{kind}-keys", keys / f"{kind}-keys")


@pytest.fixture
def cloud() -> Iterator[Cluster]:
    """Start three control nodes and two compute nodes."""
    with lab(5) as built:
        made = Cluster(built)
        lines = [f"{each.address} {each.name}" for each in built.nodes]
        hosts = "\n".join(("127.0.0.1 localhost", *lines, ""))
        for node in built.nodes:
            _install_files(node, hosts, built.directory / "keys")
            command = [str(BIN / "clusterd"), "--agents", str(made.agents)]
            node.spawn([*command, "--metrics", ":9747"], made.log_of(node))
        made.wait(
            "five daemons", lambda: all(map(_responds(made), built.nodes)), TIMEOUT
        )
        made.form()
        for node in built.nodes[3:]:
            made.ctl(built.nodes[0], "quorum", "vote", node.name, "off", "--yes")
        file = built.directory / "cloud.yaml"
        file.write_text(_configuration())
        made.ctl(built.nodes[0], "config", "apply", str(file), "--yes", "--no-wait")
        made.wait("all runs", lambda: made.is_converged(made.status()), TIMEOUT)
        yield made


def _responds(cluster: Cluster) -> Any:
    return lambda node: cluster.ctl(node, "status", check=False).returncode != 8


def _has_token(cluster: Cluster) -> bool:
    """Return whether a client can get a Keystone token through the VIP."""
    assert cluster.lab.client is not None
    body = json.dumps({"auth": {"identity": LOGIN}})
    words = ["curl", "-s", "-m5", "-o/dev/null", "-w%{http_code}", "-d", body]
    url = f"http://{VIP}:13000/v3/auth/tokens"
    kind = "Content-Type: application/json"
    done = cluster.lab.client.run([*words, "-H", kind, url], check=False)
    return done.stdout == "201"


def test_keystone_survives_loss_of_the_control_node_with_the_vip(
    cloud: Cluster,
) -> None:
    first = cloud.lab.nodes[0]
    sql(first, "CREATE DATABASE keystone")
    sql(first, "CREATE USER keystone IDENTIFIED BY 'pw'")
    sql(first, "GRANT ALL ON keystone.* TO keystone")
    first.run(["keystone-manage", "db_sync"], timeout=TIMEOUT)
    url = ("--bootstrap-public-url", f"http://{VIP}:13000/v3/")
    first.run(["keystone-manage", "bootstrap", "--bootstrap-password", "admin", *url])
    cloud.wait("a token", lambda: _has_token(cloud), TIMEOUT)
    assert {each.name for each in _nodes_running(cloud, "nova-computes")} == {
        "n4",
        "n5",
    }

    victim = cloud.holder(cloud.status())
    assert victim is not None
    victim.power_cut()

    cloud.wait("another token", lambda: _has_token(cloud), TIMEOUT)
    assert all(_has_token(cloud) for _ in range(5))


def _nodes_running(cluster: Cluster, name: str) -> list[Host]:
    status = cluster.status()
    assert status is not None
    found = next(each for each in status["resources"] if each["name"] == name)
    return [cluster.lab.node(each) for each in found["nodes"]]
