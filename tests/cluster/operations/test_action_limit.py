"""`node-action-limit` bounds the agents that run at once on a node."""

from dataclasses import replace

import pytest

from tests.cluster.configured import apply, calls, loaded
from tests.cluster.harness import N1, World

pytestmark = pytest.mark.variation_except_first


def text(limit, clones, exclusive, *, stop_all):
    names = [f"c{n}" for n in range(clones)]
    resources = [*names, *(f"e{n}" for n in range(exclusive))]
    return f"""
    cluster: {{properties: {{node-action-limit: {limit}, stop-all: {stop_all}}}}}
    resources: {{{", ".join(f"{each}: {{agent: test:Echo}}" for each in resources)}}}
    clones: {{{", ".join(f"{each}s: {{resource: {each}}}" for each in names)}}}
    """


@pytest.mark.parametrize(
    ("limit", "clones", "exclusive", "at_once"),
    [
        pytest.param(0, 7, 0, 4, id="twice the cores"),
        pytest.param(0, 7, 6, 4 + 6, id="failover does not wait for clones"),
        pytest.param(3, 7, 6, 3, id="configured"),
        pytest.param(40, 7, 34, 40, id="configured above the defaults"),
    ],
)
def test_concurrent_starts_on_two_cores(limit, clones, exclusive, at_once):
    world = World()
    world.bootstrap(N1)
    computer = world.computers[N1]
    computer.settings = replace(computer.settings, cores=2)
    world.start(N1)
    world.run(2.0)
    apply(world, text(limit, clones, exclusive, stop_all="true"))

    computer.is_holding_back = True
    world.configure(N1, loaded(text(limit, clones, exclusive, stop_all="false")))
    world.run(1.0)

    assert len(calls(world, "start")) == at_once
    computer.is_holding_back = False
    for each in list(computer.results.values()):
        world.feed(N1, each)
    world.settle()
    assert len(computer.active) == clones + exclusive
