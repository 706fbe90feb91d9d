"""`decide_again`: a decision that leaves out what has not changed."""

from dataclasses import dataclass

from clusterd.model.cib import Cib
from clusterd.policy.decide import Decision, decide, decision_time, run_phases
from clusterd.policy.incremental.cache import DecisionCache, StableResource
from clusterd.policy.incremental.dependencies import (
    Dependencies,
    FullDecisionRequiredError,
    find_dependencies,
)
from clusterd.policy.incremental.diff import changed_tops, same_global_config
from clusterd.policy.incremental.partial import partial_cib, skipped_resources
from clusterd.policy.incremental.stable import (
    facts_of_nodes,
    ignores_failures,
    is_local,
    stable_resources,
)
from clusterd.policy.interpreter import deep_recursion, gc_paused
from clusterd.policy.world.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class IncrementalDecision:
    """What was decided, and what the next decision may rely on."""

    decision: Decision
    """Its world holds the resources that were decided about, no others."""
    memory: DecisionCache | None
    """None: the next decision is about everything."""
    skipped: frozenset[str]
    """Top-level resources that nothing has to be done about, as before."""


def decide_incrementally(
    cib: Cib,
    now: float | None,
    memory: DecisionCache | None,
    *,
    trail: bool = True,
    sanitized: bool = False,
) -> IncrementalDecision:
    """Decide what shall be done, about what changed since `memory` if that suffices.

    Actions, their order, summary and recheck are those of `decide(cib, now)`.
    """
    when = decision_time(cib, now)
    if memory is not None and memory.sanitized is sanitized and when >= memory.now:
        try:
            return _decide_partially(cib, when, memory, trail=trail)
        except FullDecisionRequiredError:
            pass
    decision = decide(cib, when, trail=trail, sanitized=sanitized)
    return IncrementalDecision(
        decision=decision, memory=_build_cache(decision), skipped=frozenset()
    )


def _build_cache(decision: Decision) -> DecisionCache | None:
    """Return the memory of a decision about everything, if it is of use."""
    w = decision.world
    if not is_local(w) or not ignores_failures(w.cib):
        return None
    try:
        dependencies = find_dependencies(w.cib)
    except FullDecisionRequiredError:
        return None
    rest = dict(stable_resources(decision, dependencies))
    return _new_cache(w, w.cib, dependencies, rest) if rest else None


def _new_cache(
    w: World, cib: Cib, dependencies: Dependencies, rest: dict[str, StableResource]
) -> DecisionCache:
    return DecisionCache(
        cib=cib,
        now=w.now,
        sanitized=w.sanitized,
        dependencies=dependencies,
        nodes=facts_of_nodes(w),
        fencing=(w.fence_devices, w.unfencing),
        stable=rest,
    )


def _decide_partially(
    cib: Cib, now: float, memory: DecisionCache, *, trail: bool
) -> IncrementalDecision:
    """Decide about what changed or is unsettled. Raises Doubt if that will not do."""
    old = memory.cib
    if not same_global_config(old, cib):
        raise FullDecisionRequiredError
    dependencies = memory.dependencies
    if old.resources != cib.resources or old.constraints != cib.constraints:
        dependencies = find_dependencies(cib)
    changed = changed_tops(old, cib, memory.dependencies, dependencies)
    unstable = {r.id for r in cib.resources if r.id not in memory.stable}
    tops = dependencies.with_connected(changed | unstable | dependencies.fencing)
    rest = skipped_resources(cib, tops, dependencies, memory.stable)
    w = World(
        cib=partial_cib(cib, tops, dependencies),
        now=now,
        trail=trail,
        sanitized=memory.sanitized,
    )
    with deep_recursion(), gc_paused(collect_first=False):
        decision = run_phases(w, rest.assign)
    _check(w, memory, order_ambiguous=rest.order_ambiguous)
    left_out = frozenset(r.id for r in cib.resources if r.id not in tops)
    stays = {name: memory.stable[name] for name in left_out}
    stays.update(stable_resources(decision, dependencies))
    return IncrementalDecision(
        decision=decision,
        memory=_new_cache(w, cib, dependencies, stays),
        skipped=left_out,
    )


def _check(w: World, memory: DecisionCache, *, order_ambiguous: bool) -> None:
    """Raise Doubt if the part turned out to matter to the others, or they to it."""
    if (
        not is_local(w)
        or facts_of_nodes(w) != memory.nodes
        or (w.fence_devices, w.unfencing) != memory.fencing
        or (order_ambiguous and w.balanced)
    ):
        raise FullDecisionRequiredError
