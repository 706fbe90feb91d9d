"""Shrinking, with a scripted failure condition."""

from dataclasses import replace

from clusterd.sim.run import RunResult, Violation
from clusterd.sim.scenario import Scenario, draw
from clusterd.sim.shrink import shrink_by

NEEDED_FAULTS, NEEDED_ACTION = frozenset({3, 11}), 7


def evaluate(scenario: Scenario) -> RunResult:
    """Fail if two particular faults and one user action are all present."""
    out = scenario.omitted
    fails = not (NEEDED_FAULTS & out.faults) and NEEDED_ACTION not in out.user_actions
    broken = Violation(invariant="at-most-one", text="twice") if fails else None
    left = tuple(f"fault {each}" for each in range(1, 21) if each not in out.faults)
    actions = tuple(
        f"action{each}" for each in range(1, 21) if each not in out.user_actions
    )
    return RunResult(
        seed=scenario.seed,
        violation=broken,
        fingerprint="",
        lines=(*left, *actions),
        simulated=1.0,
        converged_in=0.0,
        faults=20,
        user_actions=20,
        requests=0,
        acknowledged=0,
        entries=0,
        events=0,
    )


def test_only_the_needed_faults_and_actions_remain() -> None:
    result = shrink_by(evaluate, draw(1, 3))

    assert result.violation is not None
    assert result.lines == ("fault 3", "fault 11", "action7")


def test_exhausted_tries_return_the_best_failure_so_far() -> None:
    result = shrink_by(evaluate, draw(1, 3), tries=3)

    assert result.violation is not None
    assert {"fault 3", "fault 11", "action7"} <= set(result.lines)


def test_passing_seed_is_unchanged() -> None:

    def always_pass(scenario: Scenario) -> RunResult:
        return replace(evaluate(scenario), violation=None)

    assert len(shrink_by(always_pass, draw(1, 3)).lines) == 40
