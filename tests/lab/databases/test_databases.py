"""Each agent's database survives the loss of its primary, with the writes it must."""

import json
import re

import pytest

from scripts.lab.waiting import wait_until
from tests.lab.databases import faults
from tests.lab.databases.kinds import KINDS
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import running_site
from tests.lab.howto.page import TIMEOUT, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.usefixtures("systemd"),
]

UPDATE_THRESHOLD = (
    "clusterctl resource update postgres --yes --meta migration-threshold="
)
POSITION = "SELECT pg_last_wal_replay_lsn() - '0/0'"
IS_FROZEN = "grep -q clusterd-frozen /proc/$(pgrep -ox postgres)/cgroup"


@pytest.mark.long
def test_pgsqlms_loses_no_acknowledged_row(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        n1, n2, n3 = site.hosts.rack.hosts
        shell(n1, "clusterctl move db n2 --yes --wait")
        site.await_whole()
        history = shell(n1, "clusterctl history")
        assert history.count("demote postgres") == 1, history
        assert "hot standby" in connect_as_replica(n3, to=n1)
        assert "promote request" in shell(n2, "journalctl -t postgres")
        lose_quorum(site)
        assert (site.primary().name, site.result().lost) == ("n2", 0)

        faults.fall_behind(site, n3)
        site.manager.standby(n1)
        fail_beside_a_lagging_replica(site, n2, n3)
        site.manager.online(n1)
        site.await_service()
        assert (site.primary(), site.result().lost) == (n1, 0)
        history = shell(n1, "clusterctl history")
        assert re.search(r"promote of \S+ failed on n3", history), history
        site.boot(n2)
        site.await_whole()

        crash_a_primary_with_a_full_disk(site)
        site.hosts.on_all(f"rm -f {faults.BALLAST}")
        shell(n1, f"{UPDATE_THRESHOLD}; clusterctl cleanup db")
        site.await_whole()

        former = site.primary()
        faults.primary_then_site(site)
        assert site.primary() is not former
        site.await_whole()
        assert site.result().lost == 0
        remove_the_running_database(site)


def connect_as_replica(host, *, to):
    """Try to replicate. A demoted server would wait for that when it stops."""
    conninfo = f"{faults.sql(host, 'SHOW primary_conninfo')} host={to.address}"
    psql = f"psql -c IDENTIFY_SYSTEM '{conninfo} replication=true'"
    return shell(host, f"cd /; runuser -u postgres -- {psql} 2>&1 || true")


def lose_quorum(site):
    """Check that the killed servers are recovered, although one failure bans a node."""
    primary = site.primary()
    early, late = site.others(primary)
    hosts = (primary, early, late)
    shell(primary, f"{UPDATE_THRESHOLD}1")
    for host in hosts:
        host.cut_off()
    for host in hosts:  # The next guard kills what is frozen.
        kill = "pkill -KILL -f '[c]lusterd.guard'"
        shell(host, f"until {IS_FROZEN}; do sleep 0.2; done; {kill}")
    for host in hosts:
        shell(host, "while pgrep -x postgres; do sleep 0.5; done")
    # Both replicas together could fail over before the primary is admitted.
    primary.reconnect()
    early.reconnect()
    site.await_service()
    late.reconnect()
    site.await_whole()
    assert "not counted" in shell(primary, "clusterctl history -o json")
    shell(primary, UPDATE_THRESHOLD)


def fail_beside_a_lagging_replica(site, primary, replica):
    """Check that it is not promoted, although it has the only positive score."""

    def score(node):
        listed = shell(replica, f"clusterctl node attr list {node}")
        return int(re.search(r"master-postgres\D*?(-?\d+)", listed)[1])

    wait_until(
        "a negative score in standby",
        lambda: score("n1") < 0,
        timeout=TIMEOUT,
        interval=1.0,
    )
    assert score(replica.name) > 0
    primary.power_off()
    shell(replica, "nft delete table inet slow")
    await_refused_promotion(site, replica)


def await_refused_promotion(site, host):
    def is_held_back():
        status = json.loads(shell(host, "clusterctl status -o json || true"))
        waits = status.get("waits", ())
        return len(waits) == 1 and "--override outdated" in waits[0]["text"]

    wait_until("the wait for an override", is_held_back, timeout=TIMEOUT, interval=1.0)
    assert site.primary() is None


def remove_the_running_database(site):
    """Check a clean stop, although the agent asks the cluster for its clone options."""
    primary = site.hosts.hosts[site.primary().name]
    shell(primary, "echo 'resources: {}' >empty.yaml")
    shell(primary, "clusterctl config apply empty.yaml --yes --wait")
    control = "/usr/lib/postgresql/*/bin/pg_controldata /var/lib/postgresql/*/main"
    shell(primary, f"{control} | grep 'cluster state: *shut down'")


def crash_a_primary_with_a_full_disk(site):
    """Check that it fails over although the agent refuses to stop the server.

    It is killed, because a server that crashes by itself makes the agent hang.
    """
    former = site.primary()
    shell(former, f"{UPDATE_THRESHOLD}1")
    shell(former, f"{faults.FILL_DISK}; truncate -s -40M {faults.BALLAST}")
    faults.process_killed(site)
    assert site.primary() is not former
    shell(former, "until clusterctl status | grep -q 'is full'; do sleep 1; done")


@pytest.mark.variation
@pytest.mark.long_except("mysql-5")
@pytest.mark.parametrize(
    ("name", "may_lose"), [("pgsql", 0), ("heartbeat-galera", 0), ("mysql", 5)]
)
def test_database_fails_over_and_the_former_primary_rejoins(name, may_lose, tmp_path):
    """Asynchronous replication may lose the writes that were in transit."""
    kind = KINDS[name]
    with running_site(tmp_path, kind, Clusterd()) as site:
        former, replicated = site.primary(), site.await_copies()

        faults.power_cut(site)  # Another host has served before this one boots.
        if kind.rebuild:
            site.manager.rebuild(former, kind.rebuild)
        site.await_whole()
        shell(former, "clusterctl wait")  # A changed score takes effect after a delay.
        site.await_whole()

        # `mysql` gives a replica that has just started a higher score than the primary.
        assert name == "mysql" or site.primary() is not former
        assert site.result().lost <= may_lose
        # The former primary also gets the writes that it missed.
        assert replicated < site.await_copies()


@pytest.mark.long
def test_primary_that_dies_of_a_full_disk_fails_over_and_rejoins(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        former = site.primary()

        faults.disk_full(site)
        site.await_whole()

        assert site.primary() is not former
        assert site.result()[1:] == (0, 0)
        log = shell(former, "journalctl -u clusterd")
        assert "the timeout of demote is 10 s instead of 120 s" in log


@pytest.mark.long
def test_replica_that_crashes_before_a_standby_returns_without_a_cleanup(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        replica = site.others(site.primary())[0]
        script = f"""
        clusterctl maintenance on --yes --wait
        pkill -KILL -x postgres
        clusterctl standby {replica.name} --yes --no-wait
        clusterctl maintenance off --yes --no-wait
        until clusterctl status | grep -q 'stop failed'; do sleep 1; done
        clusterctl online {replica.name} --yes --no-wait
        """

        shell(replica, script)

        site.await_whole()
        assert site.result().lost == 0


@pytest.mark.long
def test_servers_with_lost_commits_keep_their_data_after_a_forced_promotion(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        primary = site.primary()
        complete, lagging = site.others(primary)
        faults.fall_behind(site, lagging)
        site.manager.standby(complete)
        primary.power_off()
        shell(lagging, "nft delete table inet slow")
        move = f"clusterctl move db {lagging.name} --override outdated --yes"
        waits = "clusterctl status | grep -q 'db has no promoted instance'"
        shell(lagging, f"until {waits}; do sleep 1; done; {move}")
        wait_until("the promotion", site.primary, timeout=TIMEOUT, interval=0.5)

        site.manager.online(complete)
        site.boot(primary)
        site.await_whole()

        assert site.result().lost > 0
        kept = "ls -d /var/lib/postgresql/15/main.*/base | wc -l"
        counts = [shell(each, kept).strip() for each in (primary, complete, lagging)]
        assert counts == ["1", "1", "0"]
        site.await_copies()


@pytest.mark.long
def test_restarted_server_wins_an_election_only_with_every_commit(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        restart_only_the_replicas(site)
        assert site.result().lost == 0

        diverged = site.primary()
        leave_with_unsent_changes(site, diverged)
        successor = site.primary()
        (replica,) = (each for each in site.others(diverged) if each is not successor)
        successor.power_off()
        await_refused_promotion(site, replica)
        site.manager.online(diverged)
        shell(diverged, "until pg_isready; do sleep 1; done")
        assert int(faults.sql(diverged, POSITION)) > int(faults.sql(replica, POSITION))
        await_refused_promotion(site, replica)

        site.boot(successor)
        site.await_whole()
        assert (site.primary(), site.result().lost) == (successor, 0)
        site.await_copies()


def restart_only_the_replicas(site):
    """Cut all power while the replica that is tried first lags."""
    primary = site.primary()
    lagging, complete = site.others(primary)
    faults.fall_behind(site, lagging)
    for host in (primary, lagging, complete):
        host.power_off()
    site.boot(lagging, complete)
    site.await_service()
    assert site.primary() is complete
    site.boot(primary)
    site.await_whole()


def leave_with_unsent_changes(site, primary):
    """Stop the primary cleanly, so that it can start as a replica that is ahead."""
    replicas = site.others(primary)
    for host in replicas:
        shell(host, f"echo '{faults.SLOW_LINK}' | nft -f -")
    faults.sql(
        primary, "SELECT pg_logical_emit_message(false, '', repeat('x', 6e7::int))"
    )
    script = f"""
    clusterctl standby {primary.name} --yes --no-wait
    until grep -q stopping ~postgres/15/main/postmaster.pid; do sleep 0.2; done
    pkill -f '[p]ostgres: .*walsender'
    """
    shell(primary, script)
    for host in replicas:
        shell(host, "nft delete table inet slow")
    site.await_service()
    assert site.primary() in replicas
