"""The rounds that the storm draws for two nodes, and what it requires of them."""

import pytest

from scripts.lab.storm import checks, pair, schedule
from scripts.lab.storm.commands import default_commands
from scripts.lab.storm.faults import PAIR_FAULTS
from scripts.lab.storm.workload import PAIR, PAIR_KINDS, pair_configuration

PLACEMENT = dict(zip(schedule.ROLES, ("n1", "n2", "n1", "n2"), strict=True))


def rounds(kind: str, count: int = 400) -> list[schedule.Plan]:
    choices = (default_commands(has_postgres=False), pair.default_faults(kind))
    return [pair.draw(kind, 1, e, PLACEMENT, choices) for e in range(1, count + 1)]


def injection(fault: str) -> schedule.Injection:
    return schedule.Injection(fault=fault, node="n1", peer="n2", delay=0, duration=1)


@pytest.mark.parametrize("kind", PAIR_KINDS)
def test_rounds_use_both_nodes_and_no_other(kind):
    plans = rounds(kind)
    faults = [each for plan in plans for each in plan.injections]

    assert {each.client for each in plans} == {each.node for each in faults} == {*PAIR}
    assert all({each.node, each.peer} == {*PAIR} for each in faults)
    assert ("share-lost" in {each.fault for each in faults}) == (kind == "storage")


def test_losses_take_turns_in_every_second_round():
    plans = rounds("bare", 8)[1::2]

    assert [each.command for each in plans] == 2 * ["idle-lost", "holder-lost"]
    assert [each.injections[0].node for each in plans] == 2 * ["n1", "n2"]


def test_storm_of_four_nodes_has_no_fault_of_a_pair():
    assert PAIR_FAULTS.keys().isdisjoint(schedule.default_faults(has_postgres=True))


def test_clones_are_expected_on_the_two_nodes_only():
    state = {"config": pair_configuration("bare"), "holds": {}, "nodes": PAIR}

    assert {each.hosts for each in checks.expectations(state)} == {frozenset(PAIR)}


def test_fencing_is_excused_by_a_partition_but_not_by_a_reboot():
    assert pair.check_fenced(["n2"], [injection("partition")]) == []
    assert pair.check_fenced(["n1"], [injection("reboot")]) == [
        "n1 was fenced for no reason"
    ]
