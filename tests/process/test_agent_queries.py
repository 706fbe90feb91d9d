"""Agent actions that run on demand, on a full and a remote member."""

import json

import pytest

from tests.process.remote_cluster import AGENT, marker, remote_cluster, request

pytestmark = [pytest.mark.process, pytest.mark.variation]

SCRIPT = "$state.report"
UNTAGGED = AGENT.replace(
    "</actions>", '<action name="report" timeout="20s"/></actions>'
).replace("esac", f'report) touch "$state.called"; . "{SCRIPT}";;\nesac')
TAGGED = UNTAGGED.replace(
    "</actions>", '</actions><special tag="clusterd"><clusterd-report/></special>'
)


@pytest.fixture(scope="module")
def cluster():
    with remote_cluster("r1") as built:
        built[0].must("wait")
        yield built


@pytest.fixture
def nodes(cluster):
    """Upgrade the agent of the running clone to one with a report."""
    for each in cluster:
        each.agent("Worker", TAGGED)
        set_report(each, "echo role=replica; echo lag=0")
    return cluster


def set_report(node, script):
    marker(node, "worker.report").write_text(script)


def rows(node):
    (shown,) = json.loads(node.must("resource", "show", "workers", "-ojson").stdout)[
        "items"
    ]
    return {each["node"]: each for each in shown["instances"]}


def settled_rows(node):
    """Return the rows of a call in which a busy machine let no report time out."""
    found = {}

    def has_none_timed_out():
        found.update(rows(node))
        notes = [each["note"] for each in found.values()]
        return not any("timed out" in e or "no report" in e for e in notes)

    node.wait("reports in time", has_none_timed_out)
    return found


def test_action_named_report_is_not_called_without_the_tag(cluster):
    for each in cluster:
        each.agent("Worker", UNTAGGED)

    found = rows(cluster[0])

    assert [(e["state"], e["columns"]) for e in found.values()] == [("started", {})] * 2
    assert not any(marker(each, "worker.called").exists() for each in cluster)


@pytest.mark.in_gate
def test_columns_keep_the_agents_order_and_are_masked_and_printable(nodes):
    voter, remote = nodes
    set_report(voter, "echo role=primary; echo lag=; echo not a column")
    set_report(
        remote,
        r'printf "role=replica\nlag=\033[2J\nlogin=%s\n" "$OCF_RESKEY_password"',
    )

    found = settled_rows(voter)

    assert [*found["n1"]["columns"].items()] == [("role", "primary"), ("lag", "")]
    assert found["r1"]["columns"] == {"role": "replica", "lag": "?[2J", "login": "***"}
    header = ["RESOURCE", "ON", "STATE", "ROLE", "LAG", "LOGIN"]
    voter.wait(
        "the table",
        lambda: (
            header
            in [
                line.split()[:6]
                for line in voter.must(
                    "resource", "show", "workers"
                ).stdout.splitlines()
            ]
        ),
    )
    assert settled_rows(remote)["r1"] == found["r1"]


def test_new_report_action_adds_no_operation_and_restarts_nothing(nodes):
    voter, _ = nodes
    text = request(voter, "config-show")["text"]

    found = request(voter, "config-diff", {"text": text})

    assert (found["ok"], found["changes"]) == (True, [])


def test_failing_or_hanging_report_is_a_note_and_no_failure(nodes):
    voter, remote = nodes
    set_report(voter, "echo ocf-exit-reason:no socket >&2; exit 1")
    set_report(remote, "exec sleep 600")
    expected = ["no socket", "the agent's report timed out"]

    voter.wait("notes", lambda: [e["note"] for e in rows(voter).values()] == expected)

    assert voter.status()["failures"] == []
    assert all(marker(each).exists() for each in nodes)


def test_apply_warns_of_the_node_on_which_a_shipped_agent_cannot_start(nodes):
    voter, _ = nodes
    text = """
resources:
  app:
    agent: clusterd:Process
    params: {command: sleep 9}
    rules: [{when: {attribute: "#uname", value: r1}, params: {workdir: /no/such}}]
constraints:
  location: [{resource: app, when: {attribute: role, value: compute}, score: 0}]
"""
    expected = ["resource `app` cannot start on r1: directory `/no/such` not found"]

    def warnings():
        found = request(voter, "config-apply", {"text": text, "dry_run": True})
        assert found["ok"]
        return [e["message"] for e in found["diagnostics"] if e["code"] == "C181"]

    voter.wait("the warning", lambda: warnings() == expected)


def test_slow_check_is_awaited_and_an_unfinished_one_is_a_warning(nodes, tmp_path):
    voter, _ = nodes
    program, file = tmp_path / "haproxy", tmp_path / "site.yaml"
    params = f"{{binary: {program}, config: {program}}}"
    file.write_text(f"resources: {{lb: {{agent: clusterd:HAProxy, params: {params}}}}}")

    def warnings(seconds, *options):
        program.write_text(f"#!/bin/sh\nsleep {seconds}; echo [ALERT] bad; exit 1\n")
        program.chmod(0o755)
        return voter.ctl("config", "validate", str(file), *options).stderr

    voter.wait("the objection", lambda: "`lb` cannot start on n1" in warnings(2.5))
    late = "could not check whether `lb` can start on n1: the agent's check timed out"
    voter.wait("the warning", lambda: late in warnings(600, "--timeout", "3s"))


def test_frozen_node_gets_a_note_while_the_other_reports(nodes):
    voter, remote = nodes
    voter.wait("the remote's report", lambda: bool(rows(voter)["r1"]["columns"]))
    with remote.frozen():
        voter.wait("the other's report", lambda: bool(rows(voter)["n1"]["columns"]))
        frozen = rows(voter)["r1"]

    assert frozen["columns"] == {}
    assert frozen["note"].startswith(("no report from r1: ", "r1 is "))
