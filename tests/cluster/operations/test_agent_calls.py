"""Agents get the calls that Pacemaker makes, also across changes of coordinator."""

from dataclasses import replace

import pytest

from tests.traces.expectations import mismatch
from tests.traces.in_memory import InMemory
from tests.traces.scenarios import SCENARIOS, Scenario, play
from tests.traces.service import Call
from tests.traces.steps import steps_of

pytestmark = pytest.mark.variation_except_first

EVERY_STEP = range(100)
SWITCHOVER = Scenario("switchover", "promote", "n2", "success", "undisturbed")


def scenarios(*in_gate):
    """Parametrize with all scenarios; those with other endings are `long`."""
    cases = [
        pytest.param(
            each, marks=() if str(each).endswith(in_gate) else pytest.mark.long
        )
        for each in SCENARIOS
    ]
    return pytest.mark.parametrize("scenario", cases, ids=str)


@scenarios("success.score", "failure.undisturbed", "timeout.standby")
def test_calls_match_pacemaker(scenario):
    found = mismatch(scenario, play(scenario, InMemory()))

    assert not found, found


@pytest.mark.variation
@scenarios(
    "switchover.promote.failure.undisturbed",
    "primary_error.stop.success.standby",
    "replica_crash.start.failure.undisturbed",
    "migration.migrate_from.failure.undisturbed",
)
def test_calls_match_with_a_hand_over_at_every_step(scenario):
    calls = play(scenario, InMemory(hand_overs=EVERY_STEP))

    found = mismatch(scenario, calls, has_hand_over=True)
    assert not found, found


@pytest.mark.long
@pytest.mark.parametrize(
    "scenario",
    [
        replace(SWITCHOVER, outcome="failure"),
        Scenario("primary_error", "demote", "n1", "success", "undisturbed"),
        Scenario("primary_crash", "post-demote", "n2", "success", "undisturbed"),
        Scenario("migration", "migrate_to", "n1", "success", "undisturbed"),
    ],
    ids=str,
)
def test_calls_match_with_one_hand_over_at_any_step(scenario):
    play(scenario, undisturbed := InMemory())
    assert undisturbed.steps

    for step in range(undisturbed.steps):
        calls = play(scenario, InMemory(hand_overs=[step]))
        found = mismatch(scenario, calls, has_hand_over=True)
        assert not found, f"step {step}: {found}"


@pytest.mark.variation
def test_comparison_rejects_any_missing_or_overtaken_call():
    calls = play(SWITCHOVER, InMemory())
    assert not mismatch(SWITCHOVER, calls, has_hand_over=True)

    for call in calls[:-1]:
        others = [each for each in calls if each is not call]
        late = replace(call, ended=calls[-1].ended)
        assert mismatch(SWITCHOVER, others, has_hand_over=True), call
        assert mismatch(SWITCHOVER, [*others, late], has_hand_over=True), call


@pytest.mark.parametrize(
    ("order", "expected"),
    [
        ("pre-stop:n2 pre-demote:n2 pre-stop:n1 pre-demote:n1", ["n1,n2", "n1,n2"]),
        ("pre-stop:n2 pre-demote:n1 pre-stop:n1", ["n2", "n1", "n1"]),
        ("pre-stop:n2 stop:n2 pre-stop:n1", ["n2", "n2", "n1"]),
    ],
)
def test_only_pre_notifications_of_different_nodes_interleave(order, expected):
    calls = [
        Call("db", *each.split(":"), lists="", began=began, status=0)
        for began, each in enumerate(order.split())
    ]

    assert [each.nodes for each in steps_of(calls)] == expected
