"""Decisions depend on kinds and subjects, not on the wording of messages."""

import codecs
import re
import time
from dataclasses import replace
from types import SimpleNamespace
from typing import get_args

import pytest

from clusterd.cli.layout import plain_text
from clusterd.cli.render.history import render_incidents
from clusterd.cli.render.status import nagios_result
from clusterd.cli.waiting import WaitResult, has_rollout
from clusterd.config.loader import load
from clusterd.coordinator.progress import decisions_of
from clusterd.model.history import Decision
from clusterd.state.command import Configure, Intend
from clusterd.state.documents import ProblemKind
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.tools.alert_targets import alert_environment
from clusterd.views import failures, problem_document, problems
from clusterd.views.incidents import entry_concerns, incidents
from clusterd.views.legacy_text import entry_operation, entry_subjects
from clusterd.views.status import history_since, status_document
from clusterd.web.dashboard.pages import _with_links
from clusterd.web.dashboard.templating import split_commands
from tests.compat.release import ROOT
from tests.fakes import backend as fake

CONFIGURATION = """\
resources:
  web:
    agent: clusterd:Dummy
    params: {state: /old}
    operations: {monitor: {interval: 10s}}
  app: {agent: clusterd:Dummy}
  cache: {agent: clusterd:Dummy}
  db: {agent: clusterd:Dummy}
  disk: {agent: clusterd:Dummy}
  vip: {agent: clusterd:Dummy}
groups: {data: {members: [disk, db]}}
clones: {webs: {resource: web}, apps: {resource: app}, caches: {resource: cache}}
"""
NODES = ("n1", "n2", "n3")


def reword(text):
    """Change every word, and the punctuation that follows the first."""
    return text and f"note: {codecs.encode(text, 'rot13').replace(': ', ' - ')}"


class Backend(fake.FakeBackend):
    """Records its decisions as the coordinator does, and can reword its history."""

    wording = staticmethod(str)

    def settle(self):
        view = self.replicated.view(has_quorum=True, now_wall=self.wall)
        decisions = tuple(decisions_of(fake.plan(view)))
        if self.replicated.format < FORMAT_3:
            decisions = tuple(Decision(text=each.text) for each in decisions)
        self.commit(Intend(decisions=decisions, transition="t", wall=self.wall))
        super().settle()

    def commit(self, command, request=""):
        reply = super().commit(command, request)
        history = tuple(
            replace(e, text=self.wording(e.text), cause=self.wording(e.cause))
            if e.index == self.replicated.index
            else e
            for e in self.replicated.history
        )
        self.replicated = replace(self.replicated, history=history)
        return reply


def configure(backend, text):
    loaded = load(text, file="test.yaml", metadata=None).configuration
    backend.commit(Configure(text=text, configuration=loaded, wall=backend.wall))
    backend.settle()


def troubled(wording=str, log_format=FORMAT_3):
    """Return a cluster with an offline node, and a group that cannot start."""
    backend = Backend.with_nodes(*NODES, text="")
    backend.wording = wording
    backend.replicated = replace(backend.replicated, format=log_format)
    backend.failing |= {(node, "db", "start") for node in NODES}
    configure(backend, CONFIGURATION)
    backend.wall += 60
    backend.lose("n3")
    backend.settle()
    return backend


def reword_problems(monkeypatch):
    """Reword the problems where they are built, before anything merges them."""
    build, describe = problem_document.problem, failures._describe

    def problem(*args, **named):
        found = build(*args, **named)
        return found | {key: reword(found[key]) for key in ("text", "cause", "next")}

    for name in ("problems", "nodes", "failures", "load_balancers"):
        monkeypatch.setattr(f"clusterd.views.{name}.problem", problem)
    monkeypatch.setattr(failures, "_describe", lambda *args: reword(describe(*args)))
    assert problems.problem is problem


def status_of(backend):
    return status_document(backend.state(), backend.live(), backend.wall)


def history_of(backend):
    return history_since(backend.state(), limit=500)


def buttons(status):
    return [each[1:] for each in _with_links(status["problems"], status)]


def history_outcomes(entries):
    """Return what is decided from the history."""
    found = [{**each, "what": "", "why": ""} for each in incidents(entries)]
    listed = render_incidents(found, frozenset({"web", "n3"}), 0.0, time.gmtime, 200)
    return {
        "incidents": [[e["index"] for e in each["entries"]] for each in found],
        "decisions": re.findall("· .*", plain_text(listed)),
        "of web": [
            e["index"] for e in entries if entry_concerns(e, frozenset({"web"}))
        ],
        "tasks": [alert_environment(each).get("CRM_alert_task") for each in entries],
    }


def outcomes(backend):
    """Halt a rollout; return everything that is decided from problems and events."""
    backend.failing.add(("n1", "web", "start"))
    configure(backend, CONFIGURATION.replace("/old", "/new"))
    status = status_of(backend)
    halts = [e for e in history_of(backend) if e["kind"] == "rollout-halted"]
    waits = [
        WaitResult(status, halts, 0.0),
        WaitResult(status, [], 0.0, with_earlier_halts=True),
        WaitResult(status, [], 0.0),
    ]
    keys = ("kind", "severity", "what", "resources")
    return history_outcomes(history_of(backend)) | {
        "codes": [each.exit_code for each in waits],
        "rollout": has_rollout(SimpleNamespace(status=lambda: status)),
        "health": (status["health"], nagios_result(status)[1]),
        "failed starts": set(failures.failed_starts(backend.state())),
        "problems": [tuple(map(each.get, keys)) for each in status["problems"]],
        "buttons": buttons(status),
    }


def test_reworded_messages_give_the_same_outcomes(monkeypatch):
    expected = outcomes(troubled())
    reword_problems(monkeypatch)
    backend = troubled(reword)

    assert outcomes(backend) == expected
    assert all(e["next"].startswith("note: ") for e in status_of(backend)["problems"])
    assert history_of(backend)[-1]["text"].startswith("note: ")
    assert expected["codes"] == [1, 1, 0]
    assert (expected["health"], expected["rollout"]) == (("FAILED", 2), True)
    assert expected["failed starts"] >= {"data"}
    assert expected["problems"] == [
        ("node-down", "error", "node n3", None),
        ("resource-failed", "error", "data", None),
        ("resource-not-running", "error", "webs", None),
        ("resource-hosts-offline", "error", "apps", ["apps", "caches"]),
        ("rollout-halted", "error", "webs", None),
    ]
    assert ("/resources/data", "data") in expected["buttons"]
    assert expected["decisions"]
    assert {"start", "stop", "rollout"} <= {*expected["tasks"]}


def test_entries_of_format_2_give_the_same_fields_as_those_of_format_3():
    old, new = troubled(log_format=FORMAT_2), troubled()

    def fields(backend):
        return {
            (e["text"], e["operation"], *e["subjects"]) for e in history_of(backend)
        }

    assert not any(e.operation or e.subjects for e in old.state().history)
    assert fields(old) == fields(new)
    assert failures.failed_starts(old.state()).keys() == {"data"}


@pytest.mark.parametrize(
    ("kind", "text", "operation", "subjects"),
    [
        ("decided", "move vip n1 → n2: n1 is lost", "move", ["vip", "n1", "n2"]),
        ("decided", "restart web:0 n1", "restart", ["web:0", "n1"]),
        ("decided", "fence n1: it failed", "fence", ["n1"]),
        ("failed", "start of db failed on n1", "start", []),
        ("migrated", "vm migrated on n2", "migrate_from", []),
        ("cleanup", "failures of db forgotten", "", []),
    ],
)
def test_released_history_wordings_are_read(kind, text, operation, subjects):
    entry = {"kind": kind, "text": text}

    assert (entry_operation(entry), entry_subjects(entry)) == (operation, subjects)


@pytest.mark.parametrize("prose", [", or: ", ", then ", ", otherwise ", "; else "])
def test_commands_in_a_hint_are_found_whatever_the_prose(prose):
    parts = split_commands(f"try clusterctl cleanup a{prose}`clusterctl wait` later")

    commands = [text for text, is_command in parts if is_command]

    assert commands == ["clusterctl cleanup a", "clusterctl wait"]


def test_every_problem_kind_is_documented():
    page = (ROOT / "docs/reference/problems.md").read_text()

    documented = re.findall(r"^### `([a-z-]+)`$", page, re.MULTILINE)

    assert sorted(documented) == sorted(get_args(ProblemKind))
