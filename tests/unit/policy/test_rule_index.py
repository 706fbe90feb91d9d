"""The index of scheduler rules covers every rule id that the code cites."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
INDEX = ROOT / "docs/reference/scheduler-rules.md"
CITATION = re.compile(r'\b(?:OVR|INP|HIS|PLC|ACT|ORD|OUT|TRP)-\d+a?|(?<=")D\d+(?=")')


def _indexed() -> list[str]:
    return re.findall(r"^\| ([A-Z]+-?\d+a?) \| \S", INDEX.read_text(), re.MULTILINE)


def test_every_cited_rule_is_in_the_index() -> None:
    cited = {
        rule
        for pattern in ("*.py", "*.md")
        for path in (ROOT / "clusterd").rglob(pattern)
        for rule in CITATION.findall(path.read_text())
    }

    assert "PLC-33" in cited
    assert sorted(cited - set(_indexed())) == []


def test_index_lists_each_rule_once() -> None:
    rules = _indexed()

    assert len(rules) == len(set(rules))
