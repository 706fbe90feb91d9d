"""In every corpus case, each score equals the sum of its explained components."""

from pathlib import Path

import pytest

from clusterd.model.score import add_scores
from clusterd.policy.decide import decide, execution_date
from clusterd.policy.explain.score_parts import parts_of
from tests.cibs import read_cib
from tests.corpus.cases import unpacked

pytestmark = pytest.mark.variation

LONG_AFTER = 2_000_000_000.0


def test_score_parts_add_up_and_have_rules(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    directory = request.config.getoption("--corpus")
    if directory is None:
        pytest.skip("no --corpus given")
    unpacked(directory, tmp_path)

    wrong = [
        told
        for path in sorted((tmp_path / "xml").glob("*.xml"))
        for told in _unexplained(path)
    ]

    assert wrong == []


def _unexplained(path: Path) -> list[str]:
    cib = read_cib(path.read_bytes(), file=path.name)
    w = decide(cib, execution_date(cib) or LONG_AFTER).world
    found: list[str] = []
    for leaf in (leaf for top in w.resources for leaf in top.leaves()):
        for node, total in leaf.table.scores.items():
            added = 0
            for part in parts_of(leaf, node):
                added = add_scores(added, part.score)
                if not part.rule:
                    found.append(f"{path.stem}: {part.what} has no rule")
            if added != total:
                found.append(f"{path.stem}: {leaf.id} on {node.name}: {added}, {total}")
    return found
