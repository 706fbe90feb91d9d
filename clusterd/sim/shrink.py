"""From a failing seed to a short story: leave out what is not needed.

Faults and wishes draw from dice of their own, so that any of them can be left out
and the others remain. What is tried is kept if the same law is still broken.
"""

from collections.abc import Callable
from dataclasses import replace

from clusterd.sim.run import Product, RunResult, run_scenario
from clusterd.sim.scenario import Omissions, Scenario

TRIES_MAX = 120
Evaluate = Callable[[Scenario], RunResult]


def shrink(scenario: Scenario, product: Product | None = None) -> RunResult:
    """Return the shortest story found of a seed that breaks a law."""
    return shrink_by(lambda each: run_scenario(each, product), scenario)


def shrink_by(
    evaluate: Evaluate, scenario: Scenario, tries: int = TRIES_MAX
) -> RunResult:
    """Return the verdict on the shortest variant of `scenario` that `judge` convicts.

    If it does not convict the scenario itself, return that verdict.
    """
    best = evaluate(scenario)
    if best.violation is None:
        return best
    invariant = best.violation.invariant
    # Nothing after the crime matters; what ends earlier is played faster.
    faults, wishes = range(1, best.faults + 1), range(1, best.user_actions + 1)
    todo = [*(("fault", each) for each in faults), *(("wish", w) for w in wishes)]
    size = max(1, len(todo) // 2)
    while todo and tries > 0:
        kept: list[tuple[str, int]] = []
        for start in range(0, len(todo), size):
            chunk = todo[start : start + size]
            tries -= 1
            shorter = _without(scenario, chunk)
            result = evaluate(shorter) if tries >= 0 else best
            is_same = (
                result.violation is not None and result.violation.invariant == invariant
            )
            if is_same and tries >= 0:
                scenario, best = shorter, result
            else:
                kept.extend(chunk)
        if size == 1 and len(kept) == len(todo):
            break  # Each of them is needed.
        todo, size = kept, max(1, size // 2)
    return best


def _without(scenario: Scenario, chunk: list[tuple[str, int]]) -> Scenario:
    cuts = scenario.omitted
    faults = {number for kind, number in chunk if kind == "fault"}
    wishes = {number for kind, number in chunk if kind == "wish"}
    left_out = Omissions(
        faults=cuts.faults | faults, user_actions=cuts.user_actions | wishes
    )
    return replace(scenario, omitted=left_out)
