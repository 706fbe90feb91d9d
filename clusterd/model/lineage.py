"""The lineage of a Raft log: the takeovers that replaced it without a quorum.

Raft assumes that committed logs never differ. A takeover can break that, so members
compare their lineages (`no_quorum.divergence`).
"""

from dataclasses import dataclass

TAKEOVERS_KEPT = 4
"""A member lags by one at most: it has to catch up and vote, or be removed, before
the next one is possible."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Takeover:
    """A two-node takeover or `cluster recover`: `raft_id` became the only voter.

    `number` counts the takeovers of this log from 1. `term` is the first new term.
    """

    number: int
    raft_id: int
    term: int


Takeovers = tuple[Takeover, ...]
"""The latest takeovers of one log, oldest first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Lineage:
    """What a member reports about its log; `leader_term` is 0 without a leader."""

    takeovers: Takeovers = ()
    leader_term: int = 0


def with_takeover(takeovers: Takeovers, raft_id: int, term: int) -> Takeovers:
    """Return the list after one more takeover."""
    number = takeovers[-1].number + 1 if takeovers else 1
    added = Takeover(number=number, raft_id=raft_id, term=term)
    return (*takeovers, added)[-TAKEOVERS_KEPT:]


def have_forked(ours: Takeovers, theirs: Takeovers) -> bool:
    """Tell whether each log has had a takeover that the other has not."""
    return any(a.number == b.number and a != b for a in ours for b in theirs)
