"""A running resource becomes exclusive while an unreachable node may still run it."""

import pytest

from clusterd.model.membership import MemberState, Proof
from clusterd.state.command import Configure, Release
from clusterd.state.reply import Accepted, Refused
from tests.cluster.configured import loaded, running
from tests.cluster.harness import N1, N3

pytestmark = pytest.mark.variation_except_first

PLAIN = "resources: {web: {agent: test:Echo}}\n"
KEPT = (
    "resources: {web: {agent: test:Echo, meta: {on-doubt: keep}}}\n"
    "nodes: {n3: {}}\n"
    "constraints: {location: [{resource: web, node: n3, score: 100}]}\n"
)


def clone(options=""):
    return PLAIN + f"clones: {{webs: {{resource: web, {options}}}}}\n"


def hosts(world):
    return [node for node, each in world.computers.items() if each.active]


def without_n3(text, state=MemberState.OFFLINE):
    world = running(text)
    world.cut.add(N3)
    world.until(lambda: world.state(N1).member(N3).state is state, within=10.0)
    return world


def configure(world, text):
    return world.request(N1, Configure(text=text, configuration=loaded(text)))


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (clone(), PLAIN),
        (clone(), clone("max: 1")),
        (clone(), clone("promotable: true")),
        (KEPT, PLAIN),
        (KEPT, KEPT.replace("keep", "freeze")),
    ],
    ids=["clone-deleted", "one-instance", "promotable", "stop", "freeze"],
)
def test_change_is_refused_until_the_node_returns(before, after):
    world = without_n3(before)

    refused = configure(world, after)

    assert isinstance(refused, Refused)
    assert "n3 is not online and may still run it" in refused.text
    world.cut.clear()
    world.run(5.0)
    assert isinstance(configure(world, after), Accepted)


def test_change_is_refused_while_the_node_is_lost():
    leased = clone().replace(
        "{web:", "{vip: {agent: test:Echo, meta: {release: fence}}, web:"
    )
    leased += KEPT.partition("\n")[2].replace("web", "vip")
    world = without_n3(leased, MemberState.LOST)

    assert isinstance(configure(world, PLAIN), Refused)


def test_change_is_accepted_after_confirm_off():
    world = without_n3(clone())
    session = world.state(N1).member(N3).session
    world.request(N1, Release(node=N3, session=session, proof=Proof.CONFIRMED))

    assert isinstance(configure(world, PLAIN), Accepted)


def test_clone_can_be_changed_and_removed_but_not_come_back_exclusive():
    world = without_n3(clone())

    assert isinstance(configure(world, clone("max: 2")), Accepted)
    assert isinstance(configure(world, "resources: {}"), Accepted)
    world.run(5.0)
    assert isinstance(configure(world, PLAIN), Refused)


def test_resource_waits_for_a_node_that_fails_during_the_change():
    world = running(clone())
    world.cut.add(N3)

    assert isinstance(configure(world, PLAIN), Accepted)
    world.run(15.0)
    assert hosts(world) == [N3]

    world.cut.clear()
    world.run(15.0)
    (node,) = hosts(world)
    assert world.state(N1).status.of(node, "web").started.exclusive
