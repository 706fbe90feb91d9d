"""Third-party agents for PostgreSQL and MySQL primary/replica setups."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from tests.lab.galera import sql
from tests.lab.test_third_party_clustering import (
    AGENTS,
    requires,
    running_cluster,
    start_node,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.getuid() != 0, reason="services need their own users"),
    pytest.mark.skipif(not AGENTS.exists(), reason="no resource-agents installed"),
]
TIMEOUT = 120.0
SCORES = ["1000", "1001", "990"]
"""The promotion scores that PAF gives to the primary and two replicas."""
ADDRESS = "203.0.113.20"
INSTALLED = sorted(Path("/usr/lib/postgresql").glob("*/bin"))

POSTGRES = """\
cluster: {name: demo}
resources:
  db:
    agent: ocf:heartbeat:pgsql
    params:
      pgctl: BIN/pg_ctl
      psql: BIN/psql
      pgdata: /srv/pg/data
      config: /srv/pg/data/postgresql.conf
      tmpdir: /srv/pg/run
      socketdir: /srv/pg/run
      rep_mode: async
      node_list: n1 n2 n3
      master_ip: ADDRESS
    operations:
      monitor:
        - {interval: 2s, role: promoted}
        - {interval: 3s, role: unpromoted}
  address:
    agent: clusterd:VIP
    params: {ip: ADDRESS, prefix: 24, nic: eth0}
    meta: {release: kernel}
clones:
  dbs: {resource: db, promotable: true, notify: true}
constraints:
  colocation:
    - {resource: address, with: dbs, with-role: promoted, score: mandatory}
  order:
    - {first: dbs, first-action: promote, then: address, then-action: start}
"""
INITIALIZE = """\
BIN/initdb --no-sync --auth=trust -D data >/dev/null
echo "host all,replication all 203.0.113.0/24 trust" >>data/pg_hba.conf
echo "
listen_addresses = '*'
unix_socket_directories = '/srv/pg/run'
fsync = off
hot_standby = on
wal_keep_size = 64MB
" >>data/postgresql.conf
"""
PAF = """\
cluster: {name: demo}
resources:
  db:
    agent: ocf:heartbeat:pgsqlms
    params: {bindir: BIN, pgdata: /srv/pg/data, pghost: /srv/pg/run}
    operations:
      start: {timeout: 60s}
      monitor:
        - {interval: 2s, role: promoted}
        - {interval: 3s, role: unpromoted}
  address:
    agent: clusterd:VIP
    params: {ip: ADDRESS, prefix: 24, nic: eth0}
    meta: {release: kernel}
clones:
  dbs: {resource: db, promotable: true, notify: true}
constraints:
  colocation:
    - {resource: address, with: dbs, with-role: promoted, score: mandatory}
  order:  # Replicas follow the address: it stays until they have caught up.
    - first: dbs
      first-action: promote
      then: address
      then-action: start
      symmetrical: false
    - first: dbs
      first-action: demote
      then: address
      then-action: stop
      symmetrical: false
"""
FOLLOW = """\
cp -a ORIGINAL /srv
echo "primary_conninfo = 'host=ADDRESS user=postgres application_name=$(hostname)'
recovery_target_timeline = 'latest'" >>/srv/pg/data/postgresql.conf
[ $(hostname) = n1 ] || install -o postgres /dev/null /srv/pg/data/standby.signal
"""
RESYNC = """\
rm -rf /srv/pg/data /srv/pg/run/PGSQL.lock
su postgres -s /bin/sh -c 'BIN/pg_basebackup -h ADDRESS -U postgres -D /srv/pg/data'
"""

MYSQL = """\
cluster: {name: demo}
resources:
  db:
    agent: ocf:heartbeat:mysql
    params:
      binary: /usr/bin/mysqld_safe
      config: /srv/my.cnf
      datadir: /srv/mysql
      log: /srv/mysql/log
      pid: /run/mysqld/mysqld.pid
      socket: /run/mysqld/mysqld.sock
      replication_user: follower
      replication_passwd: secret
      test_user: follower
      test_passwd: secret
    operations:
      monitor:
        - {interval: 2s, role: promoted}
        - {interval: 3s, role: unpromoted}
clones:
  dbs: {resource: db, promotable: true, notify: true}
"""
PREPARE_MYSQL = """\
mkdir -p /run/mysqld
chown mysql /run/mysqld
[ ! -d /srv/mysql ] || exit 0
cat >/srv/my.cnf <<END
[mysqld]
server_id=$(hostname | tr -d a-z)
log_bin=changes
innodb_buffer_pool_size=16M
bind-address=0.0.0.0
END
mariadb-install-db --defaults-file=/srv/my.cnf --user=mysql --datadir=/srv/mysql \\
    --auth-root-authentication-method=normal --skip-test-db
mariadbd --defaults-file=/srv/my.cnf --user=mysql --datadir=/srv/mysql \\
    --skip-log-bin --bootstrap <<END
FLUSH PRIVILEGES;
CREATE USER follower IDENTIFIED BY 'secret', follower@localhost IDENTIFIED BY 'secret';
GRANT ALL ON *.* TO follower, follower@localhost;
END
"""


def substitute(text: str) -> str:
    """Fill in PostgreSQL's program directory and service address."""
    return text.replace("BIN", str(INSTALLED[-1])).replace("ADDRESS", ADDRESS)


@pytest.fixture
def original() -> Iterator[Path]:
    """Provide the initial data directory; replicas must start from the same one."""
    if not INSTALLED:
        pytest.skip("postgresql is not installed")
    # Not tmp_path: the postgres user may be unable to enter its parents.
    with tempfile.TemporaryDirectory(prefix="clusterd-pg-", dir="/var/tmp") as name:
        original = Path(name, "pg")
        (original / "run").mkdir(parents=True)
        for each in (name, original, original / "run"):
            shutil.chown(each, "postgres")
        command = ["sh", "-ec", substitute(INITIALIZE)]
        subprocess.run(command, cwd=original, user="postgres", check=True)
        yield original


@pytest.fixture
def cluster(original: Path) -> Iterator[Cluster]:
    """Run PostgreSQL on three hosts."""
    with running_cluster(substitute(POSTGRES), f"cp -a {original} /srv") as cluster:
        yield cluster


def psql(node: Host, query: str) -> str:
    """Run a query on a node's own server; return the output, or "" on error."""
    command = [f"{INSTALLED[-1]}/psql", "-h", "/srv/pg/run", "-U", "postgres", "-Atc"]
    return node.run([*command, query], check=False).stdout.strip()


def writer(cluster: Cluster) -> Host | None:
    """Return the primary, provided that all other live nodes replicate from it."""
    alive = cluster.lab.alive()
    query = "SELECT count(*) FROM pg_stat_replication WHERE NOT pg_is_in_recovery()"
    followed = [each for each in alive if psql(each, query) == str(len(alive) - 1)]
    return followed[0] if len(followed) == 1 else None


def are_replicas_streaming(cluster: Cluster) -> bool:
    """Return whether the agent has marked both replicas as up to date.

    Until then, the agent refuses to promote them.
    """
    attributes = cluster.request("attributes", {"name": "db-data-status"})
    found = re.findall(r"LATEST|STREAMING", json.dumps(attributes))
    return sorted(found) == ["LATEST", "STREAMING", "STREAMING"]


def test_postgresql_fails_over_and_the_old_primary_rejoins_as_a_replica(
    cluster: Cluster,
) -> None:
    cluster.wait("two replicas", lambda: writer(cluster) is not None, TIMEOUT)
    first = writer(cluster)
    assert first is not None
    psql(first, "CREATE TABLE t AS SELECT 7 AS i")
    others = [each for each in cluster.lab.nodes if each is not first]
    cluster.wait(
        "replication", lambda: all(psql(e, "TABLE t") == "7" for e in others), TIMEOUT
    )
    cluster.wait(
        "promotable replicas", lambda: are_replicas_streaming(cluster), TIMEOUT
    )

    first.power_cut()
    cluster.wait("another writer", lambda: writer(cluster) in others, TIMEOUT)
    second = writer(cluster)
    assert second is not None
    psql(second, "INSERT INTO t VALUES (8)")
    first.boot()
    start_node(cluster, first, substitute(RESYNC))

    cluster.wait("two replicas again", lambda: writer(cluster) is second, TIMEOUT)
    assert psql(first, "TABLE t") == "7\n8"


@pytest.mark.long
def test_paf_keeps_its_first_primary_and_fails_over(original: Path) -> None:
    if not (AGENTS / "pgsqlms").exists():
        pytest.skip("resource-agents-paf is not installed")
    follow = substitute(FOLLOW).replace("ORIGINAL", str(original))
    with running_cluster(substitute(PAF), follow) as cluster:
        cluster.wait("two replicas", lambda: writer(cluster) is not None, TIMEOUT)
        first = writer(cluster)
        assert first is not None
        psql(first, "CREATE TABLE t AS SELECT 7 AS i")
        others = [each for each in cluster.lab.nodes if each is not first]
        cluster.wait(
            "replication",
            lambda: all(psql(e, "TABLE t") == "7" for e in others),
            TIMEOUT,
        )

        cluster.wait(
            "promotable replicas", lambda: have_promotion_scores(cluster), TIMEOUT
        )
        assert writer(cluster) is first

        first.power_cut()

        cluster.wait("another writer", lambda: writer(cluster) in others, TIMEOUT)


def have_promotion_scores(cluster: Cluster) -> bool:
    """Return whether all instances have a score, without which failover fails."""
    attributes = cluster.request("attributes", {"name": "master-db"})
    return sorted(re.findall(r"1001|1000|990", json.dumps(attributes))) == SCORES


def promoted(cluster: Cluster) -> Host | None:
    """Return the live node with the promoted instance."""
    status = cluster.status()
    instances = status["resources"][0]["members"] if status else []
    names = [name for e in instances if e["role"] == "promoted" for name in e["nodes"]]
    return next((e for e in cluster.lab.alive() if e.name in names), None)


@pytest.mark.long
def test_mysql_fails_over_and_the_old_primary_catches_up() -> None:
    requires("mariadbd", "mysqld_safe")

    def have(rows: str) -> bool:
        return all(sql(e, "SELECT i FROM shop.t") == rows for e in cluster.lab.nodes)

    with running_cluster(MYSQL, PREPARE_MYSQL) as cluster:
        cluster.wait(
            "a promoted instance", lambda: promoted(cluster) is not None, TIMEOUT
        )
        first = promoted(cluster)
        assert first is not None
        sql(first, "CREATE DATABASE shop; CREATE TABLE shop.t (i INT)")
        sql(first, "INSERT INTO shop.t VALUES (7)")
        cluster.wait("replication", lambda: have("7"), TIMEOUT)

        first.power_cut()
        cluster.wait("another promoted", lambda: promoted(cluster) is not None, TIMEOUT)
        second = promoted(cluster)
        assert second is not None
        sql(second, "INSERT INTO shop.t VALUES (8)")
        first.boot()
        start_node(cluster, first, PREPARE_MYSQL)

        cluster.wait("replication after the rejoin", lambda: have("7\n8"), TIMEOUT)
