"""The scheduler's entry point: compute the next actions from the cluster state."""

from clusterd.model.cluster import ClusterState
from clusterd.model.transition import Transition
from clusterd.policy.live.rollouts import decide_with_rollouts
from clusterd.policy.live.transition import build_transition


def plan(state: ClusterState) -> Transition:
    """Return the next transition, as a pure function of `state`.

    A transition without actions means that there is nothing to do until the state
    changes or `recheck_wall` is reached.
    """
    return build_transition(decide_with_rollouts(state))
