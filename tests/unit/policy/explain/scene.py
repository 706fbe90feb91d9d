"""Decisions about small clusters, to be explained."""

from collections.abc import Sequence

from clusterd.model.cluster import ClusterState
from clusterd.policy.decide import Decision, decide
from clusterd.policy.explain.live_describer import LiveDescriber
from clusterd.policy.live.cib import to_cib
from clusterd.policy.world.resource import Resource


def decided(state: ClusterState) -> Decision:
    """Return the scheduler's decision for the state."""
    return decide(to_cib(state), state.now_wall)


def described(state: ClusterState) -> tuple[Decision, LiveDescriber]:
    """Return the scheduler's decision for the state, and its describer."""
    decision = decided(state)
    return decision, LiveDescriber(state, decision)


def leaf(decision: Decision, name: str) -> Resource:
    """Return a primitive or instance by its id."""
    return decision.world.by_id[name]


def everything(decision: Decision) -> Sequence[Resource]:
    """Return every primitive and instance."""
    return [each for top in decision.world.resources for each in top.leaves()]
