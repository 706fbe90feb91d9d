"""Compute when a node's lease to run resources expires, and when failover is safe.

Lease holder: a renewal counts from the time it was sent, once a majority of the voters
has acknowledged it. Exclusive resources run only while `now < base + lease`, and are
guaranteed to be gone `release` seconds later.

Coordinator: a voter stops acknowledging a session when it appends the eviction. Any
majority that the holder can collect intersects the majority that committed the
eviction, so the latest acknowledgement among those voters bounds the holder's base.
From then on the coordinator waits `takeover_wait`.

Clocks need no common offset, only rates within 1 +/- drift of real time: `takeover_wait
>= (lease + release) * (1 + drift) / (1 - drift)`.

Source: Gray and Cheriton, "Leases", 1989.
"""

from collections.abc import Iterable, Mapping

from clusterd.safety.timing import Timing

Voters = tuple[frozenset[int], ...]
"""The voter sets that each need a majority: one, or two during joint consensus."""


def takeover_wait(timing: Timing, release: float) -> float:
    """Return the seconds from the last acknowledgement until a safe takeover."""
    return (timing.lease + release) * (1 + timing.drift) / (1 - timing.drift)


def majority(size: int) -> int:
    """Return the size of a majority of `size` voters."""
    return size // 2 + 1


def has_majority(voters: Voters, agreeing: Iterable[int]) -> bool:
    """Tell whether `agreeing` is a majority of each voter set."""
    present = set(agreeing)
    return bool(voters) and all(
        voter_set and len(voter_set & present) >= majority(len(voter_set))
        for voter_set in voters
    )


def lease_base(voters: Voters, acked: Mapping[int, float]) -> float | None:
    """Return the latest send time that a majority has acknowledged, or None.

    `acked` gives, per voter, when the latest acknowledged renewal was sent, on the
    holder's clock.
    """
    oldest: float | None = None
    for voter_set in voters:
        base = _kth_newest(voter_set, acked)
        if base is None:
            return None
        oldest = base if oldest is None else min(oldest, base)
    return oldest


def _kth_newest(voter_set: frozenset[int], acked: Mapping[int, float]) -> float | None:
    times = sorted([acked[v] for v in voter_set if v in acked], reverse=True)
    need = majority(len(voter_set))
    return times[need - 1] if voter_set and len(times) >= need else None


def released_at(
    voters: Voters, last_acks: Mapping[int, float], timing: Timing, release: float
) -> float | None:
    """Return when an evicted session's resources are gone, on the caller's clock.

    `last_acks` gives, for each voter that has reported refusing the session, the latest
    time at which it can have acknowledged it. Returns None until a majority has
    reported.
    """
    if not has_majority(voters, last_acks):
        return None
    return max(last_acks.values()) + takeover_wait(timing, release)
