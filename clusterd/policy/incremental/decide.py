"""Run the scheduler on the changed resources only, or fall back to a full run."""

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
    ignores_failures,
    is_local,
    node_facts,
    stable_resources,
)
from clusterd.policy.interpreter import deep_recursion, gc_paused
from clusterd.policy.world.world import World


@dataclass(frozen=True, slots=True, kw_only=True)
class IncrementalDecision:
    """A decision, with the cache for the next one."""

    decision: Decision
    """Its working set contains only the resources that were recomputed."""
    cache: DecisionCache | None
    """None if the next decision must be a full one."""
    skipped: frozenset[str]
    """The top-level resources that were skipped because they are stable."""


def decide_incrementally(
    cib: Cib,
    now: float | None,
    cache: DecisionCache | None,
    *,
    trail: bool = True,
    sanitized: bool = False,
) -> IncrementalDecision:
    """Recompute what has changed since `cache`, or everything if that is unsafe.

    The actions, their order, the summary and the recheck time equal those of
    `decide(cib, now)`.
    """
    when = decision_time(cib, now)
    if cache is not None and cache.sanitized is sanitized and when >= cache.now:
        try:
            return _decide_partially(cib, when, cache, trail=trail)
        except FullDecisionRequiredError:
            pass
    decision = decide(cib, when, trail=trail, sanitized=sanitized)
    return IncrementalDecision(
        decision=decision, cache=_build_cache(decision), skipped=frozenset()
    )


def _build_cache(decision: Decision) -> DecisionCache | None:
    """Return the cache for a full decision, or None if nothing can be skipped."""
    w = decision.world
    if w.without_partner or not is_local(w) or not ignores_failures(w.cib):
        return None
    try:
        dependencies = find_dependencies(w.cib)
    except FullDecisionRequiredError:
        return None
    stable = dict(stable_resources(decision, dependencies))
    return _new_cache(w, w.cib, dependencies, stable) if stable else None


def _new_cache(
    w: World, cib: Cib, dependencies: Dependencies, stable: dict[str, StableResource]
) -> DecisionCache:
    return DecisionCache(
        cib=cib,
        now=w.now,
        sanitized=w.sanitized,
        dependencies=dependencies,
        nodes=node_facts(w),
        fencing=(w.fence_devices, w.unfencing),
        stable=stable,
    )


def _decide_partially(
    cib: Cib, now: float, cache: DecisionCache, *, trail: bool
) -> IncrementalDecision:
    """Recompute changed and unstable resources. Raises FullDecisionRequiredError."""
    old = cache.cib
    if not same_global_config(old, cib):
        raise FullDecisionRequiredError
    dependencies = cache.dependencies
    if old.resources != cib.resources or old.constraints != cib.constraints:
        dependencies = find_dependencies(cib)
    changed = changed_tops(old, cib, cache.dependencies, dependencies)
    unstable = {r.id for r in cib.resources if r.id not in cache.stable}
    tops = dependencies.with_connected(changed | unstable | dependencies.fencing)
    others = skipped_resources(cib, tops, dependencies, cache.stable)
    w = World(
        cib=partial_cib(cib, tops, dependencies),
        now=now,
        trail=trail,
        sanitized=cache.sanitized,
    )
    with deep_recursion(), gc_paused(collect_first=False):
        decision = run_phases(w, others.assign)
    _check(w, cache, order_ambiguous=others.order_ambiguous)
    skipped = frozenset(r.id for r in cib.resources if r.id not in tops)
    stable = {name: cache.stable[name] for name in skipped}
    stable.update(stable_resources(decision, dependencies))
    return IncrementalDecision(
        decision=decision,
        cache=_new_cache(w, cib, dependencies, stable),
        skipped=skipped,
    )


def _check(w: World, cache: DecisionCache, *, order_ambiguous: bool) -> None:
    """Require a full decision if the recomputed and skipped resources interact."""
    if (
        w.without_partner
        or not is_local(w)
        or node_facts(w) != cache.nodes
        or (w.fence_devices, w.unfencing) != cache.fencing
        or (order_ambiguous and w.balanced)
    ):
        raise FullDecisionRequiredError
