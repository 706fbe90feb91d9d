"""Leaving out what is not needed, with a judge made by hand."""

from dataclasses import replace

from clusterd.sim.run import RunResult, Violation
from clusterd.sim.scenario import Scenario, draw
from clusterd.sim.shrink import shrink_by

GUILTY_FAULTS, GUILTY_WISH = frozenset({3, 11}), 7


def judge(scenario: Scenario) -> RunResult:
    """Convict if two certain faults and a wish come together."""
    out = scenario.omitted
    is_guilty = not (GUILTY_FAULTS & out.faults) and GUILTY_WISH not in out.user_actions
    broken = Violation(invariant="at-most-one", text="twice") if is_guilty else None
    left = tuple(f"fault {each}" for each in range(1, 21) if each not in out.faults)
    wishes = tuple(
        f"wish {each}" for each in range(1, 21) if each not in out.user_actions
    )
    return RunResult(
        seed=scenario.seed,
        violation=broken,
        fingerprint="",
        lines=(*left, *wishes),
        simulated=1.0,
        converged_in=0.0,
        faults=20,
        user_actions=20,
        requests=0,
        acknowledged=0,
        entries=0,
        events=0,
    )


def test_only_what_is_needed_is_left() -> None:
    """Two faults and a wish of twenty each."""
    result = shrink_by(judge, draw(1, 3))

    assert result.violation is not None
    assert result.lines == ("fault 3", "fault 11", "wish 7")


def test_without_time_the_best_story_so_far_is_told() -> None:
    """It must still be a story of the same crime."""
    result = shrink_by(judge, draw(1, 3), tries=3)

    assert result.violation is not None
    assert {"fault 3", "fault 11", "wish 7"} <= set(result.lines)


def test_an_innocent_seed_stays_as_it_is() -> None:
    """There is nothing to be told."""

    def acquit(scenario: Scenario) -> RunResult:
        return replace(judge(scenario), violation=None)

    assert len(shrink_by(acquit, draw(1, 3)).lines) == 40
