"""Two MariaDB servers under `ocf:heartbeat:mysql` keep replicating.

The agent detaches the replica in post-demote and attaches it in post-promote. Without
either notification, the replica silently stops following.
"""

import json
from dataclasses import replace

import pytest

from scripts.lab.topology import VIP
from scripts.lab.waiting import wait_until
from tests.lab.databases.kinds import KINDS
from tests.lab.databases.managers import Clusterd
from tests.lab.databases.site import running_site
from tests.lab.howto.page import TIMEOUT, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,
    pytest.mark.usefixtures("systemd"),
]

KILLS = 5
HOLD_PROMOTIONS = """
agent=/usr/lib/ocf/resource.d/heartbeat/mysql
mv $agent /srv/mysql-agent
install /dev/stdin $agent <<'END'
#!/bin/sh
while [ "$1" = promote ] && [ -e /run/hold ]; do touch /run/held; sleep 0.2; done
exec /srv/mysql-agent "$@"
END
"""


def mariadb_pair():
    """Return the pair. It has no `mysqld_safe`, which would restart a killed server."""
    kind = KINDS["mysql"]
    server = kind.configuration["resources"]["server"]
    params = server["params"] | {"binary": "/usr/sbin/mariadbd"}
    order = {"first": "db", "first-action": "promote"}
    configuration = {
        "cluster": {"properties": {"tiebreaker": "/lab/share"}},
        "resources": {
            "server": server | {"params": params},
            "db-ip": {"agent": "clusterd:VIP", "params": {"ip": f"{VIP}/24"}},
        },
        "clones": {"db": {"resource": "server", "promotable": True, "notify": True}},
        "constraints": {
            "colocation": [
                {"resource": "db-ip", "with": "db", "with-role": "promoted"}
            ],
            "order": [order | {"then": "db-ip", "then-action": "start"}],
        },
    }
    scripts = [script for _, script in kind.setup]
    scripts += [
        "echo sync_binlog=1 >>/srv/my.cnf; mkdir -p /lab/share",
        HOLD_PROMOTIONS,
    ]
    setup = [(("n1", "n2"), each) for each in scripts]
    return replace(kind, configuration=configuration, setup=setup, servers=2)


def test_both_servers_have_every_row_after_kills_and_a_hand_over(tmp_path):
    with running_site(tmp_path, mariadb_pair(), Clusterd()) as site:
        for _ in range(KILLS):
            # Replication is asynchronous, so no row may be in transit at the kill.
            with site.paused_writer() as acknowledged:
                assert acknowledged <= site.await_copies()
                shell(site.primary(), "kill -KILL $(cat /run/mysqld/mysqld.pid)")
            await_recovery(site)

        (successor,) = site.others(site.primary())
        with site.paused_writer() as acknowledged:
            assert acknowledged <= site.await_copies()
            move = f"clusterctl move db {successor.name} --yes --no-wait"
            shell(successor, f"touch /run/hold; {move}")
            is_held = successor.path("/run/held").exists
            wait_until("the promotion", is_held, timeout=TIMEOUT)
        former = coordinator(successor)
        shell(successor, "clusterctl cluster hand-over")
        assert coordinator(successor) != former
        shell(successor, "rm /run/hold")
        await_recovery(site)

        assert site.primary() is successor
        with site.paused_writer() as acknowledged:
            assert acknowledged <= site.await_copies()


def await_recovery(site):
    """Wait for new writes, and for the replica to follow without a repair."""
    site.await_service()
    site.await_whole()


def coordinator(host):
    return json.loads(shell(host, "clusterctl status -o json"))["coordinator"]
