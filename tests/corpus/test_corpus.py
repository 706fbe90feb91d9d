"""Compare the scheduler with Pacemaker's recorded results for hundreds of clusters.

    pytest tests/corpus --corpus DIR

DIR has `cases.tar.xz` (xml, scores, dot, expected) and `score.py`, which compares
placements, summaries, actions and precedences. The data is not part of this project.
"""

import importlib.util
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType

import pytest

from clusterd.policy.decide import decide
from clusterd.policy.output.comparison import document
from clusterd.policy.output.dot import dot_lines
from tests.cibs import read_cib
from tests.corpus.cases import case_time, unpacked

Verdict = Mapping[str, object]


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """The expected and actual results of one case."""

    scores: tuple[list[str], list[str]]
    dot: tuple[list[str], list[str]]
    verdict: Verdict


@pytest.fixture(scope="module")
def outcomes(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> dict[str, Outcome]:
    """Run the scheduler once on every case."""
    directory = request.config.getoption("--corpus")
    if directory is None:
        pytest.skip("no --corpus given")
    cases = unpacked(directory, tmp_path_factory.mktemp("corpus"))
    scorer = _load_scorer(directory / "score.py")
    paths = sorted((cases / "expected").glob("*.json"))
    return {path.stem: _outcome(cases, path.stem, scorer) for path in paths}


def _load_scorer(path: Path) -> ModuleType:
    spec = importlib.util.spec_from_file_location("corpus_score", path)
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def _outcome(cases: Path, name: str, scorer: ModuleType) -> Outcome:
    expected = json.loads((cases / "expected" / f"{name}.json").read_text())
    cib = read_cib((cases / "xml" / f"{name}.xml").read_bytes(), file=name)
    now = case_time(expected["args"], cib.get("execution-date"))
    decision = decide(cib, now, trail=False, scores=True, sanitized=True)
    return Outcome(
        scores=(
            _lines(cases / "scores" / f"{name}.scores"),
            sorted(decision.world.score_lines or ()),
        ),
        dot=(
            _lines(cases / "dot" / f"{name}.dot"),
            sorted({line.strip() for line in dot_lines(decision.world)}),
        ),
        verdict=scorer.compare(expected, document(decision)),
    )


def _lines(path: Path) -> list[str]:
    lines = (line.strip() for line in path.read_text().splitlines())
    return sorted(line for line in lines if line)


def _deviating(
    outcomes: dict[str, Outcome], is_right: Callable[[Outcome], bool]
) -> list[str]:
    assert outcomes, "an empty corpus proves nothing"
    return [name for name, outcome in outcomes.items() if not is_right(outcome)]


def test_every_score_is_the_same(outcomes: dict[str, Outcome]) -> None:
    """OUT-50, OUT-51."""
    deviating = _deviating(outcomes, lambda each: each.scores[0] == each.scores[1])

    assert deviating == []


def test_every_action_and_edge_is_the_same(outcomes: dict[str, Outcome]) -> None:
    """OUT-56."""
    deviating = _deviating(outcomes, lambda each: each.dot[0] == each.dot[1])

    assert deviating == []


@pytest.mark.parametrize("level", ["L1", "L2", "reasons", "L3w", "L3"])
def test_every_case_passes(outcomes: dict[str, Outcome], level: str) -> None:
    """Compares placement, summary, reasons, actions and their order."""
    deviating = _deviating(outcomes, lambda each: bool(each.verdict[level]))

    assert deviating == []
