"""PostgreSQL with `pgsqlms` loses no row beside WAL receivers or paused replicas."""

import json
import re
from dataclasses import replace

import pytest
import yaml

from scripts.lab.waiting import wait_until
from tests.lab.databases import faults
from tests.lab.databases.kinds import EXAMPLE, KINDS, PGSQLMS_PAGE
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import running_site
from tests.lab.howto.page import TIMEOUT, section, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,
    pytest.mark.usefixtures("systemd"),
]

RESTART = "clusterctl resource restart db --rolling --yes --wait"
PAUSED = (
    "cannot fail over: replay is paused because max_connections is 100, below the"
    " primary's 200"
)
ARCHIVE = """
install -d -o postgres /srv/wal
systemd-run --uid=postgres pg_receivewal --synchronous --no-loop -D /srv/wal
"""
PARTITION = """
nft add table inet cut
nft add chain inet cut input '{{ type filter hook input priority 0; }}'
nft add chain inet cut output '{{ type filter hook output priority 0; }}'
nft 'add rule inet cut input ip saddr {{ {0} }} drop
add rule inet cut output ip daddr {{ {0} }} drop'
"""


@pytest.fixture
def site(tmp_path):
    with running_site(tmp_path, KINDS["pgsqlms"], Clusterd()) as site:
        yield site


def wait(what, condition):
    wait_until(what, condition, timeout=TIMEOUT, interval=2.0)


def set_max_connections(value, *hosts):
    for host in hosts:
        file = "/etc/postgresql/15/main/conf.d/limits.conf"
        shell(host, f"echo max_connections = {value} >{file}")


def await_reported_pause(*replicas):
    text = f"replication is degraded on {', '.join(each.name for each in replicas)}"

    def is_reported():
        status = json.loads(shell(replicas[0], "clusterctl status -o json || true"))
        problems = status.get("problems", ())
        return any(e["text"] == text and PAUSED in e["cause"] for e in problems)

    wait("the report of the pause", is_reported)


def raise_limit_except_on(site, *replicas):
    """Pause the replicas, before the first checkpoint of the primary's timeline."""
    primary = site.primary()
    set_max_connections(200, *(e for e in site.hosts.rack.hosts if e not in replicas))
    shell(primary, RESTART)
    faults.sql(primary, "CHECKPOINT")
    await_reported_pause(*replicas)
    wait(
        "the scores of both replicas",
        lambda: "no-failover" not in shell(primary, "clusterctl status -o json"),
    )


def has_exited_at_promotion(host):
    return "recovery aborted" in shell(host, "journalctl -t postgres")


def test_wal_archiver_acknowledges_no_commit_of_an_isolated_primary(site):
    primary = site.primary()
    archiver = (
        "SELECT sync_state FROM pg_stat_replication"
        " WHERE application_name = 'pg_receivewal' AND flush_lsn IS NOT NULL"
    )
    shell(primary, ARCHIVE)
    wait("the archiver", lambda: faults.sql(primary, archiver))
    state, replicas = faults.sql(primary, archiver), site.others(primary)

    shell(primary, PARTITION.format(", ".join(each.address for each in replicas)))
    wait("the failover", lambda: site.primary() in replicas)

    assert (site.result().lost, state) == (0, "async")


def test_lagging_replica_is_not_promoted_beside_a_paused_one_with_more_rows(site):
    primary = site.primary()
    lagging, paused = site.others(primary)
    raise_limit_except_on(site, paused)
    faults.fall_behind(site, lagging)

    primary.power_off()
    shell(lagging, "nft delete table inet slow")
    wait("the election", lambda: site.primary() or has_exited_at_promotion(paused))

    assert site.primary() is None
    await_reported_pause(paused)
    set_max_connections(200, paused)
    site.manager.cleanup(paused)
    assert (site.result().lost, site.primary()) == (0, paused)


def test_paused_replicas_fail_over_once_their_limit_is_raised(site):
    primary = site.primary()
    replicas = site.others(primary)
    raise_limit_except_on(site, *replicas)

    primary.power_off()
    wait("the election", lambda: any(map(has_exited_at_promotion, replicas)))
    await_reported_pause(*replicas)
    set_max_connections(200, *replicas)
    site.manager.cleanup(replicas[0])
    for host in replicas:
        if not has_exited_at_promotion(host):
            site.manager.rebuild(host, "")

    assert site.result().lost == 0


def test_earlier_setup_is_corrected_while_it_runs_and_then_changes_a_limit(tmp_path):
    earlier = yaml.safe_load(EXAMPLE.read_text())
    earlier["resources"]["postgres"]["params"]["bindir"] = "/usr/lib/postgresql/15/bin"
    del earlier["resources"]["replication"], earlier["clones"]["replication-checks"]
    kind = replace(KINDS["pgsqlms"], configuration=earlier)
    with running_site(tmp_path, kind, Clusterd()) as site:
        primary = site.primary()

        shell(primary, f"clusterctl config apply {EXAMPLE} --yes --wait")
        site.await_whole()
        assert site.primary() is primary

        raise_limit_except_on(site, *site.others(primary))
        set_max_connections(200, *site.others(primary))
        shell(primary, RESTART)
        site.await_whole()
        lower_limit(site, 50)

        values = {faults.sql(e, "SHOW max_connections") for e in site.hosts.rack.hosts}
        assert (values, site.result().lost) == ({"50"}, 0)
        assert "failed on" not in shell(primary, "clusterctl history db")


def lower_limit(site, value):
    """Run the two indented blocks of the how-to."""
    text, primary = section(PGSQLMS_PAGE, "Change a setting"), site.primary()
    by_hand, by_the_cluster = re.findall(r"    clusterctl maintenance.*\n.*\n", text)
    set_max_connections(value, *site.hosts.rack.hosts)
    shell(primary, by_hand)
    site.await_service()
    site.await_copies()
    shell(primary, by_the_cluster)
