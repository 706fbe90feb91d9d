"""The watchdog of a virtual machine is no proof that a lost node has been reset."""

from dataclasses import replace

import pytest

from clusterd.model.membership import MemberState, WatchdogCaveat
from clusterd.node.inputs import GuardAttached
from clusterd.state.command import Admit, Configure, Finalize
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.state.held_resources import trusted_watchdog
from clusterd.views.protection import protection_documents, watchdog_problems
from tests.cluster.configured import apply, loaded
from tests.cluster.fencing.site import problems
from tests.cluster.harness import N1, N2, N3, three
from tests.unit.state.log import admitted

pytestmark = pytest.mark.variation_except_first

VIRTUAL = WatchdogCaveat.VIRTUAL
DISK = """\
cluster: {properties: {PROPERTY}}
nodes: {n3: {}}
constraints: {location: [{resource: disk, node: n3, score: SCORE}]}
resources:
  disk: {agent: test:Echo, meta: {release: fence}}
"""


def disk(is_trusted=None, score=100):
    setting = "" if is_trusted is None else f"trust-vm-watchdog: {is_trusted}"
    return DISK.replace("PROPERTY", setting).replace("SCORE", str(score))


def with_watchdogs(caveat, seconds=3.0, nodes=(N1, N2, N3)):
    world = three()
    for node in nodes:
        guard = GuardAttached(
            has_filter=False, forfeited=0, watchdog=seconds, watchdog_caveat=caveat
        )
        world.feed(node, guard)
    world.run(2.0)
    return world


@pytest.mark.parametrize(
    ("caveat", "is_trusted", "fails_over", "warns"),
    [
        (None, None, True, False),
        (VIRTUAL, None, False, True),
        (VIRTUAL, False, False, False),
        (VIRTUAL, True, True, False),
    ],
)
def test_failover_relies_on_a_virtual_watchdog_only_with_consent(
    caveat, is_trusted, fails_over, warns
):
    world = with_watchdogs(caveat)
    apply(world, disk(is_trusted))
    kinds = [each["kind"] for each in problems(world)]

    world.kill(N3)
    world.run(30.0)

    assert kinds == ["watchdog-virtual"] * warns
    assert any(world.computers[each].active for each in (N1, N2)) is fails_over
    is_lost = world.state(N1).member(N3).state is MemberState.LOST
    assert is_lost is not fails_over


def test_group_gets_one_warning():
    world = with_watchdogs(VIRTUAL)
    second = "  export: {agent: test:Echo, meta: {release: fence}}\n"
    apply(world, f"{disk()}{second}groups: {{nfs: {{members: [disk, export]}}}}\n")

    assert [each["text"] for each in problems(world)] == [
        "nfs does not fail over from n3 by its watchdog"
    ]


def upgraded(text):
    log = admitted(N1, N2, N3)
    log.accepted(Finalize(format=FORMAT_2, version="0.2.0"))
    log.accepted(Finalize(format=FORMAT_3, version="0.3.0"))
    log.accepted(Admit(node=N3, boot="n3-boot", watchdog=3.0, watchdog_caveat=VIRTUAL))
    log.accepted(Configure(text=text, configuration=loaded(text)))
    return log.state


@pytest.mark.parametrize(
    ("params", "seconds"),
    [
        (None, 3.0),
        ("{}", 3.0),  # This agent cannot select its target.
        ("{pcmk_host_check: none}", 0.0),
        ("{pcmk_host_list: n3}", 0.0),
        ("{pcmk_host_map: 'n3:7'}", 0.0),
        ("{pcmk_host_list: n1 n2}", 3.0),
    ],
)
def test_upgraded_cluster_relies_on_it_where_it_has_no_fence_device(params, seconds):
    device = f"  power: {{agent: fence:fence_x, params: {params}}}\n" if params else ""
    state = upgraded(disk() + device)

    assert trusted_watchdog(state, state.member(N3)) == seconds


def test_upgraded_cluster_is_warned_of_the_risk():
    world = with_watchdogs(VIRTUAL)
    apply(world, disk())
    state = replace(world.state(N1), is_upgraded=True)

    (found,) = watchdog_problems(state, protection_documents(state, ""))

    assert found["text"] == "disk may run twice if n3 is paused"


def test_caveat_is_recorded_for_a_watchdog_that_the_log_already_has():
    world = with_watchdogs(None)
    guard = GuardAttached(
        has_filter=False, forfeited=0, watchdog=3.0, watchdog_caveat=VIRTUAL
    )

    world.feed(N2, guard)
    world.run(2.0)

    member = world.state(N1).member(N2)
    assert (member.session, member.watchdog_caveat) == (1, VIRTUAL)


def test_status_reports_a_watchdog_that_cannot_be_opened():
    world = with_watchdogs(WatchdogCaveat.UNUSABLE, seconds=0.0, nodes=[N2])

    (found,) = problems(world)

    assert found["text"] == "the watchdog is not in use on n2, despite --watchdog"
    assert "RuntimeWatchdogSec" in found["next"]


def test_preview_ignores_a_node_that_the_resource_may_not_use():
    state = with_watchdogs(None, nodes=[N1, N2]).state(N1)

    def wait(score):
        configured = replace(state, configuration=loaded(disk(score=score)))
        return protection_documents(configured, "")[0]["wait"]

    assert wait(100) is None
    assert wait("-INFINITY") is not None
