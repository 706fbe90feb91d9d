"""A real remote member: its secrets, API, restarts, and the end of its membership."""

import signal

import pytest

from clusterd.api.client import ApiError
from tests.process.remote_cluster import (
    SECRETS,
    configure,
    marker,
    remote_cluster,
    request,
)

pytestmark = [pytest.mark.process, pytest.mark.long]

DRAIN = ("standby", "--until-reboot", "--override=last-home", "--yes", "--wait=20s")
"""As in clusterd-drain.service."""


@pytest.fixture(scope="module")
def nodes():
    with remote_cluster("r1") as built:
        yield built


def secrets_on(node):
    try:
        return {
            e.name: e.read_text() for e in (node.directory / "secrets").glob("[!.]*")
        }
    except FileNotFoundError:  # The daemon removed one after it was listed.
        return None


def cluster_files(node):
    names = ("node.json", "view.json", "tls/*")
    return [each for name in names for each in node.data.glob(name)]


def test_secrets_follow_secret_set_and_the_configuration(nodes):
    voter, remote = nodes
    assert marker(remote).read_text() == SECRETS["worker"]

    for name in ("worker", "next"):
        request(voter, "secret-set", {"name": name, "value": "changed"})
    voter.wait("the new value", lambda: secrets_on(remote) == {"worker": "changed"})
    configure(voter, secret="next")  # noqa: S106

    voter.wait("the other secret", lambda: secrets_on(remote) == {"next": "changed"})
    voter.must("wait")


def test_status_shows_only_its_own_part_and_says_so(nodes):
    _, remote = nodes

    status, text = remote.status(), remote.must("status").stdout

    assert (status["health"], status["problems"]) == ("OK", [])
    assert [(e["name"], e["state"]) for e in status["resources"]] == [
        ("workers", "started")
    ]
    assert "r1 is a remote member" in text


def test_voter_collects_usage_health_and_versions_from_it(nodes):
    voter, _ = nodes

    health = request(voter, "health")
    upgrade = request(voter, "upgrade")

    assert health["examined"] == ["n1", "r1"]
    assert [each["name"] for each in upgrade["nodes"]] == ["n1", "r1"]
    assert "usage" in request(voter, "usage")


def test_agent_sets_an_attribute_of_its_own_node_only(nodes):
    voter, remote = nodes

    found = request(voter, "attributes", {"name": "started", "node": "r1"})

    assert [each["value"] for each in found["attributes"]] == ["yes"]
    with pytest.raises(ApiError, match="cannot change other nodes"):
        request(remote, "attribute-set", {"name": "a", "node": "n1"})


def test_drain_waits_for_the_stop_and_online_ends_it(nodes):
    voter, remote = nodes

    remote.must(*DRAIN)
    assert not marker(remote).exists()
    remote.must("online", "r1")

    voter.wait("the clone", marker(remote).exists)


def test_reload_and_restart_keep_the_resource_running(nodes):
    voter, remote = nodes
    voter.must("wait")
    started = marker(remote).stat().st_mtime_ns

    remote.stop()
    remote.start()
    remote.reload()
    remote.must("wait")

    assert marker(remote).stat().st_mtime_ns == started


def test_without_quorum_it_restarts_from_its_view_and_recovers_the_clone():
    with remote_cluster("r1") as (voter, remote):
        voter.must("wait")
        voter.stop(signal.SIGKILL)
        remote.stop(signal.SIGKILL)
        remote.start()

        marker(remote).unlink()
        remote.wait("a local restart", marker(remote).exists)

        status = remote.status()
        assert status["last_known"]
        assert status["problems"][0]["text"].startswith("no quorum")
        voter.start()
        remote.wait("quorum", lambda: remote.status()["health"] == "OK")


def test_leave_removal_and_destroy_delete_its_data():
    with remote_cluster("r1", "r2", "r3") as (voter, leaving, removed, destroyed):
        leaving.must("cluster", "leave", "--yes")
        assert not marker(leaving).exists()

        voter.must("standby", "r2", "--yes", "--wait")
        removed.stop()
        voter.wait(
            "the loss", lambda: voter.ctl("node", "remove", "r2", "-y").returncode == 0
        )
        removed.start()
        removed.wait("the news", lambda: "was removed" in removed.ctl("status").stdout)
        removed.must("cluster", "leave", "--yes")
        assert [each["name"] for each in voter.status()["nodes"]] == ["n1", "r3"]

        voter.must("cluster", "stop", "--yes", "--wait")
        assert request(voter, "cluster-destroy")["missed"] == []

        voter.wait("the deletion", lambda: not cluster_files(destroyed))
        for each in (leaving, removed, destroyed):
            assert (cluster_files(each), secrets_on(each)) == ([], {})
            assert "E-NO-CLUSTER" in each.ctl("status").stderr
