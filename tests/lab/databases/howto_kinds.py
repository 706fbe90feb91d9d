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
REDIS = Kind(
    configuration=_configuration(REDIS_PAGE),
    setup=scripts(section(REDIS_PAGE)),
    packages=("redis-server", "resource-agents"),
    protocol="redis",
    create="",
    read=f"{_REDIS_CLI} -h {VIP} smembers t",
    followers=f"{_REDIS_CLI} info replication | grep -c state=online",
    is_follower=f"{_REDIS_CLI} info replication | grep -q master_link_status:up",
    process="redis-server",
    rebuild="",
)
