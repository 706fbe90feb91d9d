"""`clusterctl lb` and `resource reload` with real daemons and a real HAProxy."""

import shutil

import pytest

from tests.loopback import reserve_port
from tests.process.local_daemon import machines

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(
        shutil.which("haproxy", path="/usr/sbin:/usr/bin") is None,
        reason="haproxy is not installed",
    ),
]

CONFIG = """\
defaults
    mode http
    timeout connect 1s
    timeout client 5s
    timeout server 5s
frontend web
    bind 127.0.0.1:{port}
    default_backend api
backend api
    server a 127.0.0.1:1
    server b 127.0.0.1:2
"""
RESOURCE = "resources: {{lb: {{agent: clusterd:HAProxy, params: {{config: {file}}}}}}}"


def test_server_can_be_drained_from_a_node_that_does_not_run_haproxy() -> None:
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        # Both share this host, so a late probe by n2 would find the HAProxy of n1.
        first.wait("n2", lambda: first.status()["nodes"][1]["state"] == "online")
        file = first.directory / "haproxy.cfg"
        file.write_text(CONFIG.format(port=reserve_port()))
        assert first.apply(RESOURCE.format(file=file)).returncode == 0
        first.wait("it runs", lambda: first.resource("lb")["state"] == "started")
        (home,) = first.resource("lb")["nodes"]
        other = second if home == first.name else first

        other.must("lb", "drain", "lb", "api/a")
        shown = other.must("lb", "show", "lb").stdout

    states = {tuple(line.split()[:2]): line for line in shown.splitlines()}
    assert "DRAIN" in states["api", "a"]
    assert "no check" in states["api", "b"]


@pytest.mark.long
def test_reload_of_an_invalid_file_leaves_haproxy_running() -> None:
    with machines("n1") as (node,):
        node.bootstrap()
        file, valid = node.directory / "haproxy.cfg", CONFIG.format(port=reserve_port())
        file.write_text(valid)
        assert node.apply(RESOURCE.format(file=file)).returncode == 0
        node.wait("it runs", lambda: node.resource("lb")["state"] == "started")
        node.must("wait")
        before = set(node.processes("master.sock"))

        file.write_text(valid + "    bogus\n")
        refused = node.ctl("resource", "reload", "lb", "--wait")
        (problem,) = node.status()["problems"]

        assert refused.returncode == 1
        assert "unknown keyword 'bogus'" in refused.stdout + refused.stderr
        assert "invalid configuration" in problem["cause"]
        assert set(node.processes("master.sock")) == before != set()

        file.write_text(valid)
        node.must("resource", "reload", "lb", "--wait")
        assert node.status()["problems"] == []
