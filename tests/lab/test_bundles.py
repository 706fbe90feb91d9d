"""Bundles with a promotable resource inside, on three hosts."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.cluster import BIN, Cluster
from scripts.lab.host import Host
from tests.agents.image import IMAGE, LIMITS
from tests.lab.container_store import store_setup_script
from tests.lab.galera import is_serving
from tests.lab.third_party_cluster import (
    AGENTS,
    requires,
    running_cluster,
    start_node,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(os.getuid() != 0, reason="containers need their own users"),
]
TIMEOUT = 60.0

CIB = f"""\
<cib validate-with="pacemaker-3.8"><configuration>
<crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="false"/>
</cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources><bundle id="db-bundle">
<podman image="{IMAGE}" options="{LIMITS}"
 promoted-max="1" replicas="3"/>
<network control-port="3123"/>
<primitive class="ocf" id="db" provider="test" type="Role">
<instance_attributes id="db-params">
<nvpair id="db-score" name="score" value="5"/>
</instance_attributes>
<meta_attributes id="db-meta">
<nvpair id="db-target" name="container-attribute-target" value="host"/>
</meta_attributes>
<operations>
<op id="db-promoted" name="monitor" interval="1s" role="Promoted"/>
<op id="db-unpromoted" name="monitor" interval="2s" role="Unpromoted"/>
</operations>
</primitive></bundle>
<bundle id="only">
<podman image="{IMAGE}" run-command="sleep 77777"
 options="{LIMITS} --stop-signal=KILL"/>
</bundle></resources>
<constraints>
<rsc_colocation id="with-promoted" rsc="only" with-rsc="db-bundle"
 with-rsc-role="Promoted" score="INFINITY"/>
</constraints></configuration><status/></cib>
"""
"""In TripleO's style: one bundle like Redis, and one exclusive like Cinder's."""

GALERA = """\
cluster: {name: demo}
resources:
  db:
    agent: ocf:heartbeat:galera
    params:
      binary: /usr/bin/mysqld_safe
      config: /srv/my.cnf
      datadir: /srv/mysql
      log: /srv/mysql/log
      pid: /run/mysqld/mysqld.pid
      socket: /run/mysqld/mysqld.sock
      wsrep_cluster_address: gcomm://n1,n2,n3
      check_user: root
    operations:
      promote: {timeout: 120s}
      monitor:
        - {interval: 3s, role: promoted}
        - {interval: 4s, role: unpromoted}
"""
PREPARE_GALERA = """\
mkdir -p /run/mysqld
chown mysql /run/mysqld
cat >/srv/my.cnf <<END
[mysqld]
binlog_format=ROW
innodb_autoinc_lock_mode=2
innodb_buffer_pool_size=16M
bind-address=0.0.0.0
wsrep_on=ON
wsrep_provider=/usr/lib/galera/libgalera_smm.so
wsrep_cluster_name=demo
wsrep_cluster_address=gcomm://n1,n2,n3
wsrep_node_name=$(hostname)
wsrep_sst_method=rsync
END
[ -d /srv/mysql ] || mariadb-install-db --defaults-file=/srv/my.cnf --user=mysql \\
    --datadir=/srv/mysql --auth-root-authentication-method=normal --wsrep-on=OFF
"""

GALERA_BUNDLE = f"""\
bundles:
  db-bundle:
    image: "/:O"
    resource: db
    promoted-max: 3
    container: {{options: "{LIMITS} --rootfs"}}
    storage:
      - {{source-dir: /srv, target-dir: /srv}}
      - {{source-dir: /srv/hosts, target-dir: /etc/hosts}}
      - {{source-dir: /run/mysqld, target-dir: /run/mysqld}}
"""
"""The image is an overlay of this machine's root, so writes do not reach it."""
PER_REPLICA_STORAGE = "      - {source-dir-root: /srv/own, target-dir: /mnt}\n"
"""Per-replica storage gives each replica a stable name."""


@pytest.fixture(scope="module")
def store(tmp_path_factory: pytest.TempPathFactory) -> str:
    """Return the script that sets up a host's container store."""
    return store_setup_script(tmp_path_factory.mktemp("image"))


@pytest.fixture
def cluster(store: str, tmp_path: Path) -> Iterator[Cluster]:
    """Run three hosts with the configuration imported from the CIB."""
    cib = tmp_path / "cib.xml"
    cib.write_text(CIB)
    command = [str(BIN / "clusterctl"), "config", "import", str(cib)]
    imported = subprocess.run(command, check=True, capture_output=True, text=True)
    with running_cluster(imported.stdout, store) as built:
        yield built


def promoted(cluster: Cluster, *, lost: Host | None = None) -> Host | None:
    """Return the promoted node, once all replicas run and `only` is colocated.

    `lost` is not queried, because its view is stale.
    """
    status = cluster.status(avoid=lost)
    if status is None:
        return None
    online = [each for each in status["nodes"] if each["state"] == "online"]
    bundle, only = status["resources"]
    running = [each for each in bundle["members"] if each["nodes"]]
    found = [each["nodes"][0] for each in running if each["role"] == "promoted"]
    is_converged = len(running) == len(online) and len(found) == 1
    return (
        cluster.lab.node(found[0]) if is_converged and found == only["nodes"] else None
    )


def service_pid(node: Host) -> str:
    """Return the service's PID inside its container, or "" if there is none."""
    command = ["podman", "exec", "db", "cat", "/run/resource-agents/db.pid"]
    return node.run(command, check=False).stdout.strip()


def container_pid(node: Host) -> str:
    """Return the container's main PID as seen by the host."""
    inspect = ["podman", "inspect", "--format", "{{.State.Pid}}", "db"]
    return node.run(inspect, check=False).stdout.strip()


def test_bundle_recovers_from_process_container_link_and_node_failure(
    cluster: Cluster, store: str
) -> None:

    def is_converged() -> bool:
        return cluster.has_all_nodes(cluster.status()) and promoted(cluster) is not None

    def is_elsewhere() -> bool:
        return promoted(cluster, lost=lost) not in (None, lost)

    def has_another() -> bool:
        return container_pid(node) not in ("", "0", old)

    def settled() -> Host:
        cluster.wait("all three", is_converged, TIMEOUT)
        found = promoted(cluster)
        assert found is not None
        return found

    for kill in ("podman exec db kill -9 {service}", "kill -9 {container}"):
        node = settled()
        old = container_pid(node)
        node.run(kill.format(service=service_pid(node), container=old).split())
        cluster.wait("another container", has_another, TIMEOUT)

    lost = settled()
    lost.cut_off()
    cluster.wait("another promoted", is_elsewhere, TIMEOUT)
    assert not lost.pids("sleep (100000|77777)")
    lost.reconnect()

    lost = settled()
    lost.power_off()
    cluster.wait("another promoted", is_elsewhere, TIMEOUT)
    lost.power_on()
    start_node(cluster, lost, store)
    settled()


@pytest.mark.long
@pytest.mark.skipif(not AGENTS.exists(), reason="no resource-agents installed")
@pytest.mark.parametrize("own", ["", PER_REPLICA_STORAGE], ids=["anonymous", "named"])
def test_clusterlabs_galera_agent_bootstraps_and_rejoins_in_a_bundle(
    store: str, own: str
) -> None:
    requires("mariadbd", "mysqld_safe", "rsync")
    configuration = GALERA + GALERA_BUNDLE + own
    prepare = store + PREPARE_GALERA

    with running_cluster(configuration, prepare) as cluster:
        first = cluster.lab.nodes[0]
        cluster.wait("a cluster of three", lambda: is_serving(cluster), 200.0)
        first.power_off()
        cluster.wait("a cluster of two", lambda: is_serving(cluster), 200.0)
        first.power_on()
        start_node(cluster, first, prepare)
        cluster.wait("a cluster of three again", lambda: is_serving(cluster), 200.0)
