"""Whole clusters in virtual time: a few seeds here, hundreds by `scripts/sim`."""

from collections.abc import Sequence

import pytest

from clusterd.sim.run import RunResult, run_scenario
from clusterd.sim.scenario import draw

FOUND_BUGS = (5, 27, 105)
"""Seeds near which bugs were found: a vanished member's mail was read by the one that
came in its place (5), a monitor ordered too late hid a running process from its guard
(105). What exactly each plays changes with the simulator; the bugs have unit tests."""


def _some(seeds: Sequence[int], now: int) -> list[object]:
    """Leave all but the first ones to who has minutes: `--long`."""
    later = [pytest.param(each, marks=pytest.mark.long) for each in seeds[now:]]
    return [*seeds[:now], *later]


def _play(seed: int, nodes: int = 3) -> RunResult:
    return run_scenario(draw(seed, nodes))


@pytest.mark.parametrize("seed", [0, *FOUND_BUGS])
def test_a_cluster_keeps_every_law_and_comes_to_rest(seed: int) -> None:
    """Laws: clusterd/sim/README.md; faults and wishes are drawn from the seed."""
    result = _play(seed)

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert result.faults > 3
    assert result.acknowledged > 10


@pytest.mark.sim
@pytest.mark.parametrize("seed", [16643, 17063])
def test_a_node_that_is_back_keeps_its_power(seed: int) -> None:
    """A fencing was committed two minutes late; a watchdog was unknown to the log."""
    assert _play(seed).violation is None


def test_the_same_seed_is_the_same_run() -> None:
    """A failure that cannot be repeated cannot be understood."""
    first, second = _play(4), _play(4)

    assert first.fingerprint == second.fingerprint != _play(8).fingerprint
    assert first.events == second.events


@pytest.mark.sim
@pytest.mark.parametrize("seed", _some(range(40, 60), 2))
def test_twenty_more_clusters(seed: int) -> None:
    """The same law, for the tier that has time."""
    result = _play(seed)

    assert result.violation is None, "\n".join(result.lines[-60:])


@pytest.mark.sim
@pytest.mark.parametrize("seed", _some(range(8), 2))
def test_clusters_of_two(seed: int) -> None:
    """Without a witness the survivor fences the other one, and goes on alone."""
    result = _play(seed, nodes=2)

    assert result.violation is None, "\n".join(result.lines[-60:])


@pytest.mark.sim
@pytest.mark.parametrize("seed", _some([10, 1, 0, 2, 3, 4, 5], 1))
def test_clusters_of_five(seed: int) -> None:
    """Majorities of three behave like those of two.

    Seed 10 once did not come to rest: a node that was far behind got its orders
    with a snapshot, and nobody told its executor.
    """
    result = _play(seed, nodes=5)

    assert result.violation is None, "\n".join(result.lines[-60:])
