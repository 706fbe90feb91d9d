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
    overrides: int = 0
    """The Raft ID of a member whose log may have had more (`OVERRIDE_FORMAT`)."""
    covers_term: int = 0
    """This log is past that member's, as long as that one ends in this term."""


Takeovers = tuple[Takeover, ...]
"""The latest takeovers of one log, oldest first."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Lineage:
    """What a member reports about its log; `leader_term` is 0 without a leader."""

    takeovers: Takeovers = ()
    leader_term: int = 0
    is_waiting: bool = False
    """It is one of two nodes, and commits nothing without the other."""
    served_wall: float | None = None
    """If it is the only voter of two nodes: the Unix time of its last event."""


def with_takeover(
    takeovers: Takeovers,
    raft_id: int,
    term: int,
    overrides: int = 0,
    covers_term: int = 0,
) -> Takeovers:
    """Return the list after one more takeover."""
    number = takeovers[-1].number + 1 if takeovers else 1
    added = Takeover(
        number=number,
        raft_id=raft_id,
        term=term,
        overrides=overrides,
        covers_term=covers_term,
    )
    return (*takeovers, added)[-TAKEOVERS_KEPT:]


def have_forked(ours: Takeovers, theirs: Takeovers) -> bool:
    """Tell whether each log has had a takeover that the other has not."""
    return any(a.number == b.number and a != b for a in ours for b in theirs)


def missed_override(raft_id: int, own: Takeovers, other: Takeovers) -> Takeover | None:
    """Return the latest takeover by which the `other` log overrode a member's own."""
    oldest = own[0].number if own else 0
    found = (e for e in reversed(other) if e.overrides and e.overrides == raft_id)
    return next((e for e in found if e.number >= oldest and e not in own), None)
