"""Under stress, a managed database serves no less than one that nothing manages.

Each fault runs twice on the package, on the server with the clients or on all servers.
"""

import contextlib
import shlex
import time
from dataclasses import replace

import pytest

from scripts.lab.waiting import wait_until
from tests.lab.databases.kinds import ALL
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.shipped import DATABASES
from tests.lab.databases.site import running_site
from tests.lab.debian import clusterd_package
from tests.lab.howto.page import shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,
    pytest.mark.usefixtures("systemd"),
]

SECONDS = 60
"""Longer than any monitor needs to end a server, and the cluster to stop it."""
STATEMENT_SECONDS = 120
SWITCHOVER_SECONDS = 15
_DISK = "/lab/pg/$(hostname)"
_ON_OWN_DISK = f"""
mkdir -p {{0}}; cp -a {{0}} {_DISK}/data; mount --bind {_DISK}/data {{0}}
"""
_FILL = f"""
free=$(df -B1 --output=avail {_DISK} | tail -n 1)
fallocate -l $((free - (12 << 20))) {_DISK}/ballast
"""
_FILL_THE_REST = f"""
while :; do
    for size in 1M 64K 4K; do
        while fallocate -o $(stat -c %s {_DISK}/ballast) -l $size {_DISK}/ballast
        do :; done
    done 2>/dev/null
    sleep 0.5
done
"""
"""A write would leave the blocks free that ext4 has only reserved for it."""
_END = f"fsfreeze --unfreeze {_DISK} || true; rm -f {_DISK}/ballast"
_PSQL = "runuser -u postgres -- psql shop -c"
_REDIS = "REDISCLI_AUTH=CHANGE-ME redis-cli"
_HOLD = "for _ in $(seq {}); do {} & done; wait"
_IDLE_PIKA = (
    "import pika, time; held = pika.BlockingConnection(pika.ConnectionParameters("
    f"heartbeat=0)); time.sleep({SECONDS})"
)
FEW_CONNECTIONS = {
    "redis": "echo 'maxclients 50' >>/etc/redis/redis.conf",
    "rabbitmq": "echo 'connection_max = 5' >>/etc/rabbitmq/rabbitmq.conf",
}

DISK_FAULTS = {
    "nearly-full-disk": _FILL,
    "full-disk": _FILL + _FILL_THE_REST,
    "slow-syncs": f"while :; do fsfreeze --freeze {_DISK}; sleep 6;"
    f" fsfreeze --unfreeze {_DISK}; sleep 0.5; done",
}
SERVER_FAULTS = {
    "postgresql": {
        "long-statement": f"{_PSQL} 'LOCK t IN ACCESS SHARE MODE;"
        f" SELECT pg_sleep({STATEMENT_SECONDS})'",
        "backup-lock": f"{_PSQL} \"SELECT pg_backup_start('backup', true);"
        f' LOCK t IN ACCESS SHARE MODE; SELECT pg_sleep({SECONDS})"',
        "connections": _HOLD.format(100, f"sleep {SECONDS} | {_PSQL} '' -f -"),
    },
    "galera": {
        "long-statement": "mariadb shop -e 'CREATE TABLE IF NOT EXISTS slow"  # noqa: S608
        " (n INT PRIMARY KEY AUTO_INCREMENT, v INT);"
        f" INSERT INTO slow (v) VALUES (SLEEP({STATEMENT_SECONDS}))'",
        "backup-lock": f"mariadb -e 'FLUSH TABLES WITH READ LOCK; DO SLEEP({SECONDS})'",
        "connections": _HOLD.format(155, f"mariadb -e 'DO SLEEP({SECONDS})'"),
    },
    "redis": {
        "long-statement": f"{_REDIS} eval_ro \"local t = redis.call('time')[1]; while"
        f" redis.call('time')[1] - t < {STATEMENT_SECONDS} do end\" 0",
        "backup-lock": f"{_REDIS} client pause {SECONDS}000 write",
        "connections": _HOLD.format(50, f"{_REDIS} subscribe idle"),
    },
    "rabbitmq": {
        "long-statement": "rabbitmqctl eval 'Until = erlang:monotonic_time(second) +"
        f" {STATEMENT_SECONDS}, (fun Work() -> erlang:monotonic_time(second) > Until"
        " orelse Work() end)().'",
        "backup-lock": f"fsfreeze --freeze {_DISK}",
        "connections": _HOLD.format(5, f"/usr/bin/python3 -c '{_IDLE_PIKA}'"),
    },
}
FAULTS = [*DISK_FAULTS, *SERVER_FAULTS["redis"]]


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


@pytest.fixture(scope="module", params=DATABASES)
def site(request, tmp_path_factory, package):
    name, database = request.param, DATABASES[request.param]
    setup = [*database.kind.setup, (ALL, FEW_CONNECTIONS.get(name, ""))]
    if name != "postgresql":  # Its data is there already.
        setup.append((ALL, _ON_OWN_DISK.format(database.data)))
    kind, directory = replace(database.kind, setup=setup), tmp_path_factory.mktemp(name)
    with running_site(directory, kind, Clusterd(), package, can_hang=True) as site:
        site.faults = DISK_FAULTS | SERVER_FAULTS[name]
        yield site


def servers_down(site):
    script = f"pgrep -x '{site.kind.process}' || true"
    return site.hosts.on_all(script).count("")


def await_recovery(site):
    """After a cleanup, `status` lacks a server's fault until the next monitor."""
    site.await_service()
    site.await_whole()
    site.await_service()


def run_fault(site, fault, *, is_on_all, is_managed):
    """Return the seconds in which the client was served, and the servers left down."""
    await_recovery(site)
    primary = site.primary()
    names = ALL if is_on_all else [primary.name]
    if not is_managed:
        shell(primary, "clusterctl resource unmanage db --yes --wait")
    script, began = shlex.quote(site.faults[fault]), time.monotonic()
    try:
        start = f"printf %s {script} >fault; systemd-run -Gu fault sh /srv/fault"
        site.hosts.on_all(start, names)
        time.sleep(STATEMENT_SECONDS if fault == "long-statement" else SECONDS)
        served = site.seconds_served(began)
    finally:
        # A process that waits for a frozen file system ends only after the thaw.
        site.hosts.on_all(f"systemctl stop --no-block fault || true; {_END}", names)
        site.hosts.on_all(f"systemctl stop fault || true; {_END}", names)
    with contextlib.suppress(AssertionError):
        wait_until(
            "all servers", lambda: not servers_down(site), timeout=SECONDS, interval=2.0
        )
    down = servers_down(site)
    if not is_managed:
        shell(primary, "clusterctl resource manage db --yes; clusterctl cleanup db")
    return served, down


@pytest.mark.parametrize("is_on_all", [False, True], ids=["one", "all"])
@pytest.mark.parametrize("fault", FAULTS)
def test_management_does_not_make_a_fault_worse(site, fault, is_on_all):
    served, down = run_fault(site, fault, is_on_all=is_on_all, is_managed=True)
    alone = run_fault(site, fault, is_on_all=is_on_all, is_managed=False)
    print(f"MEASURED managed {served} s, {down} down; unmanaged {alone}")  # noqa: T201

    assert served >= alone[0] - SWITCHOVER_SECONDS
    assert down <= alone[1]
    await_recovery(site)
    with site.paused_writer() as acknowledged:
        assert acknowledged <= site.stored() or site.kind.protocol == "redis"
