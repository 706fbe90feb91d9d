"""The faults that a database site is measured under; each hits the primary."""

import contextlib
import time

from scripts.lab.host import LabError
from scripts.lab.waiting import wait_until
from tests.lab.howto.page import TIMEOUT, shell

BALLAST = "/var/lib/postgresql/15/ballast"
FILL_DISK = f"! cat /dev/zero >>{BALLAST}"
SLOW_LINK = """
table inet slow {
    chain input {
        type filter hook input priority 0;
        tcp sport 5432 limit rate over 20 kbytes/second drop
    }
}
"""
ALONE_SECONDS = 45.0
"""How long only a lagging replica runs: longer than any manager needs to fail over."""
CUT_SECONDS = (10.0, 120.0, 10.0)


def sql(host, text):
    return shell(host, f'cd /; runuser -u postgres -- psql -Atc "{text}"').strip()


def fall_behind(site, replica):
    """Let a replica keep streaming, but without the rows that are written from now.

    It stays in the primary's WAL file, where a restarted server's position is inexact.
    """
    sql(site.primary(), "SELECT pg_switch_wal()")
    site.await_service()
    shell(replica, f"echo '{SLOW_LINK}' | nft -f -")
    filler = "CREATE TABLE filler AS SELECT generate_series(1, 100000)"
    sql(site.primary(), f"DROP TABLE IF EXISTS filler; {filler}")
    site.await_service()


def move(site):
    """Let the manager choose the target: `pgsql` allows only one of the replicas."""
    primary = site.primary()
    if site.kind.serving_host:
        for verb in ("drain", "enable"):
            shell(
                primary, f"clusterctl lb {verb} {site.kind.moves} {primary.name} --wait"
            )
    else:
        site.manager.move(primary, site.kind.moves)
    site.await_service()
    assert site.primary() not in (primary, None)


def reboot(site):
    primary = site.primary()
    boots = len(primary.resets)
    with contextlib.suppress(LabError):  # The reboot may end the command.
        primary.run("systemctl", "reboot")
    wait_until(
        "the reboot",
        lambda: len(primary.resets) > boots,
        timeout=TIMEOUT,
        error=LabError,
    )
    primary.await_boot()
    site.await_service()


def power_cut(site):
    primary = site.primary()
    primary.power_off()
    site.await_service()
    site.boot(primary)


def power_cut_with_address(site):
    """Cut the power of a load balancer's writer, on the node that has the address."""
    site.place_address(site.primary())
    power_cut(site)


def power_cut_without_address(site):
    """Cut the power of the writer behind a proxy that keeps running."""
    site.place_address(site.others(site.primary())[0])
    power_cut(site)


def isolation(site):
    primary = site.primary()
    primary.cut_off()
    site.await_service()
    primary.reconnect()


def process_killed(site):
    site.primary().run("pkill", "-KILL", "-x", site.kind.process)
    site.await_service()


def primary_then_site(site):
    """Cut the primary's power, and that of the rest once its successor has writes."""
    primary = site.primary()
    primary.power_off()
    site.await_service()
    successor = site.primary()
    for host in site.others(primary):
        host.power_off()
    site.boot(*site.hosts.rack.hosts)
    site.unlock(successor)
    site.await_service()


def lagging_replica(site):
    """Leave only a replica that lacks acknowledged rows; then the others return."""
    primary = site.primary()
    query = (
        "SELECT application_name FROM pg_stat_replication WHERE sync_state != 'sync'"
    )
    lagging = site.hosts.hosts[sql(primary, query).split()[0].removeprefix("clusterd_")]
    (complete,) = (each for each in site.others(primary) if each is not lagging)
    fall_behind(site, lagging)
    site.manager.standby(complete)
    primary.power_off()
    shell(lagging, "nft delete table inet slow")
    time.sleep(ALONE_SECONDS)
    site.boot(primary)
    site.manager.online(complete)
    site.await_service()


def disk_full(site):
    """Fill the disk, and free it again once there is a primary."""
    primary = site.primary()

    def has_crashed():
        shell(primary, FILL_DISK)
        try:
            sql(
                primary,
                "SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal()",
            )
        except AssertionError:
            return True
        return False

    def free_space():
        shell(primary, f"rm -f {BALLAST}")

    wait_until("the crash", has_crashed, timeout=TIMEOUT, error=LabError)
    site.await_service_or(free_space)
    free_space()


def postmaster_frozen(site):
    """Stop the postmaster, and end the client's session, which does not need it."""
    primary = site.primary()
    pid = shell(primary, "head -n 1 /var/lib/postgresql/15/main/postmaster.pid").strip()
    shell(primary, f"kill -STOP {pid}; pkill -f '[p]ostgres: .*shop shop'")
    site.await_service_or(lambda: shell(primary, f"kill -CONT {pid} || true"))


def disk_full_with_recovery(site):
    """Fill the disk of a primary whose crash recovery then lasts, as in a large one."""
    with _slow_crash_recovery(site.primary()):
        disk_full(site)


def backend_crashed(site):
    """Kill a backend of a primary whose crash recovery then lasts."""
    primary = site.primary()
    with _slow_crash_recovery(primary):
        shell(primary, "pkill -KILL -f '[p]ostgres: .*shop shop'")
        noticed = site.await_failed()
        site.await_service()
    return noticed


def disk_hung(site):
    """Freeze the primary's file system: whatever writes to it cannot be killed."""
    primary = site.primary()
    freeze = f"fsfreeze --{{}} /lab/pg/{primary.name}"
    shell(primary, freeze.format("freeze"))
    try:
        noticed = site.await_failed()
        site.await_service()
    finally:
        shell(primary, freeze.format("unfreeze"))
    return noticed


def senders_frozen(site):
    return _freeze(site, [site.primary()], "walsender")


def receivers_frozen(site):
    return _freeze(site, site.others(site.primary()), "walreceiver")


def _freeze(site, hosts, title):
    for host in hosts:
        shell(host, f"pkill -STOP -f '[p]ostgres: .*{title}'")
    noticed = site.await_failed()
    site.await_service()
    return noticed


def connections_full(site):
    """Let idle clients take all connections, until the manager reports that."""
    primary = site.primary()
    client = "psql -h /run/postgresql -U postgres -c 'SELECT pg_sleep(300)'"
    shell(
        primary,
        "cd /; for _ in $(seq 97); do"
        f" runuser -u postgres -- {client} </dev/null >/dev/null 2>&1 & done; sleep 3",
    )
    shell(primary, "pkill -f '[p]ostgres: .*shop shop'")
    noticed = site.await_failed()
    shell(primary, "pkill -f '[p]ostgres: .*postgres postgres.*SELECT'")
    site.await_service()
    return noticed


def read_only(site):
    """Make the primary refuse writes, until the manager reports that."""
    primary = site.primary()

    def alter(words):
        sql(primary, f"ALTER SYSTEM {words}")
        sql(primary, "SELECT pg_reload_conf()")

    alter("SET default_transaction_read_only = on")
    noticed = site.await_failed()
    alter("RESET default_transaction_read_only")
    site.await_service()
    return noticed


@contextlib.contextmanager
def _slow_crash_recovery(host):
    """Put a pipe in place of a file that the recovery reads, so that it never ends."""
    file = "/var/lib/postgresql/15/main/pg_logical/replorigin_checkpoint"
    sql(host, "CHECKPOINT")
    shell(host, f"rm {file}; runuser -u postgres -- mkfifo {file}")
    yield
    shell(
        host, f"test ! -p {file} || {{ rm {file}; pkill -KILL -x postgres || true; }}"
    )


def quorum_lost(site):
    """Cut all links three times, and let the database recover in between."""
    for seconds in CUT_SECONDS:
        for host in site.hosts.rack.hosts:
            host.cut_off()
        time.sleep(seconds)
        for host in site.hosts.rack.hosts:
            host.reconnect()
        site.await_service()
        site.repair()


def _by_name(*faults):
    return {each.__name__.replace("_", "-"): each for each in faults}


FAULTS = _by_name(move, reboot, power_cut, isolation, process_killed, primary_then_site)
GALERA_FAULTS = _by_name(power_cut_with_address, power_cut_without_address)
POSTGRESQL_FAULTS = _by_name(
    lagging_replica,
    disk_full,
    disk_full_with_recovery,
    postmaster_frozen,
    quorum_lost,
)
SICK_PRIMARY_FAULTS = _by_name(
    backend_crashed,
    disk_hung,
    senders_frozen,
    receivers_frozen,
    connections_full,
    read_only,
)
"""For `clusterd:PostgreSQL`. Each returns the seconds until it was reported."""
