"""A few simulation seeds; `scripts/sim` runs many more."""

import functools
from collections.abc import Sequence
from dataclasses import replace

import pytest

from clusterd.model.configuration import NoQuorumPolicy
from clusterd.sim.mutants.catalog import MUTANTS
from clusterd.sim.run import RunResult, run_scenario
from clusterd.sim.scenario import Focus, Theme, draw
from clusterd.sim.seeds import run_seed, scenario_of
from clusterd.sim.tiebreaker import StorageKind
from clusterd.state.formats import FORMAT

FOUND_BUGS = (5, 27, 105)
"""Seeds that once found bugs.

A new member accepted messages for the removed one of its name (5), and a late monitor
hid a running process from the guard (105). What a seed does changes with the simulator,
so those bugs also have unit tests.
"""


def _some(seeds: Sequence[object], now: int) -> list[object]:
    """Mark all seeds after the first `now` as `long`."""
    later = [pytest.param(each, marks=pytest.mark.long) for each in seeds[now:]]
    return [*seeds[:now], *later]


def _play(seed: int, nodes: int = 3) -> RunResult:
    scenario = draw(seed, nodes, has_remotes=False)
    return run_scenario(replace(scenario, has_balancer=False))


_play_once = functools.cache(_play)


@pytest.mark.variation_except_first
@pytest.mark.parametrize("seed", _some([0, *FOUND_BUGS], 3))
def test_cluster_keeps_all_invariants_and_converges(seed: int) -> None:
    result = _play_once(seed)

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert result.faults > 3
    assert result.acknowledged > 10


@pytest.mark.variation
@pytest.mark.sim
@pytest.mark.parametrize(
    "focus",
    _some(
        [
            Focus.CHANGE_AROUND_PROBE,
            Focus.STALLED_LOG,
            Focus.BLOCKED_MOVE,
            Focus.HUNG_PLANNER,
            Focus.HUNG_RUNNER,
            Focus.HUNG_GUARD,
        ],
        1,
    ),
)
def test_one_kind_of_combined_fault_keeps_all_invariants(focus: Focus) -> None:
    """The mutants of each kind fail in such a scenario."""
    scenario = draw(7, 3, Theme.LEASES, has_remotes=False)

    result = run_scenario(replace(scenario, focus=focus, has_combinations=False))

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert result.faults > 1


@pytest.mark.sim
@pytest.mark.parametrize(
    "focus",
    _some(
        [
            Focus.LAGGING_REPLICA,
            Focus.CRASHED_PRIMARY,
            Focus.RESTARTED_PRIMARY,
            Focus.LOST_SUCCESSOR,
            Focus.FALSE_STOP,
        ],
        1,
    ),
)
def test_synchronous_database_keeps_all_invariants(focus: Focus) -> None:
    """The mutants about stops and promotions fail in such a scenario."""
    scenario = replace(
        draw(13, 3, Theme.SERVICES, has_remotes=False),
        focus=focus,
        is_synchronous=True,
        has_combinations=False,
        has_balancer=False,
    )
    assert scenario.has_database

    result = run_scenario(scenario)

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert result.faults > 1


@pytest.mark.variation_except("forgets-record")
@pytest.mark.sim
@pytest.mark.parametrize(
    "case",
    _some(
        [
            ("forgets-record", 26),
            ("counts-unrecorded-replica", 10),
            ("writes-alone-unrecorded", 90),
            ("records-lagging-replica", 44),
            ("assumes-its-setting", 26),
            ("skips-catch-up", 13),
            ("accepts-any-revision", 262),
        ],
        2,
    ),
    ids=lambda case: case[0],
)
def test_recorded_database_keeps_commits_where_a_mutant_fails(
    case: tuple[str, int],
) -> None:
    mutant, seed = case
    scenario = scenario_of(3, MUTANTS[mutant], seed)

    result = run_scenario(scenario)

    assert result.violation is None, "\n".join(result.lines[-60:])
    trace = "\n".join(result.lines)
    assert trace.count("commits are to wait for") > 3
    assert ("commits are to wait for []" in trace) == scenario.writes_alone
    assert ("then of all nodes" in trace) == (scenario.focus is Focus.ABSENT_REPLICA)


def test_same_seed_gives_the_same_run() -> None:
    first, second = _play_once(27), _play(27)

    assert first.fingerprint == second.fingerprint != _play_once(5).fingerprint
    assert first.events == second.events


@pytest.mark.sim
@pytest.mark.parametrize("seed", _some(range(40, 60), 0))
def test_more_three_node_seeds_pass(seed: int) -> None:
    result = _play(seed)

    assert result.violation is None, "\n".join(result.lines[-60:])


@pytest.mark.sim
@pytest.mark.parametrize("seed", _some(range(8), 1))
def test_two_node_seeds_pass(seed: int) -> None:
    result = _play(seed, nodes=2)

    assert result.violation is None, "\n".join(result.lines[-60:])


@pytest.mark.variation
@pytest.mark.sim
@pytest.mark.parametrize("seed", _some([4, 10, 1, 0, 2, 3, 5], 1))
def test_five_node_seeds_pass(seed: int) -> None:
    """Seed 10 once found that operations in a snapshot never reached the executor."""
    result = _play(seed, nodes=5)

    assert result.violation is None, "\n".join(result.lines[-60:])


@pytest.mark.long
@pytest.mark.sim
def test_lease_is_shortened_safely_while_its_holder_is_cut_off() -> None:
    """The mutants of the timing change fail in this scenario."""
    scenario = replace(
        draw(44, 3, Theme.LEASES, has_remotes=False), focus=Focus.TIMING_CHANGE
    )
    assert scenario.faster is not None

    result = run_scenario(scenario)

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert result.faults > 3


@pytest.mark.sim
@pytest.mark.parametrize("seed", _some([25, 17, 7, 14], 1))
def test_seeds_with_a_load_balancer_pass(seed: int) -> None:
    """Seed 17 has a witness and a promotable clone, and 14 has remote members."""
    result = run_scenario(draw(seed, 3))

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert any("the proxy loads" in line and "drain" in line for line in result.lines)


@pytest.mark.parametrize("seed", _some([87, 81, 80, 110], 0))
def test_seeds_with_remote_members_pass(seed: int) -> None:
    result = run_scenario(draw(seed, 3, has_remotes=True))

    assert result.violation is None
    assert any("node-lost: r" in line for line in result.lines)


@pytest.mark.sim
@pytest.mark.parametrize(
    "settings", _some([(True, True), (True, False), (False, True)], 1)
)
def test_pair_with_a_tiebreaker_or_availability_passes(
    settings: tuple[bool, bool],
) -> None:
    has_tiebreaker, chooses_availability = settings
    scenario = replace(
        draw(3, 2, Theme.LEASES, has_remotes=False),
        format=FORMAT,
        policy=NoQuorumPolicy.STOP,
        tiebreaker=StorageKind.SHARED if has_tiebreaker else None,
        chooses_availability=chooses_availability,
    )
    result = run_scenario(scenario)

    assert result.violation is None, "\n".join(result.lines[-60:])
    assert any("isolated:" in each for each in result.lines) == chooses_availability


@pytest.mark.variation
@pytest.mark.sim
def test_plans_for_commands_without_effect_are_no_violation() -> None:
    assert run_seed(3, "", 541351).violation is None
