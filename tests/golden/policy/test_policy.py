"""Golden tests: each scenario in `cases/` gives the recorded plan and reasons."""

from pathlib import Path

import pytest

from tests.golden.policy.report import expected_of

CASES = sorted((Path(__file__).parent / "cases").glob("*.txt"))


@pytest.mark.parametrize("path", CASES, ids=[path.stem for path in CASES])
def test_scenario_output_matches_case(golden, path: Path) -> None:
    golden(path, expected_of(path.read_text()))


def test_case_directory_is_not_empty() -> None:
    assert len(CASES) > 20
