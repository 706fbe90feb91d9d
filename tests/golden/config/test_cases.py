"""Golden tests: YAML above the `----` line, expected diagnostics below it."""

from pathlib import Path

import pytest

from clusterd.config.diagnostic import render_all
from clusterd.config.loader import load
from tests.unit.config.agents import METADATA

CASES = sorted((Path(__file__).parent / "cases").glob("*.txt"))

LINE = "\n----\n"

NO_DIAGNOSTICS = "no diagnostics"


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.stem)
def test_diagnostics_match_golden_file(golden, case: Path) -> None:
    text = case.read_text().partition(LINE)[0]

    loaded = load(text, file="cluster.yaml", metadata=METADATA)

    actual = render_all(loaded.diagnostics) or NO_DIAGNOSTICS
    golden(case, f"{text}{LINE}{actual}\n")


def test_cases_exist() -> None:
    assert len(CASES) > 15
