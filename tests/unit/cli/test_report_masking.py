"""Masking of a report by the parsed configuration."""

import json

import pytest

from clusterd.cli.report_masking import ReportMasker
from clusterd.host.masking import mask_secrets

TEXT = """\
nodes: {n1: {attributes: {note: &shared aliased-value}}}
resources:
  db:
    agent: test:Db
    params: {pin: "123", phrase: *shared, password: first second third, port: "3306"}
    rules: [{params: {pin: from-a-rule}}]
groups:
  all: {members: [db], params: {pin: inherited}}
"""
AGENTS = {"agents": [{"name": "ocf:test:Db", "private": ["pin", "phrase"]}]}


def masked(text, agents):
    answer = {"version": 1, "author": "alice", "text": text}
    masker = ReportMasker({"config-show": answer}, agents)
    return masker, json.loads(masker.mask_answer(answer))["text"]


def test_short_aliased_and_inherited_values_are_masked():
    _, text = masked(TEXT, AGENTS)

    for secret in ("123", "aliased-value", "second", "from-a-rule", "inherited"):
        assert secret not in text
    assert "3306" in text


@pytest.mark.parametrize("agents", [None, {"agents": [{"name": "ocf:test:Db"}]}])
def test_all_parameters_are_masked_without_metadata(agents):
    _, text = masked(TEXT, agents)

    assert "3306" not in text
    assert "from-a-rule" not in text


def test_journal_that_a_node_masked_partly_is_masked_completely():
    masker, _ = masked(TEXT, AGENTS)
    journal = mask_secrets("ran password=first second third; pin was from-a-rule")

    assert masker.mask_text(journal) == "ran password=*** pin was ***"


def test_text_that_is_not_yaml_is_dropped():
    assert "1234" not in masked("params: {pin: 1234", AGENTS)[1]


def shown(name, value):
    """Return a parameter as the state in a report has it."""
    answer = {"agent": "test:Db", "params": {name: value}}
    masker = ReportMasker({"state": answer}, AGENTS, {"node01"})
    return json.loads(masker.mask_answer(answer))["params"][name]


@pytest.mark.parametrize(
    ("name", "value", "expected"),
    [
        ("command", "redis-server --port 6400 --requirepass x", "redis-server ***"),
        ("command", "sh -c 'mysqladmin -umonitor -pswordfish ping'", "sh ***"),
        ("command", "PGPASSWORD=x psql", "***"),
        ("check", "/usr/bin/check swordfish", "/usr/bin/check ***"),
        ("options", "swordfish --quiet", "***"),
        ("url", "https://u:p@w@example.org:8/T01/x?y", "https://example.org:8/***"),
        ("url", "https://example.org?x", "https://example.org/***"),
        ("testurl", "/hooks/swordfish", "***"),
        ("dsn", "host=db user=shop pw=x", "***"),
        ("login", "swordfish", "***"),
        ("login", "/k3Jx9QmZp2Lw", "***"),
        ("pin", "1234", "***"),
    ],
)
def test_only_the_harmless_part_of_a_value_is_shown(name, value, expected):
    assert shown(name, value) == expected


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("port", "3306"),
        ("wait", "1.5s"),
        ("strict", "yes"),
        ("ip", "2001:db8::1/64"),
        ("peers", "node01=192.0.2.1:4567 node01"),
        ("nic", "enp3s0"),
        ("config", "/etc/postgresql/15/main/pg_hba.conf"),
        ("pin", "secret:db"),
    ],
)
def test_harmless_value_is_shown(name, value):
    assert shown(name, value) == value


@pytest.mark.parametrize(
    "text",
    [
        "clones: {c: {rejoin-command: /bin/rejoin zq, rejoin-if: /bin/if zq}}",
        "nodes: {n1: {attributes: {login: zq}}}",
        "resources: {a: {meta: {extra: {note: zq}}, description: zq}}",
        "resources: {a: {params: {<<: {login: zq}, list: [zq]}}}",
        "cluster: {properties: {extra: {login: zq}, tiebreaker: 'x://u:zq@h/zq'}}",
        "load-balancers: {w: {listeners: {l: {routes: [{header: 'A: zq'}]}}}}",
        "resources: &a {a: *a, b: zq}",
    ],
)
def test_values_outside_of_parameters_are_hidden(text):
    assert "zq" not in masked(text, AGENTS)[1]


def test_attributes_messages_and_output_are_hidden():
    answer = {
        "attributes": [{"name": "a", "value": "zq"}, {"name": "b", "value": "100"}],
        "holds": [{"author": "alice", "message": "zq"}],
        "entries": [
            {"author": "alice", "cause": "zq"},
            {"kind": "node-lost", "cause": "n1 is lost"},
        ],
        "failure": {"output": "zq", "reason": "exit 7"},
    }

    text = ReportMasker({"state": answer}, AGENTS).mask_answer(answer)

    assert "zq" not in text
    assert all(each in text for each in ("100", "n1 is lost", "exit 7"))


def test_hidden_values_and_managed_files_are_masked_in_the_journal():
    answer = {"agent": "test:Db", "params": {"command": "check start swordfish node01"}}
    files = ["[db]\nlogin Tr0ub4dor\n"]
    masker = ReportMasker({"state": answer}, AGENTS, {"node01"}, files)

    text = masker.mask_text("start failed on node01: swordfish, Tr0ub4dor")

    assert text == "start failed on node01: ***, ***"


REASON = "zq: line 3 (zq); zq"


@pytest.mark.parametrize(
    ("owner", "key", "text", "expected"),
    [
        ({"code": 1}, "reason", "{}", "***"),
        (
            {"code": 1},
            "reason",
            "exit 7 (not running): {}",
            "exit 7 (not running): ***",
        ),
        ({"code": 1}, "reason", "`m.sh` exited 1: {}", "`m.sh` exited 1: ***"),
        ({"kind": "failed"}, "cause", "exit 1", "exit 1"),
        ({"kind": "failed"}, "cause", "start failed on {}", "***"),
        ({"kind": "resource-degraded"}, "cause", "{}", "***"),
        ({"kind": "added-later"}, "text", "db is odd: {}", "db is odd: ***"),
        ({"check": "programs"}, "text", "db cannot start: {}", "db cannot start: ***"),
        ({"clone": "db"}, "error", "{}", "***"),
        (
            {"kind": "resource-failed"},
            "cause",
            "start failed on n1: process 28 is gone: exited with status 1; {}",
            "start failed on n1: process 28 is gone: exited with status 1; ***",
        ),
        (
            {"kind": "decided"},
            "text",
            "recover db: monitor failed on n1: exit 7 (not running): {}",
            "recover db: monitor failed on n1: exit 7 (not running): ***",
        ),
    ],
)
def test_exit_reason_is_cut_from_every_message(owner, key, text, expected):
    answer = {"entries": [{**owner, key: text.format(REASON)}]}

    masked = ReportMasker({"history": answer}, AGENTS, {"n1"}).mask_answer(answer)

    assert json.loads(masked)["entries"][0][key] == expected


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            "failed: stop of db failed on n1 ({})",
            "failed: stop of db failed on n1 (***)",
        ),
        ("agent-warning: start of db: {}", "agent-warning: start of db: ***"),
        ("the stop of `db` failed: {}", "the stop of `db` failed: ***"),
        ("node-lost: n2 is lost: no heartbeat", "node-lost: n2 is lost: no heartbeat"),
        ("file-set: /a (sha256 b0aac041ea0f)", "file-set: /a (sha256 ***)"),
        ("audit: saved as /.a.local-b0aac041ea0f", "audit: saved as /.a.local-***"),
    ],
)
def test_journal_has_no_exit_reason_and_no_digest_of_a_file(line, expected):
    origin = "2026-01-31T12:00:00+00:00 n1 clusterd[7]: "

    text = ReportMasker({}, None).mask_text(f"{origin}{line.format(REASON)}\n")

    assert text == f"{origin}{expected}\n"


def test_word_of_a_command_is_not_masked_in_a_sentence_of_clusterd():
    state = {"agent": "test:Db", "params": {"command": "echo token expired"}}
    health = {"checks": [{"check": "certificates", "text": "none has expired"}]}

    masker = ReportMasker({"state": state, "health": health}, AGENTS)

    assert "none has expired" in masker.mask_answer(health)
