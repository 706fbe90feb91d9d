"""Galera and Redis, with the setup and the configuration of their how-tos."""

import re
from dataclasses import replace

import yaml

from scripts.lab.topology import VIP
from tests.lab.databases.kinds import ALL, KINDS, Kind
from tests.lab.howto.page import scripts, section

GALERA_PAGE, REDIS_PAGE = "run-galera.md", "run-redis.md"
SMALL_MARIADB = """
printf '%s\\n' [mariadbd] innodb_buffer_pool_size=16M innodb_log_file_size=8M \\
    >/etc/mysql/mariadb.conf.d/80-small.cnf
"""
_HEARTBEAT_REDIS_SETUP = """
apt-get install -y resource-agents
printf '%s CHANGE-ME\\n' requirepass masterauth >>/etc/redis/redis.conf
"""
_REDIS_CLI = "REDISCLI_AUTH=CHANGE-ME redis-cli"


def _configuration(page):
    return yaml.safe_load(re.search(r"```file \S+\n([^`]*)```", section(page))[1])


GALERA = replace(
    KINDS["heartbeat-galera"],
    configuration=_configuration(GALERA_PAGE),
    setup=[(ALL, SMALL_MARIADB), *scripts(section(GALERA_PAGE))],
    packages=("mariadb-server", "galera-4", "rsync", "haproxy"),
    create="mariadb -e 'CREATE DATABASE shop; CREATE TABLE shop.t (n INT PRIMARY KEY);"
    " CREATE USER shop; GRANT SELECT, INSERT ON shop.* TO shop'",
    moves="sql",
    serving_host=f"mariadb -h {VIP} -ushop --connect-timeout=2 -Ne 'SELECT @@hostname'",
)


def _redis_configuration(resource, **clone):
    found = _configuration(REDIS_PAGE)
    found["resources"]["redis"] = resource
    found["clones"]["db"] |= clone
    return found


REDIS = Kind(
    configuration=_redis_configuration(
        {
            "agent": "clusterd:Redis",
            "params": {"members": "n1 n2 n3", "password": "CHANGE-ME"},
        }
    ),
    setup=scripts(section(REDIS_PAGE))[:1],
    packages=("redis-server",),
    protocol="redis",
    create="",
    read=f"{_REDIS_CLI} -h {VIP} smembers t",
    followers=f"{_REDIS_CLI} info replication | grep -c state=online",
    is_follower=f"{_REDIS_CLI} info replication | grep -q master_link_status:up",
    process="redis-server",
    rebuild="",
)
HEARTBEAT_REDIS = replace(
    REDIS,
    configuration=_redis_configuration(
        {"agent": "ocf:heartbeat:redis", "params": {"wait_last_known_master": True}},
        notify=True,
    ),
    setup=[*REDIS.setup, (ALL, _HEARTBEAT_REDIS_SETUP)],
    packages=("redis-server", "resource-agents"),
)
