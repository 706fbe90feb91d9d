"""Certificate renewal, CA rotation and secret distribution with real daemons."""

import json

import pytest

from clusterd.api.client import LocalClient
from clusterd.host.clock import wall_time
from clusterd.net.certificate_files import load_ca, load_credentials, save_credentials
from clusterd.net.tls import NODE_CERTIFICATE_LIFETIME, renew_credentials
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process


def _expire(machine: LocalDaemon) -> None:
    """Replace a node's certificate with an expired one."""
    keys = machine.data / "tls"
    then = wall_time() - NODE_CERTIFICATE_LIFETIME.total_seconds() - 3600
    old = renew_credentials(load_credentials(keys), load_ca(keys), [], then)
    save_credentials(keys, old)


def _are_both_online(machine: LocalDaemon) -> bool:
    status = machine.status()
    states = [each["state"] for each in status["nodes"]]
    quorum = status["quorum"]
    return states == ["online", "online"] and quorum["votes"] == 2 and quorum["has"]


def test_cluster_survives_an_expired_certificate_and_a_ca_rotation() -> None:
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        first.wait("two nodes", lambda: _are_both_online(first))
        before = load_ca(first.data / "tls").certificate

        second.stop()
        _expire(second)
        second.start()
        first.wait("the old one is back", lambda: _are_both_online(first))

        client = LocalClient(str(first.directory / "run/api.sock"))
        client.request("secret-set", {"name": "db", "value": "hunter2"})
        kept = [(each.directory / "secrets/db").read_text() for each in (first, second)]
        assert kept == ["hunter2", "hunter2"]

        output = first.must("cluster", "key", "rotate", "--yes", "-o", "json")
        second.stop()
        second.start()
        first.wait("both trust the new keys", lambda: _are_both_online(first))

        trusted = load_credentials(second.data / "tls").trusted_cas
        assert trusted == load_ca(first.data / "tls").certificate != before
        assert len(json.loads(output.stdout)["fingerprint"]) == 64

        first.must("cluster", "destroy", "--yes")
        second.wait("both forget it", lambda: not any((second.data / "tls").iterdir()))
        assert "is not a member of any cluster" in second.ctl("status").stderr
