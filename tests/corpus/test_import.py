"""An imported configuration gives the same plan as the CIB that it came from.

    pytest tests/corpus --corpus DIR

Each CIB becomes a configuration, its YAML is read again, and the scheduler decides
about both with the same status section.
"""

import json
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.cib import Cib
from clusterd.model.configuration import Configuration
from clusterd.policy.decide import Decision, decide
from clusterd.policy.output.comparison import document
from clusterd.policy.output.dot import dot_lines
from tests.cibs import read_cib, to_configuration
from tests.corpus.cases import case_time, unpacked
from tests.unit.policy.configuration_cib import configuration_to_cib

pytestmark = pytest.mark.variation

Said = tuple[object, list[str], list[str]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """One case's configuration and results, before and after the import."""

    imported: Configuration
    read_again: Configuration | None
    before: Said
    after: Said | None


@pytest.fixture(scope="module")
def outcomes(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> dict[str, Outcome]:
    """Import every case once."""
    directory = request.config.getoption("--corpus")
    if directory is None:
        pytest.skip("no --corpus given")
    cases = unpacked(directory, tmp_path_factory.mktemp("imported"))
    paths = sorted((cases / "expected").glob("*.json"))
    assert paths, "an empty corpus proves nothing"
    return {path.stem: _outcome(cases, path.stem) for path in paths}


def _outcome(cases: Path, name: str) -> Outcome:
    text = (cases / "xml" / f"{name}.xml").read_bytes()
    args = json.loads((cases / "expected" / f"{name}.json").read_text())["args"]
    cib = read_cib(text, file=name)
    now = case_time(args, cib.get("execution-date"))
    imported = to_configuration(cib)
    again = load(write(imported), file=name, metadata=None).configuration
    return Outcome(
        imported=imported,
        read_again=again,
        before=_said(_decided(cib, now)),
        after=None
        if again is None
        else _said(_decided(_reconfigured(cib, again), now)),
    )


def _reconfigured(cib: Cib, configuration: Configuration) -> Cib:
    """Return the CIB with another configuration and its own status."""
    wanted = configuration_to_cib(configuration)
    return replace(
        wanted,
        attributes=cib.attributes,
        node_states=cib.node_states,
        tickets=cib.tickets,
    )


def _decided(cib: Cib, now: float | None) -> Decision:
    return decide(cib, now, trail=False, scores=True, sanitized=True)


def _said(decision: Decision) -> Said:
    """Return summary and actions, all scores, all actions with their order."""
    return (
        document(decision),
        sorted(decision.world.score_lines or ()),
        sorted({line.strip() for line in dot_lines(decision.world)}),
    )


def test_imported_yaml_round_trips(outcomes: dict[str, Outcome]) -> None:
    deviating = [n for n, each in outcomes.items() if each.read_again != each.imported]

    assert deviating == []


def test_import_gives_same_plan_as_original_cib(outcomes: dict[str, Outcome]) -> None:
    """Compares summaries, scores, actions and edges."""
    deviating = [name for name, each in outcomes.items() if each.before != each.after]

    assert deviating == []
