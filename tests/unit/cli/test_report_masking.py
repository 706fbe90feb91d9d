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
