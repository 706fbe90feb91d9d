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

        first.must("user", "create", "alice")
        output = first.must("cluster", "key", "rotate", "--yes", "-o", "json")
        assert "(expired)" in first.must("user", "list").stdout
        second.stop()
        second.start()
        first.wait("both trust the new keys", lambda: _are_both_online(first))

        trusted = load_credentials(second.data / "tls").trusted_cas
        assert trusted == load_ca(first.data / "tls").certificate != before
        assert len(json.loads(output.stdout)["fingerprint"]) == 64

        first.must("cluster", "destroy", "--yes")
        second.wait("both forget it", lambda: not any((second.data / "tls").iterdir()))
        assert "is not a member of any cluster" in second.ctl("status").stderr


@pytest.mark.long
def test_failed_rotation_can_be_repeated_at_once_on_the_same_node() -> None:
    rotate = ("cluster", "key", "rotate", "--yes")
    with machines("n1", "n2", "n3") as nodes:
        first, second, third = nodes
        first.bootstrap()
        for each in (second, third):
            assert each.join(first.token()).returncode == 0
        first.wait("three voters", lambda: first.status()["quorum"]["votes"] == 3)
        third.stop()

        failed, other = first.ctl(*rotate), second.ctl(*rotate)
        third.start()
        # The attempts made before n3 is connected must not lock out the later ones.
        first.wait("the rotation", lambda: first.ctl(*rotate).returncode == 0)

        assert "the old CA remains in use" in failed.stderr
        assert "n1 began a rotation less than 30 s ago" in other.stderr
        trusted = {load_credentials(each.data / "tls").trusted_cas for each in nodes}
        assert trusted == {load_ca(first.data / "tls").certificate}
