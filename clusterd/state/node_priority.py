"""Node priorities, which decide the survivor of a fencing race."""

from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.model.pair import pair_members
from clusterd.state.activity import is_active, is_promoted
from clusterd.state.held_resources import leased_resources
from clusterd.state.replicated import Replicated


def node_priorities(state: Replicated) -> dict[NodeName, int]:
    """Return the sum of the priorities of the active resources on each node.

    A promoted instance adds one, as with Pacemaker's `priority-fencing-delay`.
    """
    sums = dict.fromkeys((each.name for each in state.members), 0)
    for primitive in state.configuration.primitives():
        top = state.configuration.top_of(primitive.name) or primitive
        priority = primitive.meta.priority or top.meta.priority or 0
        if primitive.agent.is_fence:
            continue  # A device's priority is the order in which it is tried.
        for node in sums:
            history = state.status.of(node, primitive.name)
            if is_active(history):
                sums[node] += priority + is_promoted(history)
    return sums


def preferred_survivor(state: Replicated) -> NodeName:
    """Return the full member with the highest priority, then most leased resources."""
    priorities = node_priorities(state)

    def weight(member: Member) -> tuple[int, int, int]:
        leased = leased_resources(state, member.name)
        return priorities[member.name], len(leased), -member.raft_id

    return max(pair_members(state.full_members) or state.full_members, key=weight).name
