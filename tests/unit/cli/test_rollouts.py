"""Previews of rollouts and outages, and waiting for a rollout, on a fake cluster."""

import json
import re

import pytest

from tests.fakes.console import console

CONFIGURATION = """\
resources:
  web:
    agent: clusterd:Dummy
    params: {state: /old}
    operations: {monitor: {interval: 10s}}
  app: {agent: clusterd:Dummy}
clones:
  webs: {resource: web, OPTIONS}
  apps: {resource: app, interleave: false}
"""
UPDATE = "resource update web state=/new"


def configure(server, tmp_path, options="max: 3", more=""):
    file = tmp_path / "site.yaml"
    file.write_text(CONFIGURATION.replace("OPTIONS", options) + more)
    (applied,) = console(server.path, tmp_path, f"config apply {file} --wait")
    assert applied.code == 0, applied


def outages(server, tmp_path):
    (planned,) = console(server.path, tmp_path, f"{UPDATE} --dry-run")
    return re.findall(r"outage: (.*) \(at least", planned.stdout)


def test_preview_lists_every_step_of_a_rollout(server, tmp_path):
    configure(server, tmp_path)

    text, data = console(
        server.path, tmp_path, f"{UPDATE} --dry-run", f"{UPDATE} --dry-run -o json"
    )

    document = json.loads(data.stdout)
    assert document["summary"] == [
        "restart web:0 on n1: its definition changed",
        "restart web:1 on n2: step 2 of 3 in the rollout of webs",
        "restart web:2 on n3: step 3 of 3 in the rollout of webs",
    ]
    assert document["foreseen"]["steps"] == 9
    assert document["foreseen"]["rollouts"] == [
        {
            "resource": "webs",
            "instances": [["web:0", "n1"], ["web:1", "n2"], ["web:2", "n3"]],
        }
    ]
    assert "webs: 2 of 3 instances keep running" in text.stdout
    assert "outage" not in text.stdout


def test_preview_of_a_long_rollout_counts_every_replica(server, tmp_path):
    file = tmp_path / "site.yaml"
    text = "bundles: {web: {engine: podman, image: old, replicas: 7,"
    text += " replicas-per-host: 3}}"
    file.write_text(text)
    console(server.path, tmp_path, f"config apply {file} --wait")
    file.write_text(text.replace("old", "new"))

    (planned,) = console(server.path, tmp_path, f"config apply {file} --dry-run")

    assert "step 7 of 7 in the rollout of web" in planned.stdout
    assert "web: 6 of 7 instances keep running" in planned.stdout
    assert "; 21 steps, 1 interruption." in planned.stdout


def test_preview_warns_of_the_outage_of_a_single_instance(server, tmp_path):
    configure(server, tmp_path, "max: 1")

    assert outages(server, tmp_path) == ["webs temporarily has no running instance"]


def test_preview_warns_of_a_dependent_that_is_not_interleaved(server, tmp_path):
    configure(
        server, tmp_path, more="constraints: {order: [{first: webs, then: apps}]}"
    )

    assert outages(server, tmp_path) == ["apps temporarily has no running instance"]


def test_preview_warns_of_the_last_step_of_a_promotable_clone(server, tmp_path):
    configure(server, tmp_path, "promotable: true")
    server.backend.rate("web", n1=10, n2=5, n3=5)

    assert outages(server, tmp_path) == ["webs temporarily has no promoted instance"]


@pytest.mark.parametrize(
    ("change", "text", "seconds"),
    [
        ("move webs n2", "webs temporarily has no promoted instance (at least", 0.2),
        ("standby n1", "webs temporarily has no promoted instance (at least", 0.2),
        ("resource stop webs", "webs is left with no promoted instance", None),
    ],
)
def test_preview_tells_a_switchover_from_a_lasting_outage(
    server, tmp_path, change, text, seconds
):
    configure(server, tmp_path, "promotable: true")
    server.backend.rate("web", n1=10, n2=10)

    shown, data = console(
        server.path, tmp_path, f"{change} --dry-run", f"{change} --dry-run -o json"
    )

    found = json.loads(data.stdout)["foreseen"]["interruptions"]
    (outage,) = (each for each in found if each["resource"] == "webs")
    assert f"outage: {text}" in shown.stdout
    assert outage["seconds"] == seconds


@pytest.mark.parametrize(
    ("scores", "text"),
    [
        ({"n1": 10, "n2": 5}, "no promoted instance: "),
        ({"n1": 10}, "left with no promoted instance"),
    ],
)
def test_simulation_says_whether_the_promoted_role_returns(
    server, tmp_path, scores, text
):
    configure(server, tmp_path, "promotable: true")
    server.backend.rate("web", **scores)

    (simulated,) = console(server.path, tmp_path, "simulate --node-fail n1")

    assert re.search(f"webs +{text}", simulated.stdout), simulated.stdout


def test_halt_fails_the_wait_and_is_explained_until_it_is_corrected(server, tmp_path):
    configure(server, tmp_path)
    server.backend.failing.add(("n1", "web", "start"))

    halted, status, explained = console(
        server.path, tmp_path, f"{UPDATE} --wait", "status", "explain webs"
    )
    server.backend.failing.clear()
    correct = "resource update web state=/right"
    planned, corrected = console(
        server.path, tmp_path, f"{correct} --dry-run", f"{correct} --wait"
    )

    assert halted.code == 1
    for output in (halted.stderr, status.stdout):
        assert "rollout of webs halted; old parameters: web:1 on n2, web:2" in output
    assert "it keeps its old parameters: the rollout is halted" in explained.stdout
    assert "  start web:0 on n1" in planned.stdout
    assert "webs: 2 of 3 instances keep running" in planned.stdout
    assert (corrected.code, server.backend.replicated.status.rollouts) == (0, ())


def test_repeated_change_fails_while_its_rollout_is_halted(server, tmp_path):
    configure(server, tmp_path)
    server.backend.failing.add(("n1", "web", "start"))
    file = tmp_path / "site.yaml"
    file.write_text(file.read_text().replace("/old", "/new"))
    apply = f"config apply {file} --wait"

    failed = console(server.path, tmp_path, apply, apply, f"{UPDATE} --wait")
    passed = console(
        server.path, tmp_path, UPDATE, "wait", "resource update app state=/a --wait"
    )
    failed += console(server.path, tmp_path, apply)  # It reverts the change of `app`.

    assert [each.code for each in failed] == [1, 1, 1, 1]
    assert all("rollout of webs halted; old" in each.stderr for each in failed)
    assert [each.code for each in passed] == [0, 0, 0]


def test_hint_of_a_halt_rolls_back_to_the_old_parameters(server, tmp_path):
    configure(server, tmp_path)
    before = server.backend.replicated.configuration
    server.backend.failing.add(("n1", "web", "start"))
    _, halted = console(server.path, tmp_path, f"{UPDATE} --wait", f"{UPDATE}er --wait")
    server.backend.failing.clear()

    (command,) = re.findall(r"hint: .*clusterctl (config rollback[^;]*)", halted.stderr)
    undone = console(server.path, tmp_path, *[f"{command} --wait"] * 2)

    assert [each.code for each in undone] == [0, 0]
    assert server.backend.replicated.configuration == before
    assert server.backend.replicated.status.rollouts == ()


def test_preview_shows_the_start_after_a_failed_start_is_corrected(server, tmp_path):
    server.backend.failing |= {(node, "db", "start") for node in ("n1", "n2", "n3")}

    _, planned = console(
        server.path,
        tmp_path,
        "resource create db clusterd:Dummy state=/wrong --wait",
        "resource update db state=/right --dry-run -o json",
    )

    document = json.loads(planned.stdout)
    assert [each.split()[:2] for each in document["summary"]] == [["start", "db"]]
    assert document["foreseen"]["steps"] >= 1


@pytest.mark.parametrize(
    ("scores", "outcome"),
    [({"n1": 10, "n2": 5}, "promoted on n2"), ({"n1": 10}, "no promoted instance")],
)
def test_explain_predicts_the_failover_of_a_promoted_instance(
    server, tmp_path, scores, outcome
):
    configure(server, tmp_path, "promotable: true")
    server.backend.rate("web", **scores)

    (explained,) = console(server.path, tmp_path, "explain webs")

    (row,) = (e for e in explained.stdout.splitlines() if "n1 goes down" in e)
    assert row.endswith(f"web:0: stopped, {outcome}")
