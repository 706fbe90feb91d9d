"""Certificates of real daemons: renewed in time, and exchanged while all runs.

And the secrets they keep for agents.
"""

import json

import pytest

from clusterd.api.client import LocalClient
from clusterd.host.clock import wall_time
from clusterd.net.certificate_files import load_ca, load_credentials, save_credentials
from clusterd.net.tls import NODE_CERTIFICATE_LIFETIME, renew_credentials
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process


def _expire(machine: LocalDaemon) -> None:
    """Give a node the certificate it had if nobody had ever renewed it."""
    keys = machine.data / "tls"
    then = wall_time() - NODE_CERTIFICATE_LIFETIME.total_seconds() - 3600
    old = renew_credentials(load_credentials(keys), load_ca(keys), [], then)
    save_credentials(keys, old)


def _are_both_online(machine: LocalDaemon) -> bool:
    status = machine.status()
    states = [each["state"] for each in status["nodes"]]
    quorum = status["quorum"]
    return states == ["online", "online"] and quorum["votes"] == 2 and quorum["has"]


def test_old_certificates_do_not_end_a_cluster_nor_does_a_new_authority() -> None:
    """Whoever has been off for years comes back; and all trust the new keys alone."""
    with machines("n1", "n2") as (first, second):
        first.found()
        assert second.join(first.token()).returncode == 0
        first.wait("two nodes", lambda: _are_both_online(first))
        before = load_ca(first.data / "tls").certificate

        second.stop()
        _expire(second)
        second.start()
        first.wait("the old one is back", lambda: _are_both_online(first))

        client = LocalClient(str(first.folder / "run/api.sock"))
        client.request("secret-set", {"name": "db", "value": "hunter2"})
        kept = [(each.folder / "secrets/db").read_text() for each in (first, second)]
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
        assert "belongs to no cluster" in second.ctl("status").stderr
