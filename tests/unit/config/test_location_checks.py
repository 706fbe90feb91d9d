"""The key `check` of a location constraint."""

import pytest

from clusterd.config.editing.objects import remove_object, rename_object
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.configuration import Configuration
from clusterd.model.rule_matching import RuleFacts, evaluate
from clusterd.model.score import INFINITY

TEXT = """\
resources:
  vip: {agent: "clusterd:Dummy"}
  proxy: {agent: "clusterd:Check", params: {command: "true"}}
  api: {agent: "clusterd:Check", params: {command: "true", name: api-ok}}
  gateway: {agent: "clusterd:Ping", params: {hosts: 192.0.2.1}}
  single: {agent: "clusterd:Check", params: {command: "true"}}
  ruled:
    agent: clusterd:Check
    rules: [{when: {attribute: rack, value: a}, params: {name: other}}]
clones:
  proxy-clone: {resource: proxy}
  api-clone: {resource: api}
  gateway-clone: {resource: gateway}
  ruled-clone: {resource: ruled}
constraints:
  location:
"""


def text_with(*entries: str) -> str:
    return TEXT + "".join(f"    - {{resource: vip, {each}}}\n" for each in entries)


def loaded(text: str) -> Configuration:
    found = load(text, file="site.yaml", metadata=None)
    assert found.configuration is not None, found.diagnostics
    return found.configuration


@pytest.mark.parametrize(
    ("entry", "attribute", "scores"),
    [
        ("check: proxy", "proxy", [-INFINITY, -INFINITY, 0]),
        ("check: gateway", "pingd", [-INFINITY, -INFINITY, 0]),
        ("check: api, score: 30", "api-ok", [0, 0, 30]),
        ("check: api, score: -30", "api-ok", [-30, -30, 0]),
    ],
)
def test_unset_attribute_scores_like_a_failed_check(entry, attribute, scores):
    location, _ = loaded(text_with(entry)).constraints

    facts = [
        RuleFacts(attributes=each, is_undefined=lambda _: True)
        for each in ({}, {attribute: "0"}, {attribute: "1"})
    ]

    assert [location.score * evaluate(location.when, each) for each in facts] == scores


@pytest.mark.parametrize(
    ("entry", "message", "hint"),
    [
        ("check: porxy", "unknown check `porxy`", "proxy"),
        ("check: proxy-clone", "is not a `clusterd:Check`", "write `proxy`"),
        ("check: single", "is not cloned", "single-clone"),
        ("check: ruled", "depends on a rule", "same `name`"),
        ("check: proxy, score: mandatory", "infinite positive", "remove `score`"),
        ("check: proxy, score-attribute: x", "cannot be used with", "use `score`"),
    ],
)
def test_check_that_cannot_work_is_refused(entry, message, hint):
    found = load(text_with(entry), file="site.yaml", metadata=None)

    [error] = found.diagnostics
    assert found.configuration is None
    assert message in error.message
    assert hint in error.hint


def test_writer_restores_the_short_form():
    entries = ("check: proxy", "check: api, score: 30", "check: gateway, score: -5")
    configuration = loaded(text_with(*entries))

    written = write(configuration)

    assert all(f"{{resource: vip, {each}}}" in written for each in entries)
    assert "order" not in written
    assert loaded(written).constraints == configuration.constraints


def test_renaming_or_removing_a_check_updates_its_constraint():
    text = text_with("check: proxy", "check: api")

    edited = remove_object(rename_object(text, "proxy", "front"), "api")

    names = [each.name for each in loaded(edited).constraints]
    assert names == ["location-vip-check-front", "location-vip-check-front-order"]
