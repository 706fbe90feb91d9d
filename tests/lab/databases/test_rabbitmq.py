"""RabbitMQ under a real cluster loses no confirmed message.

`RABBITMQ_PROGRAMS` selects the version, as for the tests of the agent.
"""

import json
from contextlib import contextmanager
from functools import partial

import pytest

from scripts.lab.rack import call
from tests.agents.programs import RABBITMQ, RABBITMQ_LOGIN
from tests.lab.databases.brokers import client, status, wait
from tests.lab.howto.debian_cluster import debian_hosts, form_cluster
from tests.lab.howto.page import section, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,
    pytest.mark.usefixtures("systemd"),
]

PREPARE = f"""
systemctl mask --now rabbitmq-server
rm -rf /var/lib/rabbitmq/mnesia
echo '{RABBITMQ_LOGIN}net_ticktime = 10' >/etc/rabbitmq/rabbitmq.conf
for each in erl epmd escript; do
    [ ! -e {RABBITMQ}/$each ] || ln -sf {RABBITMQ}/$each /usr/bin/
done
"""


KEEP_QUEUES = section("run-rabbitmq.md").split("To keep the queues")[1].split("\n\n")[1]


@contextmanager
def brokers(directory, members, **params):
    """Run RabbitMQ on the first of three hosts; yield these and an outside client."""
    with debian_hosts(directory) as hosts:
        nodes = hosts.rack.hosts
        names = "".join(f"{each.address} {each.name}\n" for each in nodes)
        hosts.on_all(f"echo '127.0.0.1 localhost\n{names}' >/etc/hosts\n{PREPARE}")
        form_cluster(hosts)
        call(*hosts.rack.on_switch, "ip", "link", "set", "lo", "up")  # For pika.
        params |= {
            "members": " ".join(each.name for each in nodes[:members]),
            "cookie": "secret:rabbitmq",
            "config": "/etc/rabbitmq/rabbitmq.conf",
            "programs": str(RABBITMQ),
        }
        bans = [
            {"resource": "mq", "avoids": each.name, "score": "mandatory"}
            for each in nodes[members:]
        ]
        file = {
            "resources": {"rabbitmq": {"agent": "clusterd:RabbitMQ", "params": params}},
            "clones": {"mq": {"resource": "rabbitmq", "max": members}},
            "constraints": {"location": bans},
        }
        shell(
            nodes[0],
            f"echo '{json.dumps(file)}' >mq.yaml\n"
            "echo cookie | clusterctl secret set rabbitmq\n"
            "clusterctl config apply mq.yaml --yes --wait",
        )
        yield nodes, partial(client, hosts.rack.on_switch)


def await_health(host):
    wait("no problem", lambda: not status(host)["problems"])


def separate(host, others):
    """Cut a host off from the other nodes, but not from the client."""
    for each in others:
        shell(host, f"ip route add blackhole {each.address}")


def reunite(host):
    shell(host, "ip route flush type blackhole")


def test_three_members_survive_a_power_cut_and_a_partition(tmp_path):
    with brokers(tmp_path, 3) as ((n1, n2, n3), outside):
        confirmed = {}

        def publish(host, queue, kind):
            attempt = partial(outside, "publish", host.address, queue, kind, "5", "20")
            confirmed[queue] = wait(f"{host.name} to confirm {queue}", attempt)

        publish(n1, "replicated", "quorum")
        publish(n1, "local", "classic")
        n1.power_off()
        publish(n2, "without-n1", "quorum")
        n1.power_on()
        n1.reconnect()
        n1.await_boot()
        await_health(n2)
        separate(n3, [n1, n2])
        publish(n1, "without-n3", "quorum")
        wait("n3 to be lost", lambda: status(n1)["problems"])
        reunite(n3)
        await_health(n1)
        publish(n3, "after", "quorum")

        for queue, numbers in confirmed.items():
            assert set(numbers) <= set(outside("consume", n2.address, queue)), queue


def test_two_members_split_and_keep_the_queues_of_both_sides(tmp_path):
    with brokers(tmp_path, 2, partition_handling="ignore") as ((n1, n2, n3), outside):
        separate(n2, [n1, n3])
        for host in (n1, n2):
            assert len(outside("publish", host.address, host.name, "classic", "5")) == 5
        reunite(n2)
        wait(
            "n2 to return", lambda: "would drop n2 in /" in str(status(n1)["problems"])
        )

        shell(n1, "clusterctl standby n2 --yes --wait")
        shell(n1, "! clusterctl online n2 --wait")

        assert "only this node has: n2 in /" in shell(n1, "clusterctl status || true")
        assert len(outside("consume", n1.address, "n1")) == 5
        # The first command also waits for a retry of the start, which fails again.
        shell(n2, KEEP_QUEUES.replace("\n", " || true\n", 1))
        assert len(outside("consume", n2.address, "n2")) == 5


def test_second_member_confirms_nothing_without_quorum(tmp_path):
    with brokers(tmp_path, 2) as ((n1, n2, n3), outside):
        before = outside("publish", n2.address, "before", "classic", "5")
        separate(n2, [n1, n3])
        assert outside("publish", n1.address, "majority", "classic", "1") == ["0"]
        assert outside("publish", n2.address, "minority", "classic", "1", "5") == []
        reunite(n2)
        await_health(n1)

        shell(n1, "clusterctl standby n2 --yes --wait; clusterctl online n2 --wait")

        assert outside("consume", n1.address, "before") == before == list("01234")
        assert outside("consume", n2.address, "majority") == ["0"]
