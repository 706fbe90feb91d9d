"""The coordinator waits for every deferral that a guard may still have."""

import pytest

from clusterd.model.resource import Release
from clusterd.node.inputs import GuardAttached
from clusterd.state.command import ConfirmDeferrals
from clusterd.state.formats import FORMAT, FORMAT_5
from clusterd.state.held_resources import held_resources, stop_wait
from clusterd.views.protection import protection_documents
from tests.cluster.configured import apply, loaded
from tests.cluster.harness import N1, N2, N3, three

pytestmark = pytest.mark.variation_except_first

SITE = """\
nodes: {{n3: {{}}}}
resources:
  db: {{agent: test:Echo, meta: {{release: process}}}}
  hook: {{agent: test:Echo, operations: {{stop: {{timeout: 5s}}}}, meta: {{{meta}}}}}
constraints:
  location: [{{resource: db, prefers: n3}}, {{resource: hook, prefers: n3}}]
  order: [{order}]
"""
ORDER = "{first: db, then: hook}"


def site(order=ORDER, meta=""):
    return SITE.format(order=order, meta=meta)


def cluster(text, log_format=FORMAT, evidence=Release.STOP, watchdog=0.0):
    world = three(log_format=log_format)
    world.feed(N3, GuardAttached(has_filter=False, forfeited=0, watchdog=watchdog))
    world.computers[N3].evidence = evidence
    world.run(1.0)
    apply(world, text)
    return world


def deferral(world):
    return world.computers[N3].leases[-1].stops["db"].deferral


def release(world):
    return held_resources(world.state(N1), N3)["db"]


@pytest.mark.parametrize(
    ("settings", "is_deferred"),
    [
        ({"text": site()}, True),
        ({"text": site(meta="release: fence")}, True),
        ({"text": site(meta="release: fence"), "watchdog": 5.0}, False),
        ({"text": site(), "evidence": Release.PROCESS}, False),
        ({"text": site(), "log_format": FORMAT_5}, False),
        ({"text": site("{first: db, then: hook, kind: optional}")}, False),
        ({"text": site("{first: hook, then: db}")}, False),
    ],
)
def test_prerequisite_gets_the_bound_of_a_dependent_that_needs_its_stop(
    settings, is_deferred
):
    world = cluster(**settings)

    assert deferral(world) == 5.0 * is_deferred
    assert release(world) is (Release.STOP if is_deferred else Release.PROCESS)
    if is_deferred:
        assert stop_wait(world.state(N1), N3) == 5.0
    shown = protection_documents(world.state(N1), "")
    assert [e["release"] for e in shown if e["resource"] == "db"] == ["process"]


def test_removed_order_ends_the_wait_only_if_the_node_has_learnt_of_it():
    world = cluster(site())
    world.cut.add(N3)

    world.configure(N1, loaded(site("")))
    world.run(6.0)

    assert deferral(world) == 5.0
    assert not any("db" in world.computers[each].active for each in (N1, N2))
    world.until(lambda: any("db" in world.computers[e].active for e in (N1, N2)))


def test_node_confirms_a_removed_order():
    world = cluster(site())

    apply(world, site(""))

    assert (deferral(world), release(world)) == (0.0, Release.PROCESS)


def test_confirmation_of_an_earlier_change_ends_no_wait():
    world = cluster(site())
    seen, session = world.state(N1).index, world.state(N1).member(N3).session
    world.cut.add(N3)
    world.configure(N1, loaded(site("")))

    world.request(N1, ConfirmDeferrals(node=N3, session=session, as_of=seen))

    assert release(world) is Release.STOP
