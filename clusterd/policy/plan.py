"""Compute the next transition of the live cluster."""

from clusterd.model.cluster import ClusterState
from clusterd.model.transition import Transition
from clusterd.policy.decide import decide
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.transition import to_transition


def plan(state: ClusterState) -> Transition:
    """Return the next transition, as a pure function of `state`.

    A transition without actions means that there is nothing to do until the state
    changes or `recheck_wall` is reached.
    """
    return to_transition(state, decide(to_cib(state), state.now_wall))
