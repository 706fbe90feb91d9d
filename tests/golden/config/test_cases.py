"""Golden tests: YAML above the `----` line, expected diagnostics below it.

`CLUSTERD_ACCEPT=1 pytest tests/golden/config` updates the files; review the diff.
"""

import os
from pathlib import Path

import pytest

from clusterd.config.diagnostic import render_all
from clusterd.config.loader import load
from tests.unit.config.agents import METADATA

CASES = sorted((Path(__file__).parent / "cases").glob("*.txt"))

LINE = "\n----\n"

NO_DIAGNOSTICS = "no diagnostics"


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.stem)
def test_diagnostics_match_golden_file(case: Path) -> None:
    text, _, expected = case.read_text().partition(LINE)

    loaded = load(text, file="cluster.yaml", metadata=METADATA)

    actual = render_all(loaded.diagnostics) or NO_DIAGNOSTICS
    if os.environ.get("CLUSTERD_ACCEPT"):
        case.write_text(f"{text}{LINE}{actual}\n")
    assert f"{actual}\n" == expected


def test_cases_exist() -> None:
    assert len(CASES) > 15
