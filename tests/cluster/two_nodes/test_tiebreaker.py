"""Two nodes with a tie-breaker: the one that claims it continues."""

from dataclasses import replace

import pytest

from clusterd.model.membership import Proof
from clusterd.node.inputs import TiebreakerAnswered
from clusterd.state.command import Release
from clusterd.state.reply import Refused
from tests.cluster.configured import loaded
from tests.cluster.harness import N1, N2
from tests.cluster.pairs import (
    PREFERS,
    VIP,
    has_lease,
    keeps_lease,
    other,
    pair,
    power_off,
    problems,
    shut_down,
)

pytestmark = pytest.mark.variation_except_first

SHARE = "cluster: {properties: {tiebreaker: /mnt/share}}\n" + VIP % ""
EITHER = pytest.mark.parametrize("holder", [N1, N2])


class Faulty:
    """Storage whose agent always gives one answer."""

    def __init__(self, status):
        self._status = status

    def call(self, effect):
        return TiebreakerAnswered(
            correlation_id=effect.correlation_id, status=self._status, reason="EIO"
        )


def is_armed(world, name=N1):
    current = world.state(name).tiebreaker
    return current is not None and current.is_armed


@EITHER
def test_holder_keeps_its_lease_and_gains_quorum_when_the_idle_node_dies(holder):
    world = pair(SHARE + PREFERS % holder)
    assert is_armed(world)
    assert not problems(world, N1)
    power_off(world, other(holder))
    assert keeps_lease(world, holder, 10.0)
    assert world.leader() == holder
    world.start(other(holder))
    assert keeps_lease(world, holder, 10.0)
    assert is_armed(world), "a new round"
    assert "tiebreaker-failed" not in {note.name for _, _, note in world.notes}


@EITHER
def test_resource_fails_over_after_the_lease_of_the_holder(holder):
    world = pair(SHARE + PREFERS % holder)
    began = world.now
    power_off(world, holder)
    world.until(lambda: world.holders() == [other(holder)])
    assert world.computers[holder].leases[-1].until + 1.0 < world.now < began + 4.5


@EITHER
def test_holder_wins_a_partition(holder):
    world = pair(SHARE + PREFERS % holder)
    world.split = True
    assert keeps_lease(world, holder, 20.0)
    assert not has_lease(world, other(holder))
    assert (
        "has claimed the tie-breaker"
        in (problems(world, other(holder))["no-quorum"]["cause"])
    )
    confirm = Release(node=holder, session=1, proof=Proof.CONFIRMED)
    assert isinstance(world.request(other(holder), confirm), Refused)
    world.split = False
    assert keeps_lease(world, holder, 15.0)
    assert world.holders() == [holder]
    assert is_armed(world)


def test_holder_that_loses_the_storage_too_is_replaced_after_its_lease():
    world = pair(SHARE + PREFERS % N1)
    world.computers[N1].tiebreaker = Faulty(1)
    world.split = True
    world.until(lambda: N2 in world.holders())
    assert max(each.until for each in world.computers[N1].leases) + 1.0 < world.now


def test_short_gap_evicts_nobody_and_renews_the_round():
    world = pair(SHARE + PREFERS % N1)
    token = world.state(N1).tiebreaker.token
    world.split = True
    assert keeps_lease(world, N1, 2.4)
    world.split = False
    assert keeps_lease(world, N1, 5.0)
    assert not world.state(N1).takeovers
    assert is_armed(world)
    assert world.state(N1).tiebreaker.token != token


def test_separate_directories_are_reported_and_never_used():
    world = pair(SHARE + PREFERS % N1, shared=False)
    assert (
        "on n2: the round does not exist"
        in (problems(world, N1)["tiebreaker-unusable"]["cause"])
    )
    world.split = True
    assert keeps_lease(world, N1, 30.0)
    assert world.holders() == [N1]


def test_agent_that_always_succeeds_is_reported_and_never_used():
    world = pair(VIP % "" + PREFERS % N1)
    for each in world.computers.values():
        each.tiebreaker = Faulty(0)
    text = "nodes: {n1: {}, n2: {}}\n" + SHARE + PREFERS % N1
    world.configure(N1, loaded(text))
    world.run(30.0)
    assert not is_armed(world)
    assert "same result" in problems(world, N2)["tiebreaker-unusable"]["cause"]


def test_storage_that_both_have_lost_does_not_end_the_survivors_lease():
    world = pair(SHARE + PREFERS % N1)
    for each in world.computers.values():
        each.tiebreaker = Faulty(1)
    world.run(12.0)
    assert "EIO" in problems(world, N2)["tiebreaker-unusable"]["cause"]
    power_off(world, N2)
    assert keeps_lease(world, N1, 20.0)


def test_node_that_boots_alone_takes_over_only_if_it_missed_nothing():
    world = pair(SHARE + PREFERS % N1)
    for name in (N1, N2):
        power_off(world, name)
    world.start(N2)
    world.until(lambda: world.holders() == [N2], 20.0)
    power_off(world, N2)
    world.start(N1)
    world.run(60.0)
    assert not world.holders()
    assert "other node has claimed" in problems(world, N1)["no-quorum"]["cause"]


def test_round_from_before_a_planned_absence_cannot_be_claimed():
    world = pair(SHARE + PREFERS % N1)
    old_disk = replace(world.computers[N2].disk)
    shut_down(world, N2)
    power_off(world, N2)
    world.run(5.0)
    world.computers[N2].disk, world.split = old_disk, True
    world.start(N2)
    world.run(60.0)
    assert world.holders() == [N1]


def test_removed_property_returns_to_the_plain_pair():
    world = pair(SHARE + PREFERS % N1)
    world.configure(N1, loaded("nodes: {n1: {}, n2: {}}\n" + VIP % "" + PREFERS % N1))
    world.run(1.0)
    assert world.state(N2).tiebreaker is None


def test_configured_agent_is_called_with_the_location():
    text = "cluster: {properties: {tiebreaker: bucket, tiebreaker-agent: site:Lock}}\n"
    world = pair(text + VIP % "")
    current = world.state(N2).tiebreaker
    assert (current.agent, current.location) == ("ocf:site:Lock", "bucket")
    assert current.is_armed


def test_only_voter_has_its_round_at_once_also_after_a_recent_absence():
    """Without the round, it would wait for an operator after its next boot."""
    world = pair(SHARE + PREFERS % N1)

    def voters():
        current = world.state(N1).tiebreaker
        return len(current.voters) if current else 0

    for _ in range(2):
        shut_down(world, N2)
        power_off(world, N2)
        world.until(lambda: voters() == 1, 2.5)
        world.start(N2)
        world.until(lambda: voters() == 2, 20.0)
