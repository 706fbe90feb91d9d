"""What the commands predict for the loss of a node is what a power cut then shows."""

from itertools import product

import pytest

from clusterd.analysis.scenario import scenario_from
from clusterd.policy.events import NodeChange, NodeEvent
from clusterd.policy.explain.hypothetical import apply_events
from clusterd.state.command import SetVote
from clusterd.state.replicated import Replicated
from clusterd.views.pair import awaits_tiebreaker, takeover_obstacle
from clusterd.wire.codec import to_data
from tests.cluster.harness import N1, N2, N3, WALL
from tests.cluster.pairs import KINDS, pair, power_off, problems, status

pytestmark = pytest.mark.variation_except_first

SETTINGS = {
    **KINDS,
    "fabric": KINDS["fence"].replace(
        "params:", "meta: {extra: {provides: unfencing}}, params:"
    ),
    "device for n2": KINDS["fence"].replace("n1 n2", "n2"),
}
THIRD_NODES = ("voter", "witness", "non-voter", "pending")


def add_third_node(world, kind):
    world.cut = {N3} if kind == "pending" else set()
    world.join(N3, through=N1, is_witness=kind == "witness")
    world.run(5.0)
    if kind == "non-voter":
        world.request(N1, SetVote(node=N3, has_vote=False))
    world.run(3.0)


@pytest.mark.long_except(
    "bare-None",
    "tiebreaker-None",
    "fence-None",
    "available-None",
    "fabric-None",
    "device for n2-None",
    "bare-voter",
    "tiebreaker-witness",
    "fence-non-voter",
    "available-pending",
)
@pytest.mark.parametrize(
    ("setting", "third"),
    [
        *((each, None) for each in SETTINGS),
        *product(KINDS, THIRD_NODES),
    ],
)
def test_failover_happens_exactly_if_it_was_predicted(setting, third):
    world = pair(SETTINGS[setting])
    if third:
        add_third_node(world, third)
    assert world.holders() == [N1]
    state = world.state(N2)
    simulated, _ = apply_events(
        state.view(has_quorum=True, now_wall=WALL),
        [NodeEvent(node=N1, change=NodeChange.FAIL)],
        [each for each in state.members if each.is_witness],
    )
    predictions = {
        "no-failover" not in problems(world, N2),
        takeover_obstacle(state) is None,
        simulated.has_quorum,
        *("needs_operator" not in e for e in status(world, N2).get("protection", ())),
    }

    power_off(world, N1)
    world.run(20.0)

    assert predictions == {bool(world.holders())}


@pytest.mark.parametrize("shared", [False, True])
def test_untested_tiebreaker_promises_no_failover(shared):
    world = pair(KINDS["tiebreaker"], shared=shared)
    state, shown = world.state(N2), status(world, N2)
    failure = [NodeEvent(node=N1, change=NodeChange.FAIL)]
    scenario = scenario_from(shown, to_data(state, Replicated))
    predictions = {
        not awaits_tiebreaker(state),
        "needs_operator" not in shown["protection"][0],
        scenario.run_scheduler(failure).state.has_quorum,
    }

    power_off(world, N1)
    world.run(20.0)

    assert predictions == {bool(world.holders())} == {shared}
