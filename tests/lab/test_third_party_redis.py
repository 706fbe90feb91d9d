"""The ClusterLabs `redis` agent in a real cluster."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import lab

pytestmark = pytest.mark.lab

AGENT = Path("/usr/lib/ocf/resource.d/heartbeat/redis")
TIMEOUT = 90.0
CONFIGURATION = """\
cluster: {name: demo}
resources:
  redis:
    agent: ocf:heartbeat:redis
    params: {config: /srv/redis.conf, rundir: /run/redis}
    operations:
      start: {timeout: 60s}
      monitor:
        - {interval: 3s, role: promoted}
        - {interval: 4s, role: unpromoted}
clones:
  redises: {resource: redis, promotable: true, notify: true}
"""
SERVICE = """\
bind 0.0.0.0
protected-mode no
port 6379
daemonize yes
dir /srv/redis
"""
PREPARE = """\
mount --bind /srv/hosts /etc/hosts
mkdir -p /srv/redis /run/redis
chown redis /srv/redis /run/redis
"""


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """Prepare three hosts for Redis and run it as a promotable clone."""
    for package, is_installed in (
        ("redis-server", shutil.which("redis-server", path="/usr/bin:/usr/sbin")),
        ("resource-agents", AGENT.exists()),
    ):
        if not is_installed:
            pytest.skip(f"the Debian package {package} is not installed")
    with lab(nodes=3) as built:
        names = "".join(f"{each.address} {each.name}\n" for each in built.nodes)
        made = Cluster(built)
        for node in built.nodes:
            (node.disk / "srv/hosts").write_text(f"127.0.0.1 localhost\n{names}")
            (node.disk / "srv/redis.conf").write_text(SERVICE)
            node.run(["sh", "-ec", PREPARE])
            made.start(node)
        made.form()
        file = built.directory / "redis.yaml"
        file.write_text(CONFIGURATION)
        made.apply(file)
        yield made


def _redis_cli(node: Host, *words: str) -> str:
    return node.run(["redis-cli", *words], check=False).stdout.strip()


def _masters(cluster: Cluster) -> list[Host]:
    """Return the masters, provided that all other live nodes replicate from them."""
    alive = cluster.lab.alive()
    replicas = f"connected_slaves:{len(alive) - 1}"
    info = {each.name: _redis_cli(each, "info", "replication") for each in alive}
    masters = [each for each in alive if "role:master" in info[each.name]]
    return masters if all(replicas in info[each.name] for each in masters) else []


def test_data_survives_loss_of_the_promoted_node(cluster: Cluster) -> None:
    """Covers promotion scores, notifications and the `crm_*` commands."""
    cluster.wait("a master", lambda: len(_masters(cluster)) == 1, TIMEOUT)
    (first,) = _masters(cluster)
    assert _redis_cli(first, "set", "key", "value") == "OK"
    # Not WAIT: it covers only the writes of its own connection.
    cluster.wait(
        "the key on all replicas",
        lambda: all(_redis_cli(e, "get", "key") == "value" for e in cluster.lab.nodes),
        TIMEOUT,
    )

    first.power_off()

    cluster.wait("another master", lambda: len(_masters(cluster)) == 1, TIMEOUT)
    (second,) = _masters(cluster)
    assert _redis_cli(second, "get", "key") == "value"
