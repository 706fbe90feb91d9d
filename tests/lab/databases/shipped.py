"""The four shipped database agents, as the tests that cover all of them need them."""

import copy
import re
from dataclasses import dataclass, replace

import yaml

from scripts.lab.topology import VIP
from tests.agents.programs import CLIENT
from tests.lab.databases.howto_kinds import GALERA, REDIS
from tests.lab.databases.kinds import ALL, KINDS, Kind
from tests.lab.howto.page import scripts, section

_RABBITMQ_PAGE = section("run-rabbitmq.md")
_AMQP = f"ip link set lo up; {' '.join(CLIENT)}"  # pika needs the loopback address.
_EMPTY_MNESIA = """
rm -rf /var/lib/rabbitmq/mnesia  # This machine may have some data.
install -d -o rabbitmq -g rabbitmq /var/lib/rabbitmq/mnesia
"""


def _rabbitmq_configuration():
    """Return the how-to's brokers as the clone `db`, with an address beside one."""
    found = yaml.safe_load(re.search(r"```file \S+\n([^`]*)```", _RABBITMQ_PAGE)[1])
    found["resources"]["db-ip"] = {"agent": "clusterd:VIP", "params": {"ip": VIP}}
    found["clones"] = {"db": found["clones"]["mq"]}
    return found | {
        "constraints": {"colocation": [{"resource": "db-ip", "with": "db"}]}
    }


RABBITMQ = Kind(
    configuration=_rabbitmq_configuration(),
    setup=[scripts(_RABBITMQ_PAGE)[0], (ALL, _EMPTY_MNESIA)],
    packages=("rabbitmq-server",),
    protocol="amqp",
    create="rabbitmqctl add_user app CHANGE-ME\n"
    "rabbitmqctl set_permissions app '.*' '.*' '.*'\n"
    f"{_AMQP} publish {VIP} t quorum 0",
    read=f"{_AMQP} read {VIP} t",
    followers="ss -Htn state established '( sport = 25672 or dport = 25672 )'"
    " | awk -F '[ :]+' '$3 != $5 {print $5}' | sort -u | wc -l",
    is_follower="ss -Hltn 'sport = 5672' | grep -q .",
    process="beam.smp",
    rebuild="",
    moves="db-ip",
)


@dataclass(frozen=True, kw_only=True)
class Database:
    kind: Kind
    data: str
    """The data directory."""
    replication_port: int
    untuned: str = ""
    """Takes back whatever the how-to sets, except what the service needs to run."""

    def with_default_file(self):
        return replace(self.kind, setup=[*self.kind.setup, (ALL, self.untuned)])

    def with_scripts(self):
        """Return the configuration with resources that keep each node from freezing."""
        found = copy.deepcopy(self.kind.configuration)
        params = {"start_command": "true", "stop_command": "true"}
        places = found.setdefault("constraints", {}).setdefault("location", [])
        for node in ALL:
            name = f"hook-{node}"
            found["resources"][name] = {"agent": "clusterd:Script", "params": params}
            places.append({"resource": name, "node": node, "score": "mandatory"})
        return found


DATABASES = {
    "redis": Database(
        kind=REDIS,
        data="/var/lib/redis",
        replication_port=6379,
        untuned="sed -i '/^appendonly yes/d; /^repl-diskless-sync-delay 0/d'"
        " /etc/redis/redis.conf",
    ),
    "postgresql": Database(
        kind=KINDS["postgresql"],
        data="/var/lib/postgresql/15/main",
        replication_port=5432,
    ),
    "galera": Database(
        kind=GALERA,
        data="/var/lib/mysql",
        replication_port=4567,
        untuned="sed -i /^wsrep_provider_options/d"
        " /etc/mysql/mariadb.conf.d/90-galera.cnf",
    ),
    "rabbitmq": Database(
        kind=RABBITMQ,
        data="/var/lib/rabbitmq/mnesia",
        replication_port=25672,
        untuned="rm /etc/rabbitmq/rabbitmq.conf",
    ),
}
