"""The cache from one corpus case does not affect the decision for the next.

pytest tests/corpus/test_incremental.py --corpus DIR
"""

import json

import pytest

from clusterd.policy.decide import decide
from clusterd.policy.incremental.cache import DecisionCache
from clusterd.policy.incremental.decide import decide_incrementally
from tests.cibs import read_cib
from tests.corpus.cases import case_time, unpacked
from tests.properties.outcomes import outcome


@pytest.mark.long
def test_cache_of_another_case_does_not_leak(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """Each case runs after the previous one, and then after itself."""
    directory = request.config.getoption("--corpus")
    if directory is None:
        pytest.skip("no --corpus given")
    cases = unpacked(directory, tmp_path_factory.mktemp("corpus"))
    cache: DecisionCache | None = None
    different: list[str] = []

    for path in sorted((cases / "expected").glob("*.json")):
        cib = read_cib((cases / "xml" / f"{path.stem}.xml").read_bytes())
        args = json.loads(path.read_text())["args"]
        now = case_time(args, cib.get("execution-date"))
        whole = outcome(decide(cib, now, trail=False))
        for _ in range(2):
            result = decide_incrementally(cib, now, cache, trail=False)
            cache = result.cache
            if outcome(result.decision) != whole:
                different.append(path.stem)

    assert not different
