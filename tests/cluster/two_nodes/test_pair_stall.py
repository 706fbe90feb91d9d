"""A pair is never worse than one host: stalled peers, and restarts without quorum."""

import pytest

from clusterd.model.fencing import FenceAction
from clusterd.model.format_changes import STALLED_PEER_FORMAT
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold, StartFencing
from clusterd.state.node_priority import preferred_survivor
from clusterd.state.reply import Accepted, Refused
from tests.cluster.harness import N1, N2, N3
from tests.cluster.pair_site import PairSite
from tests.cluster.pairs import KINDS, keeps_lease, other, problems, shut_down

pytestmark = pytest.mark.variation_except_first

MONITORED = "test:Echo, operations: {monitor: {interval: 1s}}"
GROUP = f"""\
resources:
  base: {{agent: {MONITORED}, meta: {{release: %s}}}}
  vip: {{agent: {MONITORED}, meta: {{release: process}}}}
groups: {{web: {{members: [base, vip]}}}}
constraints: {{location: [{{resource: web, prefers: n1}}]}}
"""


def monitored(kind):
    return PairSite(kind, KINDS[kind].replace("test:Echo", MONITORED))


def crash(site, *names):
    site.world.computers[N1].active -= {"vip", *names}


def starts(site):
    executed = site.world.computers[N1].executed
    return [each.instance for each in executed if each.action == "start"]


@pytest.mark.parametrize("kind", KINDS)
def test_closed_port_does_not_block_a_recovery(kind):
    site = monitored(kind)
    world = site.world
    world.passes_log = False
    world.run(6.0)

    crash(site)

    assert site.wait(world.holders, 15.0)
    assert keeps_lease(world, N1, 40.0)
    assert world.holders() == [N1]
    assert starts(site).count("vip") == 2
    if kind in ("bare", "available"):
        assert "n2 sends heartbeats" in problems(world, N1)["no-quorum"]["text"]
        assert isinstance(site.confirm(N1, override=True), Refused)
    else:
        assert len(site.world.machine(N1).voters) == 1
    world.passes_log = True
    if N2 not in site.running():
        site.boot(N2)
    assert site.wait(lambda: site.mode(N1) == site.mode(N2) == "paired", 30.0)
    world.settle()
    assert starts(site).count("vip") == 2


@pytest.mark.parametrize("kind", ["tiebreaker", "fence"])
def test_idle_pair_waits_longer_and_its_holder_wins(kind):
    site = monitored(kind)
    site.world.passes_log = False

    assert keeps_lease(site.world, N1, 50.0)
    assert site.mode(N1) == "paired"
    assert keeps_lease(site.world, N1, 45.0)

    assert len(site.world.machine(N1).voters) == 1


@pytest.mark.parametrize("hung", [N1, N2])
@pytest.mark.parametrize("kind", ["tiebreaker", "fence"])
def test_node_with_a_working_disk_continues(kind, hung):
    site = monitored(kind)
    site.world.computers[hung].is_disk_stuck = True

    crash(site)

    assert site.wait(lambda: len(site.world.machine(other(hung)).voters) == 1, 70.0)
    assert site.wait(lambda: site.world.holders() == [other(hung)])


@pytest.mark.parametrize("kind", ["tiebreaker", "fence"])
def test_holder_wins_although_it_was_reloaded_during_the_stall(kind):
    site = monitored(kind)
    world = site.world
    world.passes_log = False
    world.run(30.0)

    world.kill(N1)
    site.boot(N1)

    assert site.wait(lambda: len(world.machine(N1).voters) == 1, 100.0)
    assert starts(site).count("vip") == 1


@pytest.mark.parametrize("is_finalized", [False, True])
def test_stall_fences_nobody_in_maintenance_or_during_an_upgrade(is_finalized):
    site = PairSite("fence", log_format=STALLED_PEER_FORMAT - 1 + is_finalized)
    if is_finalized:
        site.world.request(N1, SetHold(hold=Hold(kind=HoldKind.MAINTENANCE)))
    site.world.passes_log = False

    site.world.run(110.0)

    assert site.running() == [N1, N2]


def test_monitor_from_before_a_reboot_causes_no_restart():
    text = f"resources: {{api: {{agent: {MONITORED}}}}}\n"
    site = PairSite("bare", text + "clones: {apis: {resource: api}}")
    site.may_run_twice = True
    site.cut(N1)
    site.partition()
    site.boot(N1)
    site.world.run(2.0)
    site.repair()
    assert site.wait(lambda: len(starts(site)) == 2)
    site.world.run(3.0)

    site.cut(N2)

    site.world.run(15.0)
    assert len(starts(site)) == 2


def test_nobody_is_fenced_if_both_disks_hang():
    site = monitored("fence")
    for computer in site.world.computers.values():
        computer.is_disk_stuck = True
    crash(site)

    site.world.run(90.0)

    assert site.running() == [N1, N2]


def test_refused_fencing_is_not_executed_after_the_repair():
    site = monitored("fence")
    world = site.world
    world.passes_log = False
    world.run(6.0)
    fence = StartFencing(target=N2, action=FenceAction.OFF, reason="", by_operator=True)

    assert world.request(N1, fence).hint == "repeat the command"
    world.passes_log = True

    world.run(20.0)
    assert site.is_whole()
    assert world.state(N1).fencings == ()


@pytest.mark.parametrize("kind", ["bare", "available"])
def test_survivor_restarts_in_place_and_still_monitors_afterwards(kind):
    site = monitored(kind)
    world = site.world
    site.cut(N2)
    world.run(6.0)
    for _ in range(2):
        crash(site)
        assert site.wait(world.holders)

    site.boot(N2)
    assert site.wait(site.is_whole)
    world.run(10.0)
    assert starts(site) == ["vip"] * 3
    assert world.machine(N1)._host.needs_no_log

    crash(site)
    assert site.wait(world.holders)


def test_survivor_without_a_lease_restarts_nothing():
    text = KINDS["bare"].replace("test:Echo", MONITORED)
    site = PairSite("bare", text + "cluster: {properties: {no-quorum-policy: stop}}")
    site.cut(N2)
    site.world.run(6.0)

    crash(site)

    assert not site.wait(site.world.holders)


@pytest.mark.parametrize(
    ("release", "restarted"), [("process", ["base", "vip"]), ("fence", [])]
)
def test_restart_waits_for_what_the_resource_needs(release, restarted):
    site = PairSite("bare", GROUP % release)
    site.cut(N2)
    crash(site, "base")

    site.world.run(10.0)

    assert starts(site)[2:] == restarted
    text = problems(site.world, N1)["recovery-paused"]["text"]
    assert ("the monitor of base, vip fails" in text) == (not restarted)


def test_survivor_accepts_confirm_off_after_a_reload():
    site = PairSite("bare")
    site.cut(N2)
    site.world.run(6.0)
    site.world.kill(N1)
    site.boot(N1)
    site.wait()

    assert isinstance(site.confirm(N1, override=False), Accepted)


@pytest.mark.parametrize(("release", "is_fenced"), [("process", 0), ("fence", 1)])
def test_clean_exit_is_fenced_only_for_a_class_that_needs_it(release, is_fenced):
    site = PairSite("fence", KINDS["fence"].replace("process", release))
    shut_down(site.world, N1)
    site.world.computers[N1].active.clear()  # As its guard does.

    assert site.wait(lambda: site.world.holders() == [N2], 30.0)

    assert len(site.world.state(N2).fencings) == is_fenced


@pytest.mark.parametrize("kind", ["tiebreaker", "fence"])
def test_pair_stays_one_until_a_third_node_is_admitted(kind):
    stopped = "db: {agent: test:Echo, meta: {target-role: stopped}}, vip:"
    site = PairSite(kind, KINDS[kind].replace("vip:", stopped, 1))
    world = site.world
    world.cut.add(N3)
    world.join(N3, through=N1)
    world.run(5.0)
    assert "no-failover" not in problems(world, N2)
    assert preferred_survivor(world.state(N2)) == N1

    site.cut(N1)
    assert site.wait(lambda: world.holders() == [N2])

    world.cut.clear()
    site.boot(N1)
    assert site.wait(lambda: len(world.machine(N3).voters) == 3, 30.0)
