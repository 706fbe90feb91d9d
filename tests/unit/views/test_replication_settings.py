"""What `config apply` says about a replicated database."""

from dataclasses import replace

import pytest

from clusterd.config.loader import load
from clusterd.views.replication import replication_advice, replication_errors
from tests.fakes.backend import FakeBackend

TEXT = """
resources:
  postgres:
    agent: clusterd:PostgreSQL
    params: {members: n1 n2=192.0.2.2, source: n1, write_alone: true}
clones:
  db: {resource: postgres, promotable: true}
"""


def findings(check, text):
    state = FakeBackend.with_nodes("n1", "n2", text="").replicated
    configuration = load(text, file="db.yaml", metadata=None).configuration
    return [text for text, _ in check(replace(state, configuration=configuration))]


@pytest.mark.parametrize(
    ("check", "old", "new", "expected"),
    [
        (replication_advice, "alone: true", "alone: false", "will wait"),
        (replication_advice, " n2=192.0.2.2", "", "will fail on n2"),
        (replication_advice, "n1 n2", "n1 n9 n2", "until it runs on n9"),
        (replication_advice, "source: n1", "source: n7", "not one of its `members`"),
        (replication_errors, "ble: true", "ble: false", "clone with one primary"),
        (replication_errors, "ble: true", "ble: true, rejoin-command: x", "itself"),
        (
            replication_errors,
            "clones",
            "defaults: {on-doubt: keep}\nclones",
            "two prim",
        ),
    ],
)
def test_mistake_is_named(check, old, new, expected):
    (found,) = findings(check, TEXT.replace(old, new))

    assert expected in found
    assert findings(check, TEXT) == []


def test_two_servers_of_another_agent_get_the_warning_too():
    text = TEXT.replace("clusterd:PostgreSQL", "heartbeat:pgsqlms")
    text = text.replace("ble: true", "ble: true, synchronous-replicas: 1")

    (found,) = findings(replication_advice, text)

    assert found.endswith("a commit needs 2, and it has 2")


def test_address_that_does_not_follow_the_primary_is_named():
    text = TEXT.replace("clones", "  ip: {agent: clusterd:Dummy}\nclones") + (
        "constraints:\n  colocation: [{resource: ip, with: db}]\n"
        "  order: [{first: db, first-action: promote, then: ip, then-action: start}]\n"
    )

    assert findings(replication_errors, text) == ["ip can run beside a replica of db"]
