"""The how-to for RabbitMQ works as printed, and a network cut loses no message."""

from functools import partial

import pytest

from scripts.lab.rack import call
from tests.lab.databases.brokers import client, status, wait
from tests.lab.howto.debian_cluster import debian_hosts, form_cluster
from tests.lab.howto.page import follow, scripts, section, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.usefixtures("systemd"),
]

PID = "cat /var/lib/rabbitmq/mnesia/rabbit@n3.pid"


@pytest.mark.parametrize(
    "is_tuned", [True, pytest.param(False, marks=pytest.mark.long)]
)
@pytest.mark.variation
def test_network_cut_loses_no_confirmed_message(tmp_path, is_tuned):
    with debian_hosts(tmp_path, ("rabbitmq-server",)) as hosts:
        n1, n2, n3 = hosts.rack.hosts
        names = "".join(f"{each.address} {each.name}\n" for each in hosts.rack.hosts)
        hosts.on_all(f"echo '127.0.0.1 localhost\n{names}' >/etc/hosts")
        hosts.on_all("rm -rf /var/lib/rabbitmq/mnesia")  # This machine may have some.
        form_cluster(hosts)
        call(*hosts.rack.on_switch, "ip", "link", "set", "lo", "up")  # For pika.
        outside = partial(client, hosts.rack.on_switch)
        on_n3 = partial(client, n3.nsenter_command())

        def refuses_clients():
            return not on_n3("publish", n3.address, "before", "classic", "1", "5")

        def network_cut():
            before = outside("publish", n3.address, "orders", "quorum", "10", "60")
            assert len(before) == 10
            wait("n3 to serve", lambda: not refuses_clients())
            process = shell(n3, PID)
            n3.cut_off()
            wait(
                "n3 to pause",
                lambda: (
                    "Stopping RabbitMQ"
                    in shell(n3, "cat /var/log/rabbitmq/rabbit@n3.log")
                ),
            )
            wait("n3 to refuse clients", refuses_clients)
            assert status(n1)["problems"]
            wait(
                "the majority to serve",
                lambda: outside(
                    "publish", n1.address, "meanwhile", "classic", "1", "20"
                ),
            )
            n3.reconnect()
            wait("n3 to serve", lambda: not refuses_clients())
            after = outside("publish", n3.address, "after", "classic", "10", "60")
            wait("no problem", lambda: not status(n1)["problems"])

            assert len(after) == 10
            assert outside("consume", n1.address, "after") == after
            assert outside("consume", n2.address, "orders") == before
            assert outside("consume", n3.address, "meanwhile")
            assert shell(n3, PID) == process, "a pause is no failure"

        installation, rest = section("run-rabbitmq.md").split("\n## Start it\n")
        for where, script in scripts(installation):
            hosts.on_all(script, where)
        if not is_tuned:
            hosts.on_all("rm /etc/rabbitmq/rabbitmq.conf")
        follow(rest, hosts.hosts, {"network-cut": network_cut})
