"""The configured constraints, and what operators wish beside them."""

from clusterd.model.cib import CibConstraint
from clusterd.model.cluster import ClusterState
from clusterd.policy.live.notation import score
from clusterd.policy.live.requests import Wish, wishes
from clusterd.policy.to_cib.constraints import constraint


def constraints(state: ClusterState) -> tuple[CibConstraint, ...]:
    """Return the configured constraints, then what operators wish: it is newest."""
    return (
        *map(constraint, state.configuration.constraints),
        *map(_wish, wishes(state)),
    )


def _wish(wish: Wish) -> CibConstraint:
    said = {"rsc": wish.resource, "node": wish.node, "score": score(wish.score)}
    if wish.is_promotion:
        said["role"] = "Promoted"
    return CibConstraint(kind="rsc_location", id=wish.id, attributes=said)
