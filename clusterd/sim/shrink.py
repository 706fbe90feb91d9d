"""Minimize a failing simulation by omitting faults and user actions.

Each fault and action has its own random stream, so omitting one does not change the
others. An omission is kept if the same invariant is still violated.
"""

from collections.abc import Callable
from dataclasses import replace

from clusterd.sim.run import Product, RunResult, run_scenario
from clusterd.sim.scenario import Omissions, Scenario

TRIES_MAX = 120
Evaluate = Callable[[Scenario], RunResult]


def shrink(scenario: Scenario, product: Product | None = None) -> RunResult:
    """Return the result of the smallest failing variant found."""
    return shrink_by(lambda each: run_scenario(each, product), scenario)


def shrink_by(
    evaluate: Evaluate, scenario: Scenario, tries: int = TRIES_MAX
) -> RunResult:
    """Return the result of the smallest variant that still fails `evaluate`.

    If the scenario itself passes, return its result.
    """
    best = evaluate(scenario)
    if best.violation is None:
        return best
    invariant = best.violation.invariant
    # Only faults and actions before the violation matter.
    faults, actions = range(1, best.faults + 1), range(1, best.user_actions + 1)
    todo = [*(("fault", each) for each in faults), *(("action", w) for w in actions)]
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
    before = scenario.omitted
    faults = {number for kind, number in chunk if kind == "fault"}
    actions = {number for kind, number in chunk if kind == "action"}
    omitted = Omissions(
        faults=before.faults | faults, user_actions=before.user_actions | actions
    )
    return replace(scenario, omitted=omitted)
