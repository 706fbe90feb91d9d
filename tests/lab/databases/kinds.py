"""How each database is set up, configured, queried and rebuilt."""

from dataclasses import dataclass

import yaml

from scripts.lab.cluster import ROOT
from scripts.lab.topology import VIP
from tests.lab.howto.page import scripts, section

ALL = ("n1", "n2", "n3")
PAGE, PGSQLMS_PAGE = "run-postgresql.md", "run-pgsqlms.md"
EXAMPLE = ROOT / "examples/postgresql/cluster.yaml"


@dataclass(frozen=True, kw_only=True)
class Kind:
    """A database with its agent. The clone is `db`, and its address `db-ip`."""

    configuration: dict
    setup: list
    """The hosts and the script of each step before the configuration is applied."""
    protocol: str
    create: str
    """Run on the first primary: creates the table, and a user for the writer."""
    read: str
    """Prints the numbers that the server at the address has."""
    followers: str
    """Run on the primary: prints the number of other servers that follow it."""
    is_follower: str
    """Succeeds on a server that follows a primary."""
    process: str
    """A pattern for the names of the server's processes."""
    rebuild: str
    """Makes a stopped server a replica again."""
    lock: str = ""
    """A primary's file that keeps the agent from starting it again, until removed."""
    packages: tuple = ()
    servers: int = 3
    moves: str = "db"
    """The resource whose move changes the server at the address."""
    serving_host: str = ""
    """Behind a load balancer: prints the name of the host that answers."""


def _asynchronous_example():
    found = yaml.safe_load(EXAMPLE.read_text())
    del found["clones"]["db"]["synchronous-replicas"]
    return found


def _configuration(agent, params, monitors=(), **clone):
    """Return the example's configuration with another agent."""
    found = _asynchronous_example()
    found["resources"]["server"] = {"agent": f"ocf:heartbeat:{agent}", "params": params}
    if monitors:
        found["resources"]["server"]["operations"] = {"monitor": monitors}
    del found["resources"]["postgres"], found["resources"]["replication"]
    del found["clones"]["replication-checks"]
    kept = {k: v for k, v in found["clones"]["db"].items() if "rejoin" not in k}
    found["clones"]["db"] = kept | {"resource": "server", **clone}
    return found


_PG_DATA = "/var/lib/postgresql/15/main"
_PG_CONFIG = "/etc/postgresql/15/main"
_PGSQL_LOCK = "/var/lib/pgsql/tmp/PGSQL.lock"
_PG_COPY = f"""
rm -rf {_PG_DATA} {_PGSQL_LOCK}
su - postgres -c 'pg_basebackup -c fast -h {VIP} -U replicator -D 15/main'
su - postgres -c 'touch 15/main/standby.signal'
"""
ALLOW_WRITER = f"""
echo 'host shop shop 203.0.113.200/32 trust' >>{_PG_CONFIG}/pg_hba.conf
echo 'shared_buffers = 16MB' >{_PG_CONFIG}/conf.d/small.conf
"""
_PG_SETUP = [(ALL, ALLOW_WRITER), *scripts(section(PGSQLMS_PAGE, "Set up replication"))]
_PG = {
    "protocol": "postgresql",
    "create": "su - postgres -c 'createuser shop; createdb -O shop shop;"
    ' psql shop -c "CREATE TABLE t (n int); ALTER TABLE t OWNER TO shop"\'',
    "read": f"psql -h {VIP} -U shop -Atc 'TABLE t'",
    "followers": "su - postgres -c 'psql -Atc \"SELECT count(*) FROM"
    " pg_stat_replication WHERE flush_lsn IS NOT NULL\"'",
    "is_follower": "su - postgres -c \"psql -Atc 'TABLE pg_stat_wal_receiver'\""
    " | grep -q streaming",
    "process": "postgres",
    "rebuild": _PG_COPY,
}
_ASYNCHRONOUS = f"sed -i /synchronous_standby/d {_PG_CONFIG}/conf.d/cluster.conf"
_PAF = {"packages": ("postgresql", "resource-agents-paf"), **_PG}
COPY_EXAMPLE = f"cp {EXAMPLE.parent}/*.* ."
_INSTALL_PAF = [(ALL, COPY_EXAMPLE), *scripts(section(PGSQLMS_PAGE, "Install it"))]
_PGSQL = {
    "pgctl": "/usr/lib/postgresql/15/bin/pg_ctl",
    "pgdata": _PG_DATA,
    "config": f"{_PG_CONFIG}/postgresql.conf",
    "socketdir": "/var/run/postgresql",
    "rep_mode": "sync",
    "node_list": " ".join(ALL),
    "master_ip": VIP,
    "repuser": "replicator",
    "primary_conninfo_opt": "connect_timeout=2 tcp_user_timeout=3000"
    " keepalives_idle=2 keepalives_interval=1",
    "restart_on_promote": False,
}
_PGSQL_MONITORS = [{"interval": "4s"}, {"interval": "3s", "role": "promoted"}]
"""Its monitors elect the primary and choose the synchronous replica."""
_PREPARE_PGSQL = f"""
{_ASYNCHRONOUS}  # This agent manages both settings.
sed -i /primary_conninfo/d {_PG_CONFIG}/conf.d/cluster.conf
install -d -o postgres -m 700 /var/lib/pgsql /var/lib/pgsql/tmp
"""

_MYSQL = {
    "binary": "/usr/bin/mysqld_safe",
    "config": "/srv/my.cnf",
    "datadir": "/srv/mysql",
    "log": "/srv/mysql/log",
    "pid": "/run/mysqld/mysqld.pid",
    "socket": "/run/mysqld/mysqld.sock",
}
_PREPARE_MYSQL = """
echo 'd /run/mysqld 755 mysql' >/etc/tmpfiles.d/mysqld.conf
systemd-tmpfiles --create mysqld.conf
cat >/srv/my.cnf <<END
[mysqld]
innodb_buffer_pool_size=16M
innodb_log_file_size=8M
bind-address=0.0.0.0
skip-name-resolve
SETTINGS
END
mariadb-install-db --defaults-file=/srv/my.cnf --user=mysql --datadir=/srv/mysql \\
    --auth-root-authentication-method=normal --skip-test-db --wsrep-on=OFF
mariadbd --defaults-file=/srv/my.cnf --user=mysql --datadir=/srv/mysql \\
    --skip-log-bin --wsrep-on=OFF --bootstrap <<END
FLUSH PRIVILEGES;
CREATE USER follower IDENTIFIED BY 'secret', follower@localhost IDENTIFIED BY 'secret';
GRANT ALL ON *.* TO follower, follower@localhost;
CREATE USER shop;
GRANT SELECT, INSERT ON shop.* TO shop;
END
"""
_REPLICATION = "server_id=$(hostname | tr -d a-z)\nlog_bin=changes"
_GALERA = """\
binlog_format=ROW
innodb_autoinc_lock_mode=2
wsrep_on=ON
wsrep_provider=/usr/lib/galera/libgalera_smm.so
wsrep_cluster_name=demo
wsrep_cluster_address=gcomm://n1,n2,n3
wsrep_node_name=$(hostname)
wsrep_node_address=$(hostname)
wsrep_sst_method=rsync"""
_MARIADB = {
    "protocol": "mysql",
    "create": "mariadb -e 'CREATE DATABASE shop;"
    " CREATE TABLE shop.t (n INT PRIMARY KEY)'",
    "read": f"mariadb -h {VIP} -u shop -Ne 'SELECT n FROM shop.t'",  # noqa: S608
    "process": "mysqld_safe|mariadbd",
    "rebuild": "",
}
_ACCOUNTS = {
    f"{use}_{key}": value
    for use in ("replication", "test")
    for key, value in (("user", "follower"), ("passwd", "secret"))
}

KINDS = {
    "postgresql": Kind(
        configuration=yaml.safe_load(
            section(PAGE).split("file db.yaml")[1].split("`")[0]
        ),
        setup=[(ALL, ALLOW_WRITER)],
        packages=("postgresql",),
        **_PG | {"rebuild": f"rm -r {_PG_DATA}"},
    ),
    "pgsqlms": Kind(
        configuration=yaml.safe_load(EXAMPLE.read_text()),
        setup=[*_INSTALL_PAF, *_PG_SETUP],
        **_PAF,
    ),
    "pgsqlms-async": Kind(
        configuration=_asynchronous_example(),
        setup=[*_INSTALL_PAF, *_PG_SETUP, (ALL, _ASYNCHRONOUS)],
        **_PAF,
    ),
    "pgsql": Kind(
        configuration=_configuration("pgsql", _PGSQL, _PGSQL_MONITORS),
        setup=[*_PG_SETUP, (ALL, _PREPARE_PGSQL)],
        lock=_PGSQL_LOCK,
        **_PG,
    ),
    "mysql": Kind(
        configuration=_configuration("mysql", _MYSQL | _ACCOUNTS),
        setup=[(ALL, _PREPARE_MYSQL.replace("SETTINGS", _REPLICATION))],
        followers="mariadb -Ne 'SHOW SLAVE HOSTS' | wc -l",
        is_follower="mariadb -e 'SHOW SLAVE STATUS\\G' | grep -c '_Running: Yes'"
        " | grep -qx 2",
        **_MARIADB,
    ),
    "heartbeat-galera": Kind(
        configuration=_configuration(
            "galera",
            _MYSQL
            | {"wsrep_cluster_address": "gcomm://n1,n2,n3", "check_user": "root"},
            **{"promoted-max": 3, "notify": False, "meta": {"release": "process"}},
        ),
        setup=[(ALL, _PREPARE_MYSQL.replace("SETTINGS", _GALERA))],
        followers="mariadb -Ne \"SHOW STATUS LIKE 'wsrep_cluster_size'\""
        " | awk '{print $2 - 1}'",
        is_follower="mariadb -e \"SHOW STATUS LIKE 'wsrep_local_state_comment'\""
        " | grep -q Synced",
        moves="db-ip",
        **_MARIADB,
    ),
}
