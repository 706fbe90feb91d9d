"""In-place edits and three-way merges of configuration text."""

import difflib

import pytest
import yaml

from clusterd.config.editing.document import EditError
from clusterd.config.editing.edits import add, drop, put
from clusterd.config.editing.merging import merge
from clusterd.config.emitter import Block, Flow

TEXT = """\
# Our cluster.
cluster: {name: prod}

resources:
  # The address.
  vip:   # public
    agent: clusterd:VIP
    params: {ip: 10.0.0.1, prefix: 24}  # from the plan

  # The proxy.
  web: &web
    agent: clusterd:HAProxy

  spare: *web

# What belongs together.
constraints:
  order:
  - {first: vip, then: web}
  - first: web
    then: spare
"""


def _difference(old: str, new: str) -> list[str]:
    lines = difflib.unified_diff(old.splitlines(), new.splitlines(), n=0, lineterm="")
    return [each for each in lines if not each.startswith(("---", "+++", "@@"))]


def test_put_keeps_trailing_comment() -> None:
    changed = put(TEXT, ("resources", "vip", "params", "ip"), "10.0.0.2")

    assert _difference(TEXT, changed) == [
        "-    params: {ip: 10.0.0.1, prefix: 24}  # from the plan",
        "+    params: {ip: 10.0.0.2, prefix: 24}  # from the plan",
    ]


def test_put_creates_missing_parents() -> None:
    changed = put(TEXT, ("resources", "vip", "meta", "managed"), "false")

    assert _difference(TEXT, changed) == ["+    meta:", "+      managed: false"]


def test_put_appends_with_matching_blank_lines() -> None:
    new = Block((("agent", "clusterd:Dummy"),))

    changed = put(TEXT, ("resources", "new"), new)

    assert _difference(TEXT, changed) == ["+  new:", "+    agent: clusterd:Dummy", "+"]
    assert "spare: *web\n\n  new:" in changed


def test_drop_removes_leading_comment() -> None:
    changed = drop(TEXT, ("resources", "vip"))

    assert "The address" not in changed
    assert "resources:\n  # The proxy.\n  web:" in changed


def test_add_keeps_list_indentation() -> None:
    changed = add(TEXT, ("constraints", "order"), Flow((("first", "a"), ("then", "b"))))

    assert changed.endswith("    then: spare\n  - {first: a, then: b}\n")
    assert drop(changed, ("constraints", "order", 2)) == TEXT


def test_drop_removes_emptied_parents() -> None:
    without = drop(drop(TEXT, ("constraints", "order", 1)), ("constraints", "order", 0))

    assert "constraints" not in without


def test_editing_through_an_alias_raises() -> None:
    with pytest.raises(EditError, match=r"resources\.spare"):
        put(TEXT, ("resources", "spare", "meta", "managed"), "false")
    with pytest.raises(EditError):
        drop(TEXT, ("resources", "web"))


def test_merge_combines_independent_changes_with_comments() -> None:
    mine = TEXT.replace("10.0.0.1", "10.0.0.9").replace("# Our", "# Still our")
    theirs = put(TEXT, ("resources", "db"), Block((("agent", "clusterd:Dummy"),)))
    theirs = theirs.replace("  db:", "  # The database.\n  db:")
    theirs = add(theirs, ("constraints", "order"), Flow((("first", "db"),)))

    merged = merge(TEXT, mine, theirs)

    assert merged.kept == ("constraints.order", "resources.db")
    assert _difference(mine, merged.text) == [
        "+  # The database.",
        "+  db:",
        "+    agent: clusterd:Dummy",
        "+",
        "+  - {first: db}",
    ]


def test_merge_reports_conflicting_changes() -> None:
    mine = put(TEXT, ("resources", "vip", "params", "ip"), "10.0.0.2")
    theirs = put(TEXT, ("resources", "vip", "params", "prefix"), "32")

    assert merge(TEXT, mine, theirs).conflicts == ("resources.vip",)
    assert merge(TEXT, mine, mine).text == mine
    gone = drop(TEXT, ("resources", "vip"))
    assert merge(TEXT, mine, gone).conflicts == ("resources.vip",)


@pytest.mark.parametrize("line", ["# note\n", " \r"])
def test_merge_copies_an_entry_that_has_a_line_with_less_indentation(line: str) -> None:
    base = "resources:\n  a:\n    agent: x\n  b:\n    agent: x\n"
    theirs = f"resources:\n  a:\n    agent: x\n  b:\n{line}    agent: y\n"

    merged = merge(base, base, theirs).text

    assert yaml.safe_load(merged) == yaml.safe_load(theirs)
