"""The Ping agent on loopback."""

import os
import socket
from pathlib import Path

import pytest

from clusterd.ocf.testing.cluster import Cluster
from tests.agents.runner import AGENTS, Resource

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(os.getuid() != 0, reason="raw sockets need root"),
]


def test_attribute_counts_the_reachable_hosts(tmp_path: Path) -> None:
    board = Cluster(tmp_path)
    resource = Resource(
        agent=AGENTS / "Ping",
        directory=tmp_path / "run",
        parameters={
            "hosts": "127.0.0.1 ::1 localhost no.such.host.invalid",
            "multiplier": "100",
            "attempts": "1",
            "timeout": "5s",
        },
        extra=board.surroundings("n1"),
    )

    codes = [resource.run("monitor").code, resource.run("start").code]
    known = board.told("pingd")
    monitored = resource.run("monitor", interval=10)
    codes += [resource.run(action).code for action in ("stop", "stop", "monitor")]

    assert codes == [7, 0, 0, 0, 7]
    assert known == {"n1": "300"}
    assert monitored.code == 190
    assert monitored.reason == "no ping reply from no.such.host.invalid"
    assert board.told("pingd") == {}


def test_unresponsive_resolver_does_not_delay_other_hosts(tmp_path: Path) -> None:
    board = Cluster(tmp_path)
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.77\n")
    script = f'mount --bind {tmp_path}/resolv.conf /etc/resolv.conf && exec "$@"'
    resource = Resource(
        agent=AGENTS / "Ping",
        directory=tmp_path / "run",
        parameters={
            "hosts": "silent.example also.example 127.0.0.1",
            "attempts": "1",
            "timeout": "1s",
        },
        inside=["unshare", "--mount", "sh", "-ec", script, "sh"],
        extra=board.surroundings("n1"),
    )
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as resolver:
        resolver.bind(("127.0.0.77", 53))
        started = resource.run("start")

    assert started.code == 0, started.reason
    assert board.told("pingd") == {"n1": "1"}
