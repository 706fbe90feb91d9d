"""The storm's rounds are reproducible and independent of each other."""

from collections import Counter

import pytest

from scripts.lab.storm import checks
from scripts.lab.storm.commands import COMMANDS, Context
from scripts.lab.storm.faults import FAULTS, Reach
from scripts.lab.storm.schedule import ROLES, SCENARIOS, default_faults, draw
from scripts.lab.storm.workload import first_configuration, with_changes

PLACEMENT = dict(zip(ROLES, ("n1", "n2", "n3", "n2"), strict=True))


def plans(seed, numbers, placement=PLACEMENT):
    return [draw(seed, e, placement, list(COMMANDS), list(FAULTS)) for e in numbers]


def test_round_depends_only_on_the_seed_and_its_number():
    assert plans(7, range(1, 13))[-1] == plans(7, [12])[0] != plans(8, [12])[0]


def test_placement_changes_only_the_nodes():
    def without_nodes(found):
        return [
            (
                p.command,
                p.position,
                [(e.fault, e.delay, e.duration) for e in p.injections],
            )
            for p in found
        ]

    elsewhere = plans(1, range(200), dict.fromkeys(ROLES, "n3"))

    assert without_nodes(elsewhere) == without_nodes(plans(1, range(200)))


def test_many_rounds_draw_every_command_and_fault():
    found = plans(1, range(600))

    assert {each.command for each in found} == set(COMMANDS)
    assert {e.fault for plan in found for e in plan.injections} == set(FAULTS)


def names(numbers, faults):
    placement = {**PLACEMENT, "pg": "n1"}
    return [draw(1, e, placement, list(COMMANDS), faults).command for e in numbers]


def test_sixty_rounds_with_postgresql_run_each_scenario_three_times():
    counts = Counter(names(range(1, 61), default_faults(has_postgres=True)))

    assert min(counts[each] for each in SCENARIOS) == 3


def test_scenarios_change_none_of_the_first_four_rounds():
    faults = default_faults(has_postgres=False)

    found = [draw(1, e, PLACEMENT, list(COMMANDS), faults) for e in range(1, 5)]

    assert found == plans(1, range(1, 5))


def test_storm_without_postgresql_runs_only_the_scenarios_that_need_none():
    found = set(names(range(1, 51), default_faults(has_postgres=False)))

    assert found & set(SCENARIOS) == {
        "stop-overruns",
        "stop-overruns-isolated",
        "administrator",
    }


def test_scenarios_fill_all_rounds_if_no_other_fault_is_chosen():
    chosen = ["data-disk-full", "replica-lags"]

    assert names(range(1, 5), chosen) == chosen * 2


def test_faults_hit_different_nodes_and_last_only_while_a_majority_works():
    for plan in plans(1, range(600)):
        faults = plan.injections
        silencing = [e for e in faults if FAULTS[e.fault].reach is not Reach.NONE]

        assert len({each.node for each in faults}) == len(faults)
        assert len(silencing) < 2 or all(e.duration is not None for e in faults)


@pytest.mark.parametrize("name", COMMANDS)
def test_command_ends_with_the_resources_and_holds_that_it_began_with(name):
    def structure(state):
        expected = checks.expectations(state)
        return {(e.resource, e.parent, e.hosts) for e in expected}, state["holds"]

    first = state = {
        "version": 1,
        "config": first_configuration(),
        "holds": {},
        "file": "first",
        "timing": "fast",
    }
    context = Context(state=first, label="v1", node="n1", other="n2")

    for step in COMMANDS[name].steps(context):
        state = with_changes(state, step.changes)

    assert structure(state) == structure(first)
