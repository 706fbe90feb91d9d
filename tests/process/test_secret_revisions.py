"""Secrets follow a cluster of real daemons through joins, outages and races."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusterd.api.client import ApiError
from clusterd.host.storage.secret_store import STAGED
from tests.agents.certificates import certificate
from tests.agents.declared_proxy import needs_haproxy
from tests.process.local_daemon import machines
from tests.process.remote_cluster import AGENT, marker, request

pytestmark = [pytest.mark.process, pytest.mark.variation]

CONFIGURATION = """\
cluster: {{name: demo}}
resources:
  worker:
    agent: test:Worker
    params: {{directory: {directory}, password: "secret:worker"}}
clones:
  workers: {{resource: worker}}
"""
BALANCER = """\
load-balancers:
  web:
    address: 192.0.2.10
    meta: {target-role: stopped}
    listeners: {https: {port: 8443, tls: "secret:pem", members: [127.0.0.1:8080]}}
"""


def _set(node, name, value):
    return request(node, "secret-set", {"name": name, "value": value})


def _secrets(node):
    return {e.name: e.read_text() for e in (node.directory / "secrets").glob("[!.]*")}


def _problems(node, kind):
    return [each["text"] for each in node.status()["problems"] if each["kind"] == kind]


def _started_with(node):
    node.wait("a start", lambda: marker(node).exists() and marker(node).read_text())
    return marker(node).read_text()


@pytest.fixture(scope="module")
def cluster():
    """Yield three nodes, two of which joined after the secrets were set."""
    with machines("n1", "n2", "n3") as built:
        first = built[0]
        for each in built:
            each.agent("Worker", AGENT)
        first.bootstrap()
        _set(first, "worker", "first-password")
        _set(first, "gone", "old-password")
        done = first.apply(CONFIGURATION.format(directory=first.directory.parent))
        assert done.returncode == 0, done.stderr
        for each in built[1:]:
            joined = each.join(first.token())
            assert joined.returncode == 0, joined.stderr
        yield built


@pytest.fixture
def nodes(cluster):
    cluster[0].wait("the clone", lambda: cluster[0].resource("workers")["running"] == 3)
    return cluster


@pytest.mark.in_gate
def test_joining_node_has_the_secret_at_its_first_start(nodes):
    assert [_started_with(each) for each in nodes] == ["first-password"] * 3
    assert nodes[0].status()["problems"] == []


@pytest.mark.in_gate
def test_concurrent_changes_end_with_one_value_on_all_nodes(nodes):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda each: _set(each, "raced", each.name), nodes * 2))

    nodes[0].wait("agreement", lambda: len({_secrets(e)["raced"] for e in nodes}) == 1)
    assert _set(nodes[0], "raced", None)["missed"] == []
    assert not any("raced" in _secrets(each) for each in nodes)


def test_returning_node_catches_up_and_is_reported_until_it_has(nodes, tmp_path):
    first, second, third = nodes
    third.stop()
    first.wait("the loss", lambda: _problems(first, "node-down"))
    assert _set(first, "worker", "second-password")["missed"] == ["n3"]
    assert _set(first, "gone", None)["missed"] == ["n3"]
    _set(first, "late", "late-password")
    for each in (first, second):
        for file in (each.directory / "secrets" / STAGED).iterdir():
            if file.read_text() == "late-password":
                hidden = file.replace(tmp_path / file.name), file

    third.start()

    first.wait("a warning", lambda: _problems(first, "secret-behind"))
    assert _secrets(third) == {"worker": "second-password"}
    assert "secret late is outdated on n3" in first.ctl("cluster", "health").stdout
    assert _problems(first, "secret-not-loaded")[0].endswith("n1, n2, n3")
    shutil.copy2(*hidden)
    first.wait("no warning", lambda: not _problems(first, "secret-behind"))
    assert _secrets(third) == {"worker": "second-password", "late": "late-password"}
    for each in nodes:
        stored = b"".join(file.read_bytes() for file in each.data.glob("log.db*"))
        assert b"-password" not in stored + each.log.encode()


def test_running_resource_is_reported_until_it_has_the_new_value(nodes):
    first = nodes[0]
    assert _set(first, "worker", "third-password")["missed"] == []
    (text,) = _problems(first, "secret-not-loaded")
    assert text == "worker may still use the old value of secret worker on n1, n2, n3"

    first.must("resource", "restart", "worker", "--wait")

    assert [_started_with(each) for each in nodes] == ["third-password"] * 3
    _set(first, "worker", "third-password")
    assert _problems(first, "secret-not-loaded") == []


def test_edited_file_is_listed_and_reported_until_the_secret_is_set(nodes):
    first, second, _ = nodes
    (second.directory / "secrets" / "worker").write_text("edited-password")

    listing = first.ctl("secret", "list").stdout
    _set(first, "other", "x")  # Any change of a secret ends the minute's pause.

    assert "same on n1 n3; another value on n2" in listing
    assert "password" not in listing
    first.wait("a warning", lambda: _problems(first, "secret-differs"))
    assert _problems(first, "secret-differs") == [
        "secret worker has another value on n2"
    ]
    _set(first, "worker", _secrets(first)["worker"])
    first.wait("no warning", lambda: not _problems(first, "secret-differs"))


@needs_haproxy
def test_certificate_that_only_haproxy_rejects_is_refused(nodes, tmp_path):
    first, good = nodes[0], certificate(tmp_path / "pem", days=30).read_text()
    _set(first, "pem", good)
    done = first.apply(
        CONFIGURATION.format(directory=first.directory.parent) + BALANCER
    )
    assert done.returncode == 0, done.stderr

    with pytest.raises(ApiError, match=r"HAProxy on n\d: .*secret:pem"):
        _set(first, "pem", f" {good}")  # OpenSSL skips an indented `BEGIN` line.

    assert {_secrets(each)["pem"] for each in nodes} == {good.strip()}
    renewed = certificate(tmp_path / "pem", days=60).read_text()
    answer = _set(first, "pem", renewed)
    assert answer == {"name": "pem", "missed": [], "replaced": True}
