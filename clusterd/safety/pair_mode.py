"""The modes of a node in a pair, and what it may do in each.

`mode_of` is the only place that decides whether a node may act without its peer.
docs/explanation/pairs.md shows the table, and tests/model/pair.pml is a model of it.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import Enum


class Vote(Enum):
    """This node's place among the Raft voters that it has applied."""

    NONE = "none"
    SHARED = "shared"
    ONLY = "only"


class Round(Enum):
    """The armed round of the tie-breaker in this node's log, applied or appended."""

    NONE = "none"
    OPEN = "open"
    WON = "won"
    LOST = "lost"


@dataclass(frozen=True, slots=True, kw_only=True)
class PairFacts:
    """What a node knows about itself and its peer."""

    is_removed: bool
    """A member has reported its removal, and it has no session from before."""
    is_pair: bool
    is_superseded: bool
    """The peer has reported a takeover that this node's log lacks."""
    vote: Vote
    is_checked: bool
    """Since its boot, it has made sure that the peer has not continued without it."""
    hears_peer: bool
    """The peer sends heartbeats, and is not stalled (`no_quorum.stall`)."""
    is_settled: bool
    """It has left the voters, or the peer is online and no vote is about to change."""
    round: Round
    is_changing: bool
    """Its log ends in an unfinished change of the voters, or an unwritten snapshot."""
    is_synced: bool
    """It has been in sync with a leader since the daemon started, or before that
    in a session that it still has."""
    is_in_every_majority: bool
    """Nothing is committed without it, by any change in its log."""


class Mode(Enum):
    """The rows of the table. The values appear in `status`."""

    REMOVED = "removed"
    NO_PAIR = "no-pair"
    SUPERSEDED = "superseded"
    ASKING = "asking"
    SETTLING = "settling"
    NO_VOTE = "no-vote"
    ONLY_VOTER = "only-voter"
    PAIRED = "paired"
    ROUND_LOST = "round-lost"
    ROUND_OPEN = "round-open"
    CHANGING = "changing"
    STARTED_ALONE = "started-alone"
    SURVIVOR = "survivor"


class Way(Enum):
    """The ways to continue without a silent peer."""

    CHECK = "check"
    """Its round exists, a fence device reports the peer off, or neither is set up."""
    CLAIM = "claim"
    """It has won the round."""
    FENCING = "fencing"
    CONFIRMATION = "confirm-off"
    OVERRIDE = "override"
    """`confirm-off --override quorum`, which gives up what only the peer's log has."""


class Exit(Enum):
    """What a daemon does after SIGTERM."""

    AT_ONCE = "exits"
    WAIT = "waits"
    SUSPEND_VOTE = "gives up its vote"


@dataclass(frozen=True, slots=True)
class Rule:
    """One row: its condition, and what the node may do."""

    applies: Callable[[PairFacts], bool]
    ways: tuple[Way, ...] = ()
    obstacle: str = ""
    """Why it does not simply fence a silent peer and continue."""
    may_renew_alone: bool = False
    may_restart: bool = False
    """While it renews its own lease, it restarts failed resources in place."""
    may_lead: bool = True
    """Nothing starts on a node that has booted until a leader has admitted it."""
    exit: Exit = Exit.AT_ONCE


_MAY_LACK = "so the other node may have committed changes that it lacks"
TABLE: Mapping[Mode, Rule] = {
    Mode.REMOVED: Rule(lambda f: f.is_removed, may_lead=False),
    Mode.NO_PAIR: Rule(lambda f: not f.is_pair, may_renew_alone=True),
    Mode.SUPERSEDED: Rule(
        lambda f: f.is_superseded,
        (Way.OVERRIDE,),
        "the other node has continued without this one",
        may_lead=False,
    ),
    Mode.ASKING: Rule(
        lambda f: f.vote is Vote.ONLY and not f.is_checked,
        (Way.CHECK, Way.CONFIRMATION),
        "this node has booted, and the other may have continued while it was off",
        may_renew_alone=True,
        may_lead=False,
    ),
    Mode.SETTLING: Rule(
        lambda f: f.hears_peer and not f.is_settled,
        may_renew_alone=True,
        exit=Exit.WAIT,
    ),
    Mode.NO_VOTE: Rule(
        lambda f: f.vote is Vote.NONE,
        (Way.OVERRIDE,),
        "this node has no vote, so the other may have continued without it",
    ),
    Mode.ONLY_VOTER: Rule(lambda f: f.vote is Vote.ONLY, may_renew_alone=True),
    Mode.PAIRED: Rule(
        lambda f: f.hears_peer, may_renew_alone=True, exit=Exit.SUSPEND_VOTE
    ),
    Mode.ROUND_LOST: Rule(
        lambda f: f.round is Round.LOST,
        (Way.OVERRIDE,),
        "the other node has claimed the tie-breaker, and may have continued",
    ),
    Mode.ROUND_OPEN: Rule(
        lambda f: f.round is Round.OPEN,
        (Way.OVERRIDE,),
        "this node has not claimed the tie-breaker",
    ),
    Mode.CHANGING: Rule(
        lambda f: f.is_changing,
        (Way.OVERRIDE,),
        f"a change of the voters is unfinished on this node, {_MAY_LACK}",
        may_renew_alone=True,
        may_restart=True,
    ),
    Mode.STARTED_ALONE: Rule(
        lambda f: not f.is_synced,
        (Way.CLAIM, Way.OVERRIDE),
        f"this node has not seen a Raft leader since it started, {_MAY_LACK}",
        may_renew_alone=True,
    ),
    Mode.SURVIVOR: Rule(
        lambda _: True,
        (Way.CLAIM, Way.FENCING, Way.CONFIRMATION),
        may_renew_alone=True,
        may_restart=True,
    ),
}
"""The first row that applies gives the mode."""


def mode_of(facts: PairFacts, table: Mapping[Mode, Rule] = TABLE) -> Mode:
    """Return the mode of a node."""
    return next(mode for mode, rule in table.items() if rule.applies(facts))


def renews_alone(facts: PairFacts, table: Mapping[Mode, Rule] = TABLE) -> bool:
    """Tell whether no other node can act on the end of this node's lease."""
    return (
        table[mode_of(facts, table)].may_renew_alone
        and facts.is_in_every_majority
        and facts.round in (Round.NONE, Round.WON)
        and not facts.is_superseded
    )
