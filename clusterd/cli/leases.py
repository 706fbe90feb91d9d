"""How long a lost node keeps others from what it ran, as `safety` has it."""

from clusterd.model.fencing import FencingState
from clusterd.model.names import NodeName
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import parse_timing
from clusterd.state.held_resources import leased_resources, release_bound
from clusterd.state.replicated import Replicated


def lease_waits(state: Replicated, timing: str) -> dict[tuple[str, str], float | None]:
    """Return after how many seconds without a node each resource there is free.

    By (node, resource): when its lease is over, or the node fenced, if that was
    quicker the last time. None: only fencing frees it, and that was never measured.
    Nothing without the name of a profile.
    """
    if not timing:
        return {}
    profile = parse_timing(timing)
    found: dict[tuple[str, str], float | None] = {}
    for member in state.members:
        fenced = _fenced(state, member.name)
        known = [] if fenced is None else [profile.loss + fenced]
        for name, release in leased_resources(state, member.name).items():
            bound = release_bound(state, member, release)
            by_lease = [] if bound is None else [takeover_wait(profile, bound)]
            found[member.name, name] = min((*known, *by_lease), default=None)
    return found


def _fenced(state: Replicated, node: NodeName) -> float | None:
    """Return how many seconds its last fencing took, while there are devices."""
    if not state.configuration.has_fencing:
        return None
    times = (
        each.ended_wall - each.began_wall
        for each in reversed(state.fencings)
        if each.target == node
        and each.stops_resources
        and each.state is FencingState.SUCCEEDED
    )
    return next(times, None)
