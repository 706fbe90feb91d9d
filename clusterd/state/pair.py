"""The replicated state of two nodes: suspended votes and the tie-breaker's round."""

from dataclasses import replace

from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.model.pair import pair_members
from clusterd.state.command import SetTiebreaker
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply, not_safe


def partner_of(state: Replicated, node: NodeName) -> Member | None:
    """Return the other node of a pair; None if `node` is not part of one."""
    others = [each for each in pair_members(state.full_members) if each.name != node]
    return others[0] if len(others) == 1 else None


def overridden_member(state: Replicated) -> Member | None:
    """Return the member that has not been heard since its log was overridden."""
    last = state.takeovers[-1] if state.takeovers else None
    if last is None or last.covers_term:
        return None
    return next((e for e in state.full_members if e.raft_id == last.overrides), None)


def set_tiebreaker(
    state: Replicated, command: SetTiebreaker
) -> tuple[Replicated, Reply]:
    """Replace the round, unless another command has replaced it first."""
    if command.replaces != (state.tiebreaker.token if state.tiebreaker else ""):
        return state, not_safe("the tie-breaker's round has changed")
    return replace(state, tiebreaker=command.round), Accepted(index=state.index)
