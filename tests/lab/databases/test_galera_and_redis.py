"""The how-tos for Galera and Redis work as printed, under a writing client."""

import contextlib
import shlex
import subprocess
import sys

import pytest
import yaml

from scripts.lab.cluster import ROOT
from scripts.lab.topology import VIP
from tests.lab.databases import faults
from tests.lab.databases.howto_kinds import (
    GALERA,
    GALERA_PAGE,
    HEARTBEAT_REDIS,
    REDIS,
    REDIS_PAGE,
    SMALL_MARIADB,
)
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.redis_lag import stalled_replicas
from tests.lab.databases.site import empty_site, running_site
from tests.lab.howto.debian_cluster import form_cluster
from tests.lab.howto.page import TIMEOUT, follow, scripts, section, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.usefixtures("systemd"),
]


def follow_page(page, hosts, hooks):
    """Carry out a how-to, with its installation on all hosts at once."""
    installation, rest = section(page).split("\n## Start it\n")
    for names, script in scripts(installation):
        hosts.on_all(script, names)
    follow(rest, hosts.hosts, hooks)


@contextlib.contextmanager
def transactions(site):
    """Run transactions during the block, and check that none fails or is lost."""
    program = [sys.executable, "-m", "tests.lab.databases.transactions", VIP]
    command = [*site.hosts.rack.on_switch, "env", "-C", ROOT, *program]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True) as clients:
        assert clients.stdout.readline()
        yield
        rows = set(clients.communicate(timeout=TIMEOUT)[0].split())
    assert clients.returncode == 0
    assert set() < rows <= site.stored()


@pytest.mark.databases
def test_galera_how_to_fails_no_transaction_in_a_standby_and_loses_no_row(tmp_path):
    with (
        empty_site(tmp_path, GALERA, Clusterd()) as site,
        contextlib.ExitStack() as running,
    ):
        hosts = site.hosts
        form_cluster(hosts)
        hosts.on_all(SMALL_MARIADB)
        n1, n2, n3 = hosts.rack.hosts
        shell(n1, "rm -r /var/lib/mysql/*")  # The agent must create the system tables.

        def started():
            shell(n2, "systemctl enable mariadb")
            health = shell(n1, "clusterctl cluster health || true")
            shell(n2, "systemctl disable mariadb")
            assert "on n2: systemctl disable mariadb.service" in health
            assert "on n1: systemctl disable" not in health
            assert "may run twice" not in health
            assert shell(n1, "clusterctl resource show db").count("Synced") == 3
            site.start_writing()

        def transactions_begin():
            assert site.primary() is n1
            running.enter_context(transactions(site))

        def transactions_end():
            running.close()
            assert site.primary() is n2

        def writer_fails():
            """Let the proxy survive, with the sessions that its client gives up."""
            shell(n1, "clusterctl move sql n3 --yes --wait")
            site.await_service()
            assert site.primary() is n2
            n2.power_off()
            site.await_service()

        def all_fail():
            """n2 has missed writes, so it must not bootstrap."""
            for each in (n1, n3):
                each.power_off()
            site.boot(n2, n3)
            waits = "clusterctl status -o json | grep -q 'waiting for n1, whose data'"
            shell(n2, f"until {waits}; do sleep 0.5; done")
            assert site.primary() is None
            site.boot(n1)
            assert site.result().lost == 0
            site.await_copies()

        hooks = {
            "started": started,
            "transactions-begin": transactions_begin,
            "transactions-end": transactions_end,
            "writer-fails": writer_fails,
            "all-fail": all_fail,
        }
        follow_page(GALERA_PAGE, hosts, hooks)


@pytest.mark.light  # It mostly waits for the agent.
def test_redis_how_to_fails_over_and_the_former_primary_rejoins(tmp_path):
    with empty_site(tmp_path, REDIS, Clusterd()) as site:
        form_cluster(site.hosts)

        def primary_fails():
            former, replicated = site.primary(), site.await_copies()
            faults.power_cut(site)
            site.await_whole()
            shell(former, "clusterctl wait")  # A changed score counts after a delay.
            site.await_whole()
            assert site.primary() is not former
            assert site.result().lost <= 5  # Those that were in transit.
            assert replicated < site.await_copies()

        def primary_reboots():
            faults.reboot(site)
            assert site.result().lost == 0
            history = shell(site.primary(), "clusterctl history")
            assert "failed on" not in history[history.index("system shutdown") :]

        def replicas_lag():
            site.await_whole()
            with stalled_replicas(site) as primary:
                standby = f"clusterctl standby {primary.name} --dry-run 2>&1"
                shell(primary, f"until {standby} | grep -q outdated; do sleep 1; done")
                shell(primary, "clusterctl resource restart db --yes --wait")
                assert site.result().lost == 0

        def all_fail():
            """Let the last primary return empty, with only an empty replica."""
            site.await_whole()
            replicated, last = site.await_copies(), site.primary()
            empty, complete = site.others(last)
            # The primary records a new replica only at its next monitor.
            record = "clusterctl history | grep 'current replicas of' | tail -n 1"
            both = f": {empty.name}, {complete.name}"
            shell(last, f"until {record} | grep -q '{both}'; do sleep 0.5; done")
            for each in (last, empty):  # A running server keeps its open files.
                shell(each, "rm -r /var/lib/redis/*")
            for each in (complete, last, empty):
                each.power_off()
            site.boot(last, empty)
            waits = (
                f"clusterctl status -o json | grep -q 'waiting for.*{complete.name}'"
            )
            shell(last, f"until {waits}; do sleep 0.5; done")
            assert site.primary() is None
            site.boot(complete)
            site.await_service()
            assert replicated <= site.await_copies()

        hooks = {
            "started": site.start_writing,
            "all-fail": all_fail,
            "primary-fails": primary_fails,
            "primary-reboots": primary_reboots,
            "replicas-lag": replicas_lag,
        }
        follow_page(REDIS_PAGE, site.hosts, hooks)


@pytest.mark.long
@pytest.mark.databases
def test_third_party_redis_agent_fails_over_and_can_be_replaced(tmp_path):
    with running_site(tmp_path, HEARTBEAT_REDIS, Clusterd()) as site:
        faults.reboot(site)  # The agent starts the server with `su`, in a session.
        host = site.primary()
        history = shell(host, "clusterctl history")
        assert "failed on" not in history[history.index("system shutdown") :]
        site.await_whole()
        replicated, host = site.await_copies(), site.primary()
        text = yaml.safe_dump(REDIS.configuration).replace(
            "members:", f"source: {host.name}\n      members:"
        )

        shell(
            host,
            f"clusterctl resource stop db --wait; echo {shlex.quote(text)} >db.yaml\n"
            "clusterctl config apply db.yaml --yes; clusterctl resource start db",
        )

        site.await_whole()
        assert site.primary() is host
        assert replicated <= site.await_copies()
