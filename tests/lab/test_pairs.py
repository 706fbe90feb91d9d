"""Two nodes with the default timing, as a client of their address sees them.

The tests share one pair. `test_packaged_pairs.py` has reboots, fencing and disks.
"""

import json
import signal
import time
from collections.abc import Iterator

import pytest
import yaml

from clusterd.node.no_quorum.silence import FIRST_CONTACT_WAIT
from scripts.lab.cluster import DAEMON
from scripts.lab.faults import GUARD
from scripts.lab.switch import paths_among
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP, lab
from scripts.lab.traffic import outage
from tests.lab.observed_service import (
    GROUP,
    PAST_THE_LEASE,
    RESOURCES,
    Service,
    observed_service,
)

pytestmark = [pytest.mark.lab, pytest.mark.variation]

CLOSED_PORT = """\
table inet closed {
    chain input { type filter hook input priority 0; tcp dport 7447 drop; }
}
"""
KEEPALIVED = f"""\
vrrp_instance web {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 7
    priority 100
    virtual_ipaddress {{
        {VIP}/24
    }}
}}
"""
WITHOUT_ADDRESS = """\
vrrp_instance cloud {{
    nopreempt
    notify_master "{script} primary"
    notify_backup "{script} replica"
}}
"""
SLOW_NOTIFY = """\
#!/bin/sh
test "$1" = replica -a -e /run/roles && sleep 6
echo "$1" >>/run/roles
"""


@pytest.fixture(scope="module")
def pair() -> Iterator[Service]:
    with lab(2) as built, observed_service(built) as made:
        yield made


@pytest.fixture(scope="module")
def imported(pair: Service) -> dict:
    """Return the conversion of KEEPALIVED, with a server on each node."""
    cluster, node = pair.cluster, pair.cluster.lab.alive()[0]
    source, out = (cluster.lab.directory / e for e in ("keepalived.conf", "site.yaml"))
    source.write_text(KEEPALIVED)
    cluster.ctl(node, "config", "import", str(source), "--out", str(out))
    document = yaml.safe_load(out.read_text())
    document["resources"]["app"] = RESOURCES["app"]
    document["clones"]["apps"] = {"resource": "app"}
    return document


@pytest.mark.in_gate
def test_power_cut_of_the_idle_node_loses_no_request(pair: Service) -> None:
    holder, idle = pair.configure(GROUP)
    began = boot_now()

    pair.cut_power(idle)
    time.sleep(PAST_THE_LEASE)
    pair.wait("the report", lambda: "recovery-paused" in pair.problems(holder))
    assert not pair.cluster.status_of(holder)["quorum"]["has"]
    pair.boot(idle)
    pair.await_all_votes()

    pair.assert_uninterrupted(began)


def test_stopped_daemon_leaves_its_peer_quorum_and_gets_its_vote_back(pair: Service):
    cluster, (holder, idle) = pair.cluster, pair.configure(GROUP)
    began = boot_now()

    idle.send_signal(signal.SIGTERM, DAEMON)
    pair.wait("the daemon's exit", lambda: not idle.pids(DAEMON))
    time.sleep(PAST_THE_LEASE)
    quorum = cluster.status_of(holder)["quorum"]
    assert (quorum["has"], quorum["expected"]) == (True, 1)
    cluster.ctl(holder, "resource", "create", "new", "clusterd:Dummy", "--yes")
    cluster.start(idle)
    pair.await_all_votes()

    assert cluster.holder(cluster.status_of(idle), "new") is holder
    pair.assert_uninterrupted(began)


def test_node_without_a_vote_serves_after_an_override_and_its_peer_rejoins(pair):
    holder, idle = pair.configure(GROUP)
    idle.send_signal(signal.SIGTERM, DAEMON)
    pair.wait("the daemon's exit", lambda: not idle.pids(DAEMON))
    pair.cut_power(idle)
    pair.cut_power(holder)
    pair.boot(idle)
    pair.wait("the report", lambda: "no-quorum" in pair.problems(idle))
    time.sleep(FIRST_CONTACT_WAIT)

    words = ("node", "confirm-off", holder.name, "--override=quorum", "--yes")
    pair.cluster.ctl(idle, *words)

    pair.wait("the start", lambda: pair.holders.now == (idle.name,))
    pair.await_service()
    returned = boot_now()
    pair.boot(holder)
    pair.await_all_votes()
    pair.assert_uninterrupted(returned)
    (saved,) = (holder.disk / "lib").glob("log.db.discarded-*.json")
    assert json.loads(saved.read_text())["versions"][-1]["text"]


def test_closed_port_on_the_idle_node_does_not_block_a_restart(pair: Service) -> None:
    holder, idle = pair.configure(GROUP)
    idle.run(["nft", CLOSED_PORT])
    try:
        pair.wait("the election", lambda: "no-coordinator" in pair.problems(holder))

        holder.send_signal(signal.SIGKILL, "service.py app")

        pair.wait("the stall", lambda: "no-quorum" in pair.problems(holder))
        pair.await_service()
        assert "sends heartbeats" in json.dumps(pair.cluster.status_of(holder))
    finally:
        idle.run(["nft", "delete table inet closed"])
    repaired = boot_now()
    pair.await_all_votes()
    pair.assert_uninterrupted(repaired)
    assert pair.holders.now == (holder.name,)


@pytest.mark.in_gate
def test_tiebreaker_on_a_share_fails_over_after_a_power_cut(pair: Service) -> None:
    share = pair.cluster.lab.directory / "share"
    share.mkdir()
    properties = {"properties": {"tiebreaker": str(share)}}
    holder, idle = pair.configure({**GROUP, "cluster": properties})
    pair.wait("the tie-breaker", lambda: not pair.problems(idle))

    pair.cut_power(holder)
    pair.wait("the failover", lambda: pair.holders.now == (idle.name,))
    pair.await_service()
    assert pair.cluster.status_of(idle)["quorum"]["has"]
    returned = boot_now()
    pair.boot(holder)
    pair.await_all_votes()
    pair.wait("the tie-breaker again", lambda: not pair.problems(idle))

    pair.assert_uninterrupted(returned)


def test_imported_master_keeps_its_role_and_its_slow_script_finishes(pair: Service):
    cluster, (master, backup) = pair.cluster, pair.configure(GROUP)
    script, source = (cluster.lab.directory / e for e in ("role.sh", "cloud.conf"))
    script.write_text(SLOW_NOTIFY)
    script.chmod(0o755)
    source.write_text(WITHOUT_ADDRESS.format(script=script))
    words = ("config", "import", f"{master.name}={source}", "--master", master.name)
    document = yaml.safe_load(cluster.ctl(master, *words).stdout)
    document["resources"] |= RESOURCES
    document["groups"] = GROUP["groups"]

    def roles() -> list[list[str]]:
        read = ["cat", "/run/roles"]
        return [e.run(read, check=False).stdout.split() for e in (master, backup)]

    pair.configure(document)
    assert roles() == [["primary"], ["replica"]]

    cluster.ctl(master, "move", "cloud", "--yes", "--wait")

    handed_over = [["primary", "replica"], ["replica", "primary"]]
    pair.wait("the end of the slow script", lambda: roles() == handed_over)


@pytest.mark.in_gate
def test_imported_pair_fails_over_within_5_s_of_a_power_cut(pair: Service, imported):
    holder, idle = pair.configure(imported)
    began = boot_now()

    pair.cut_power(holder)
    pair.wait("the failover", lambda: pair.holders.now == (idle.name,))
    pair.await_service()

    assert outage(pair.traffic.since(began)).seconds < 5.0
    assert "isolated" in pair.problems(idle)


def test_imported_pair_keeps_its_holder_beside_a_hung_guard(pair: Service, imported):
    cluster, (holder, _) = pair.cluster, pair.configure(imported)
    began, guards = boot_now(), set(holder.pids(GUARD))

    holder.send_signal(signal.SIGSTOP, GUARD)
    pair.wait("a new guard", lambda: set(holder.pids(GUARD)) - guards)
    time.sleep(PAST_THE_LEASE)
    pair.await_all_votes()

    assert "its lease ended" in cluster.ctl(holder, "history").stdout
    pair.assert_uninterrupted(began)


@pytest.mark.long  # Its bound holds only without other tests beside it.
def test_imported_pair_has_one_holder_within_2_s_of_contact(pair: Service, imported):
    nodes, switch = pair.configure(imported), pair.cluster.lab.switch
    heal = switch.drop_randomly(paths_among(nodes), 100)
    pair.wait("two holders", lambda: len(pair.holders.now) == 2)

    heal()
    healed = boot_now()
    pair.wait("one holder", lambda: len(pair.holders.now) == 1)
    pair.await_all_votes()

    (name,) = pair.holders.now
    link = pair.cluster.lab.node(name).run(["ip", "-j", "link", "show", "eth0"])
    mac = json.loads(link.stdout)[0]["address"]
    entry = ["ip", "neighbour", "show", VIP]
    pair.wait("the client's ARP entry", lambda: mac in pair.client.run(entry).stdout)
    pair.await_service()
    assert pair.holders.overlap_seconds(healed) < 2.0
    assert pair.holders.vacant_seconds(healed) == 0
    # The client would find the holder by itself too, but only after many seconds.
    assert outage(pair.traffic.since(healed)).seconds < 2.0
