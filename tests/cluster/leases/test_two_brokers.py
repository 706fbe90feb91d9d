"""Two RabbitMQ members stop without the cluster's quorum."""

from dataclasses import replace

import pytest

from clusterd.api.config_checks import with_live_clones
from clusterd.config.loader import load
from clusterd.state.formats import FORMAT_6
from tests.cluster.harness import N1, N2, three

BROKERS = """\
resources: {mq: {agent: clusterd:RabbitMQ, params: {PARAMS}, meta: {release: process}}}
clones: {mqs: {resource: mq, max: 2}}
constraints: {location: [{resource: mqs, avoids: n3, score: mandatory}]}
nodes: {n1: {}, n2: {}, n3: {}}
"""


def apply(world, params, **properties):
    """Apply the brokers as a daemon would, and return the warnings."""
    text = BROKERS.replace("PARAMS", params)
    read = load(text, file="f", metadata=None)
    found = with_live_clones(read, text, "f", world.state(N1))
    new = found.configuration
    world.configure(N1, replace(new, properties=replace(new.properties, **properties)))
    world.settle()
    return [each.message for each in found.diagnostics[len(read.diagnostics) :]]


def rules(world):
    return set(world.computers[N2].leases[-1].exclusive.values())


def test_guard_ends_a_broker_without_quorum():
    world = three()

    assert apply(world, "members: n1 n2") == []

    assert [bool(each.active) for each in world.computers.values()] == [1, 1, 0]
    assert rules(world) == {"process"}


@pytest.mark.parametrize(
    "params", ["members: n1 n2 n3", "members: n1 n2, partition_handling: ignore"]
)
def test_brokers_that_decide_a_partition_themselves_have_no_lease(params):
    world = three()

    apply(world, params)

    assert rules(world) == set()


def test_log_of_the_previous_release_gets_no_lease():
    world = three(log_format=FORMAT_6)

    apply(world, "members: n1 n2")

    assert not world.state(N1).configuration.top_of("mqs").needs_lease


def test_running_brokers_get_the_lease_only_at_their_next_start():
    world = three()
    apply(world, "members: n1 n2 n3")

    (warning,) = apply(world, "members: n1 n2")
    assert "until you stop it and start it again" in warning
    apply(world, "members: n1 n2", stop_all=True)

    assert apply(world, "members: n1 n2") == []
    assert rules(world) == {"process"}
