"""`clusterd:PostgreSQL` with Debian's package, as the how-to sets it up."""

import copy
import json
import time
from dataclasses import replace

import pytest

from scripts.lab.forming import form_on_rack
from scripts.lab.waiting import wait_until
from tests.lab.databases import faults
from tests.lab.databases.kinds import ALLOW_WRITER, KINDS, PAGE, PGSQLMS_PAGE
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import empty_site, running_site
from tests.lab.howto.debian_cluster import form_cluster
from tests.lab.howto.page import TIMEOUT, follow, section, shell

pytestmark = [
    pytest.mark.variation,
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.usefixtures("systemd"),
]

KEPT = "ls -d /var/lib/postgresql/15/main.* 2>/dev/null | wc -l"
COPIES = "grep -c 'copying the database' /var/log/postgresql/*main.log || true"
RESTORE_PAGE = "restore-postgresql.md"
REPOSITORY = """
install -d -o postgres /lab/backup; ln -s /lab/backup /srv/backup
rm -rf /var/lib/postgresql/15/main.*
"""
OWN_DATA = "/var/lib/postgresql/15/own"
CREATE_OWN_DATA = """
cd /; runuser -u postgres -- {bindir}/initdb --no-sync -A peer --auth-host=reject {data}
echo 'host shop shop 203.0.113.200/32 trust' >>{data}/pg_hba.conf
echo "unix_socket_directories = '/run/postgresql'" >>{data}/postgresql.conf
echo 'shared_buffers = 16MB' >>{data}/postgresql.conf
"""
OTHER_PORT = "/etc/postgresql/15/main/conf.d/port.conf"
ADD_SECOND_DATABASE = f"""
pg_createcluster 15 second -- --no-sync
touch /var/lib/postgresql/15/second/clusterd.managed  # As a second resource would.
echo 'port = 5440' >{OTHER_PORT}
"""
LEAVE_12_MB = f"""
free=$(df --output=avail -B1 /var/lib/postgresql/15/ | tail -n 1)
fallocate -l $((free - 12000000)) {faults.BALLAST}
"""
START_AS_INSTALLED = (
    "systemctl enable --now postgresql; systemctl start postgresql@15-main"
)


def numbers(site, script):
    return [int(shell(each, script)) for each in site.hosts.rack.hosts]


def await_status(site, host, text):
    site._wait(text, lambda: text in shell(host, "clusterctl status -o json || true"))


def assert_whole(site):
    site.await_whole()
    assert site.result().lost == 0


def survive_a_gap(site):
    """Check that a gap beyond the lease restarts no server."""
    hosts, primary = site.hosts, site.primary()
    before = hosts.on_all("pgrep -ox postgres")
    hosts.rack.switch.start_gap(hosts.rack.hosts, 5.0)
    time.sleep(5.0)
    site.await_service()
    assert (site.primary(), hosts.on_all("pgrep -ox postgres")) == (primary, before)


def test_how_to_loses_no_acknowledged_row(tmp_path):
    with empty_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        hosts = site.hosts
        form_cluster(hosts)
        hosts.on_all(f"{ALLOW_WRITER}\n{START_AS_INSTALLED}")
        n1, n2, n3 = hosts.rack.hosts

        def moved():
            assert_whole(site)
            assert site.primary() is n2
            assert "failed" not in shell(n1, "clusterctl history")
            assert "a move of the promoted" in shell(n1, "clusterctl history -o json")
            survive_a_gap(site)
            site.await_whole()
            assert numbers(site, KEPT) == numbers(site, COPIES) == [0, 1, 1]

        def copies_lost():
            faults.fall_behind(site, n1)
            site.manager.standby(n3)
            n2.power_off()
            shell(n1, "nft delete table inet slow")
            await_status(site, n1, "an instance with all data")

        def replica_returns():
            site.manager.online(n3)
            assert site.result().lost == 0
            site.boot(n2)
            site.await_whole()

        def restarted():
            assert_whole(site)
            limits = {faults.sql(each, "SHOW max_connections") for each in (n1, n2, n3)}
            assert limits == {"200"}

        def password_changed():
            shell(n1, "echo new | clusterctl secret set replication")
            passfile = "cat /run/resource-agents/*.pgpass"
            site._wait("the password", lambda: ":new\n" in shell(n3, passfile))
            faults.primary_then_site(site)
            assert_whole(site)

        hooks = {
            "replicates": site.start_writing,
            "moved": moved,
            "copies-lost": copies_lost,
            "replica-returns": replica_returns,
            "pending": lambda: await_status(site, n1, "needed for max_connections"),
            "restarted": restarted,
            "password-changed": password_changed,
        }
        follow(section(PAGE), hosts.hosts, hooks)
        # A primary that lost power beside a restarted replica may have been renamed.
        assert numbers(site, KEPT) == numbers(site, COPIES)


@pytest.mark.in_gate
def test_power_cut_and_partition_lose_no_acknowledged_row(tmp_path, request):
    """`--postgresql DIR` selects the version; DIR must be on the root file system."""
    bindir, kind = request.config.getoption("--postgresql"), KINDS["postgresql"]
    configuration = copy.deepcopy(kind.configuration)
    parameters = {"bindir": str(bindir), "datadir": OWN_DATA}
    configuration["resources"]["postgres"]["params"] |= parameters
    setup = [
        (("n1", "n2", "n3"), "pg_dropcluster --stop 15 main"),
        (("n1",), CREATE_OWN_DATA.format(bindir=bindir, data=OWN_DATA)),
    ]
    kind = replace(kind, configuration=configuration, setup=setup)
    with running_site(tmp_path, kind, Clusterd()) as site:
        for fault in (faults.power_cut, faults.isolation):
            former = site.primary()

            fault(site)

            assert_whole(site)
            assert site.primary() is not former
        version = faults.sql(site.primary(), "SHOW server_version")
        assert version in shell(site.primary(), f"{bindir}/postgres --version")
        site.await_copies()


@pytest.mark.long
def test_database_restarts_beside_a_second_one_and_on_nearly_full_disks(tmp_path):
    with running_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        n1, n2, n3 = site.hosts.rack.hosts
        site.hosts.on_all(ADD_SECOND_DATABASE)
        for host in (n2, n1):
            shell(host, f"clusterctl resource ban db {host.name} --wait --yes")
            shell(host, f"clusterctl resource unban db {host.name} --wait")
        await_status(site, n1, "is configured for port 5440")
        site.hosts.on_all(f"rm {OTHER_PORT}")
        assert_whole(site)

        primary = site.primary()
        before = site.hosts.on_all("pgrep -ox postgres")
        site.hosts.on_all(LEAVE_12_MB)
        await_status(site, n3, "db cannot fail over")
        time.sleep(10.0)  # More than three monitors.
        site.await_service()
        assert site.hosts.on_all("pgrep -ox postgres") == before

        site.hosts.on_all("pkill -KILL -x postgres")
        site.await_service()
        site.hosts.on_all(f"rm {faults.BALLAST}")
        assert_whole(site)
        assert site.primary() is primary


def test_backup_builds_a_replica_and_restores_a_point_in_time(tmp_path):
    kind = replace(KINDS["postgresql"], packages=("postgresql", "pgbackrest"))
    with running_site(tmp_path, kind, Clusterd()) as site:
        hosts, (n1, _, n3) = site.hosts.hosts, site.hosts.rack.hosts
        site.hosts.on_all(REPOSITORY)
        follow(section(RESTORE_PAGE, "Archive WAL and take a backup"), hosts, {})

        copies = numbers(site, COPIES)
        follow(section(RESTORE_PAGE, "Build a replica from a backup"), hosts, {})
        assert_whole(site)
        assert numbers(site, COPIES) == copies
        faults.power_cut(site)
        assert_whole(site)

        with site.paused_writer() as written:
            target = faults.sql(site.primary(), "SELECT now()")
            shell(site.primary(), "su postgres -c 'psql shop -c \"DELETE FROM t\"'")
            steps = section(RESTORE_PAGE, "Restore to a point in time")
            waits = {"waits": lambda: await_status(site, n3, "to a point in time")}
            follow(steps.replace("2027-01-04 10:15:00+00", target), hosts, waits)
        site.await_whole()
        assert site.primary() is n1
        assert written <= site.await_copies()
        assert numbers(site, KEPT) == [0, 1, 1]
        await_status(site, n1, '"health": "OK"')


@pytest.mark.long
@pytest.mark.parametrize("take", ["pg_basebackup -c fast -D", "cp -a main"])
def test_switchover_to_a_restored_replica_is_refused(tmp_path, take):
    with running_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        n1, n2, n3 = site.hosts.rack.hosts
        site.manager.standby(n3)
        home = "cd /var/lib/postgresql/15"
        shell(n2, f"{home}; runuser -u postgres -- {take} backup")
        faults.sql(n1, "CREATE TABLE filler AS SELECT generate_series(1, 300000)")
        site.await_service()
        shell(n1, "clusterctl resource ban db n2 --wait --yes")
        shell(n2, f"{home}; rm -r main; mv backup main")
        shell(n2, f"echo '{faults.SLOW_LINK}' | nft -f -")
        shell(n1, "clusterctl resource unban db n2 --no-wait")

        await_status(site, n1, "n2 is catching up")
        await_status(site, n1, "db cannot fail over")
        assert "--override outdated" in shell(n1, "! clusterctl move db n2 --yes 2>&1")

        shell(n2, "nft delete table inet slow")
        site.manager.online(n3)
        site.await_whole()
        shell(n1, "clusterctl move db n2 --yes")
        assert_whole(site)


def test_pgsqlms_fails_over_and_then_moves_to_the_agent_without_a_copy(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        former = site.primary()
        faults.power_cut(site)
        assert_whole(site)
        assert "rewound the data" in shell(former, "clusterctl history db")

        setup = section(PAGE, "Set it up")
        steps = setup[setup.index("Store a password") : setup.index("```console")]
        follow(
            steps + section(PGSQLMS_PAGE, "Move to the built-in agent"),
            site.hosts.hosts,
            {},
        )

        assert_whole(site)
        faults.move(site)
        assert_whole(site)
        assert numbers(site, KEPT) == numbers(site, COPIES) == [0, 0, 0]


@pytest.mark.long
def test_hanging_disk_of_the_primary_needs_no_fence_device(tmp_path):
    kind = KINDS["postgresql"]
    with running_site(tmp_path, kind, Clusterd(), can_hang=True) as site:
        primary = site.primary()

        faults.disk_hung(site)

        assert site.primary() is not primary
        assert_whole(site)


@pytest.mark.long
def test_second_failover_and_a_raised_limit_need_no_operator(tmp_path):
    with running_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        first = site.primary()
        faults.sql(first, "ALTER SYSTEM SET max_connections = 200")
        shell(first, "clusterctl resource restart db --rolling --yes --wait")
        site.primary().power_off()
        site.await_service()

        second = site.primary()
        site.boot(first)
        shell(second, f"clusterctl wait {first.name} --for=online")
        second.power_off()

        assert site.result().lost == 0
        site.boot(second)
        assert_whole(site)


@pytest.mark.long
def test_two_servers_and_a_witness_write_alone_only_if_allowed(tmp_path):
    with empty_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        n1, n2, witness = site.hosts.rack.hosts
        form_on_rack(
            [n1, n2], "--cluster=prod", "--timing=default", witnesses=[witness]
        )
        site.hosts.on_all(ALLOW_WRITER)
        text = json.dumps(site.kind.configuration).replace(" n3", "")
        shell(n1, f"echo '{text}' >db.yaml; echo x | clusterctl secret set replication")
        assert "will wait" in shell(
            n1, "clusterctl config apply db.yaml --yes --wait 2>&1"
        )
        assert "will wait" in shell(n1, "clusterctl cluster health || true")

        def await_replica():
            site._wait("the replica", lambda: site.manager.is_ready(n1))

        site.await_whole = await_replica
        site.start_writing()
        n2.power_off()
        await_status(site, n1, "commits of db do not return")
        assert shell(n1, "clusterctl status --check || echo $?").split()[-1] == "2"

        shell(
            n1, "clusterctl resource update postgres write_alone=true --yes --no-wait"
        )
        site.await_service()
        n1.power_off()
        witness.power_off()
        site.boot(n2, witness)
        await_status(site, n2, "an instance with all data")
        site.boot(n1)
        assert_whole(site)

        for host in (n2, n1):
            host.power_off()
            assert site.result().lost == 0
            site.boot(host)
            assert_whole(site)
        assert site.primary() is n2


@pytest.mark.long
def test_override_promotes_a_lagging_replica_and_the_others_keep_their_data(tmp_path):
    with running_site(tmp_path, KINDS["postgresql"], Clusterd()) as site:
        primary, complete, lagging = site.hosts.rack.hosts
        site.hosts.on_all("rm -rf /var/lib/postgresql/15/main.*")
        faults.fall_behind(site, lagging)
        await_status(site, primary, "behind in receiving WAL")
        site.manager.standby(complete)
        primary.power_off()
        shell(lagging, "nft delete table inet slow")
        await_status(site, lagging, "an instance with all data")

        shell(lagging, f"clusterctl move db {lagging.name} --override outdated --yes")
        wait_until("the promotion", site.primary, timeout=TIMEOUT, interval=0.5)
        site.manager.online(complete)
        site.boot(primary)
        site.await_whole()

        assert site.result().lost > 0
        assert numbers(site, KEPT) == [1, 1, 0]
        site.await_copies()
