"""A move lasts, although a new plan is made before its dependents have followed."""

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.status import Move
from clusterd.state.command import SetAttributes, StartMove
from tests.cluster.configured import calls
from tests.cluster.databases.cluster import database, primaries, rate, request_move
from tests.cluster.harness import N1, N2

pytestmark = pytest.mark.variation_except_first

RESOURCES = """\
resources:
  db: {agent: test:Echo, meta: {release: process}}
  ip: {agent: test:Echo, meta: {release: process}}
  web: {agent: test:Echo, meta: {release: process}}
"""
PROMOTED = """\
clones: {dbs: {resource: db, promotable: true}}
constraints:
  colocation:
    - {resource: ip, with: dbs, with-role: promoted}
    - {resource: web, with: ip}
  order:
    - {first: dbs, first-action: demote, then: ip, then-action: stop,
       symmetrical: false}
"""
PLAIN = """\
constraints:
  colocation: [{resource: ip, with: db}, {resource: web, with: ip}]
"""


@pytest.mark.variation
@pytest.mark.parametrize("slow", [("ip",), ("web",), ("ip", "web")], ids="+".join)
@pytest.mark.parametrize("is_promotion", [True, False])
def test_dependents_on_the_source_do_not_pull_a_move_back(is_promotion, slow):
    world = database(RESOURCES + (PROMOTED if is_promotion else PLAIN), n1=2)
    rate(world, n2=2, n3=2)
    source, held = world.computers[N1], []
    assert {"ip", "web"} <= source.active

    def hold(node, effect):
        is_stop = node == N1 and getattr(effect, "action", "") == "stop"
        source.is_holding_back = is_stop and effect.instance in slow
        if source.is_holding_back:
            held.append(effect.run)

    world.on_effect = hold
    for each in world.computers.values():
        each.executed.clear()
    name = "dbs" if is_promotion else "db"
    move = Move(resource=name, node=N2, source=N1, is_promotion=is_promotion)
    world.request(N1, StartMove(move=move))
    world.run(1.0)
    other = AttributeChange(node=N2, name="x", kind=AttributeKind.PERMANENT, value="1")
    world.request(N1, SetAttributes(changes=(other,), wall=world.now))
    rate(world, n3=1)
    world.on_effect, source.is_holding_back = lambda *_: None, False
    for run in held:
        world.feed(N1, source.results[run])
    world.run(5.0)

    action = "promote" if is_promotion else "start"
    assert [node for node, e in calls(world, action) if "db" in e.instance] == [N2]
    assert {"ip", "web"} <= world.computers[N2].active
    assert not world.state(N1).status.moves


def test_move_ends_quietly_if_a_colocated_resource_stays():
    optional = PROMOTED.replace("with: ip}", "with: ip, score: 10}")
    preference = "  location: [{resource: web, prefers: n1}]\nnodes: {n1: {}}\n"
    world = database(RESOURCES + optional + preference, n1=2)
    rate(world, n2=2, n3=2)

    request_move(world, N2)

    assert (primaries(world), "web" in world.computers[N1].active) == ([N2], True)
    assert not world.state(N1).status.moves
    assert "move-ended" not in {each.kind for each in world.state(N1).history}
