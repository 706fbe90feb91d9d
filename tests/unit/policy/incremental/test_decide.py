"""Which resources an incremental decision recomputes and which it skips."""

from dataclasses import replace

from clusterd.model.cib import Block, Cib, CibConstraint
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.policy.incremental.decide import IncrementalDecision, decide_incrementally
from clusterd.policy.inject import inject
from tests.bench.loads import Scenario, load
from tests.cibs import read_cib

NOW = 1_800_000_000.0


def _quiet() -> Cib:
    return read_cib(load(3, 20, Scenario.QUIET))


def _after(old: Cib, new: Cib) -> IncrementalDecision:
    cache = decide_incrementally(old, NOW, None).cache
    assert cache is not None
    return decide_incrementally(new, NOW + 1, cache)


def _decided(result: IncrementalDecision) -> set[str]:
    return {each.id for each in result.decision.world.resources}


def _stopped(cib: Cib, name: str) -> Cib:
    block = Block(id="stop", pairs=(("target-role", "Stopped"),))
    resources = tuple(
        replace(each, meta=(block, *each.meta)) if each.id == name else each
        for each in cib.resources
    )
    return replace(cib, resources=resources)


def test_only_changed_resource_is_recomputed() -> None:
    cib = _quiet()

    result = _after(cib, _stopped(cib, "single1"))

    assert _decided(result) == {"single1"}
    assert [each.action.key for each in result.decision.graph.synapses] == [
        "single1_stop_0"
    ]


def test_colocated_resource_is_recomputed_too() -> None:
    names = {"rsc": "single2", "with-rsc": "single1", "score": "-1"}
    tie = CibConstraint(kind="rsc_colocation", id="tie", attributes=names)
    cib = replace(_quiet(), constraints=(tie,))

    result = _after(cib, _stopped(cib, "single1"))

    assert _decided(result) == {"single1", "single2"}


def test_lost_node_forces_full_decision() -> None:
    cib = _quiet()
    lost = NodeEvent(change=NodeChange.FAIL, node="node0")

    result = _after(cib, inject(cib, [lost], NOW))

    assert not result.skipped


def test_resource_with_pending_change_is_recomputed_each_time() -> None:
    cib = _quiet()
    stopping = _stopped(cib, "single1")
    first = _after(cib, stopping)

    second = decide_incrementally(stopping, NOW + 2, first.cache)

    assert _decided(second) == {"single1"}


def test_clock_going_backwards_forces_full_decision() -> None:
    cib = _quiet()
    cache = decide_incrementally(cib, NOW, None).cache

    result = decide_incrementally(cib, NOW - 1, cache)

    assert cache is not None
    assert not result.skipped
