"""How long a lost node keeps others from what it ran, as `safety` has it."""

from clusterd.model.fencing import FencingState
from clusterd.model.names import NodeName
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import parse_timing
from clusterd.state.held_resources import leased_resources, release_bound
from clusterd.state.replicated import Replicated


def lease_waits(state: Replicated, timing: str) -> dict[tuple[str, str], float | None]:
    """Return the failover delay in seconds for each (node, resource).

    It is the time from the loss of the node until the lease has expired, or until the
    node is fenced if its last fencing was faster. None: only fencing releases the
    resource, and it has never been timed. The result is empty without a timing profile.
    """
    if not timing:
        return {}
    profile = parse_timing(timing)
    waits: dict[tuple[str, str], float | None] = {}
    for member in state.members:
        fenced = _fenced(state, member.name)
        by_fencing = [] if fenced is None else [profile.loss + fenced]
        for name, release in leased_resources(state, member.name).items():
            bound = release_bound(state, member, release)
            by_lease = [] if bound is None else [takeover_wait(profile, bound)]
            waits[member.name, name] = min((*by_fencing, *by_lease), default=None)
    return waits


def _fenced(state: Replicated, node: NodeName) -> float | None:
    """Return how long the node's last fencing took, if fencing is configured."""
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
