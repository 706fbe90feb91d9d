"""Run a Galera cluster on lab hosts with the shipped agent, and query it."""

import os
import shutil
from pathlib import Path

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host

TIMEOUT = 150.0
"""Seconds for three servers to form a cluster."""

_PROVIDER = Path("/usr/lib/galera/libgalera_smm.so")
_STATE = "SHOW STATUS WHERE Variable_name IN ('wsrep_cluster_size', 'wsrep_ready')"
_SERVER = """\
[mariadbd]
binlog_format=ROW
innodb_autoinc_lock_mode=2
innodb_buffer_pool_size=16M
innodb_log_file_size=8M
innodb_flush_log_at_trx_commit=1
wsrep_provider_options="gcache.size=8M"
"""
_CONFIGURATION = """\
cluster: {name: demo}
defaults: {migration-threshold: 0}
resources:
  db:
    agent: clusterd:Galera
    params: {config: /srv/my.cnf, datadir: /srv/mysql, members: "%s"}
    operations:
      monitor:
        - {interval: 2s, role: promoted}
        - {interval: 3s, role: unpromoted}
clones:
  dbs: {resource: db, promotable: true, promoted-max: 3}
"""


def skip_reason() -> str:
    """Return why Galera cannot run here, or "" if it can."""
    if os.getuid() != 0:
        return "mariadbd needs its own user"
    programs = ("mariadbd", "rsync")
    found = [shutil.which(each, path="/usr/sbin:/usr/bin") for each in programs]
    if not all(found) or not _PROVIDER.exists():
        return "mariadb-server, galera-4 or rsync is not installed"
    return ""


def run_galera(cluster: Cluster, *, standby: Host | None = None) -> None:
    """Form a cluster of fresh hosts and configure an empty Galera database."""
    nodes = cluster.lab.nodes
    for node in nodes:
        (node.disk / "srv/my.cnf").write_text(_SERVER)
        cluster.start(node)
    cluster.form()
    if standby:
        cluster.ctl(standby, "standby", standby.name, "--yes", "--no-wait")
    expected = cluster.lab.directory / "galera.yaml"
    members = " ".join(f"{each.name}={each.address}" for each in nodes)
    expected.write_text(_CONFIGURATION % members)
    cluster.ctl(nodes[0], "config", "apply", str(expected), "--yes", "--no-wait")


def sql(node: Host, text: str) -> str:
    """Run a statement on a node's server; return the output, or "" on error."""
    command = ["mariadb", "--connect-timeout=2", "--skip-column-names", "-e", text]
    return node.run(command, check=False).stdout.strip()


def is_serving(cluster: Cluster) -> bool:
    """Return whether all live nodes form one writable Galera cluster."""
    alive = cluster.lab.alive()
    expected = [f"wsrep_cluster_size\t{len(alive)}", "wsrep_ready\tON"]
    return all(sql(each, _STATE).splitlines() == expected for each in alive)
