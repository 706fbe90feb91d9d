"""`plan`: what the live cluster shall do next."""

from clusterd.model.cluster import ClusterState
from clusterd.model.transition import Transition
from clusterd.policy.decide import decide
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.transition import to_transition


def plan(state: ClusterState) -> Transition:
    """Return what to do next, as a function of `state` alone.

    Equal input gives equal output. An empty plan means: all is as it can be until
    something happens, or until `recheck_wall`.
    """
    return to_transition(state, decide(to_cib(state), state.now_wall))
