"""A recovery is completed although its plan or its coordinator is replaced."""

import random

import pytest

from clusterd.api.change import Author
from clusterd.api.handlers.resources import move
from clusterd.api.preview import (
    require_stable_move,
    simulate_commands,
    state_after_move,
)
from clusterd.cli.commands.status import filter_status
from clusterd.executor.effects import RunAgent
from clusterd.executor.inputs import AgentExited, Noticed
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.membership import MemberState
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import LeadershipRequested
from clusterd.policy.plan import plan
from clusterd.state.command import CleanUp, SetAttributes, SetHold
from clusterd.state.formats import FORMAT, FORMAT_4
from tests.cluster import pairs
from tests.cluster.configured import apply
from tests.cluster.databases.cluster import (
    power_off,
    primaries,
    problems,
    rate,
    request_move,
)
from tests.cluster.harness import N1, N2, N3, SPARSE, WALL, three

pytestmark = pytest.mark.variation_except_first

SITE = """\
nodes: {n1: {}, n2: {}, n3: {}}
defaults: {migration-threshold: default, failure-timeout: default}
resources:
  db: {agent: test:Echo, meta: {release: process}, operations: {}}
  ip: {agent: test:Echo, meta: {release: process}}
clones: {dbs: {resource: db, promotable: true, notify: true}}
constraints:
  colocation: [{resource: ip, with: dbs, with-role: promoted}]
  order: [{first: dbs, first-action: promote, then: ip, then-action: start}]
"""
META = "OCF_RESKEY_CRM_meta_"


class Site:
    """A database whose primary is n1, with n3 as the coordinator."""

    def __init__(self, text=SITE, log_format=FORMAT):
        self.world = world = three(timing=SPARSE, log_format=log_format)
        rate(world, n1=300, n2=200, n3=100)
        apply(world, text)
        self.hand_over(N3)
        assert primaries(world) == [N1]
        self.calls, self.runs, self._holding, self._held = [], {}, set(), {}
        world.on_effect = self._record

    def _record(self, node, run):
        if not isinstance(run, RunAgent):
            return
        name = run.action if run.instance.startswith("db") else f"ip-{run.action}"
        if name == "notify":
            parts = ("notify_type", "notify_operation")
            name = "-".join(run.environment[META + each] for each in parts)
        call = f"{node} {name}"
        self.world.computers[node].is_holding_back = call in self._holding
        if call in self._holding:
            self._holding.remove(call)
            self._held[call] = run.run
        if not name.endswith("monitor"):
            self.calls.append(call)
            self.runs[call] = run

    def hold(self, *calls):
        """Keep the next of each of these calls from returning."""
        self._holding.update(calls)

    def reach(self, call):
        self.world.until(lambda: call in self._held, within=30.0)

    def finish(self, call, status=0, **result):
        self.reach(call)
        node, run = call.split()[0], self._held.pop(call)
        wall = self.world.computers[node].results[run].wall
        self.world.feed(node, AgentExited(run=run, status=status, wall=wall, **result))
        self.world.run(1.0)

    def fail_monitor(self, node, status=1):
        self.hold(f"{node} monitor")
        (own,) = (e for e in self.world.computers[node].active if e.startswith("db"))
        self.world.feed(node, Noticed(instance=own, what="a process exited"))
        self.finish(f"{node} monitor", status)

    def hand_over(self, node=N2):
        self.world.feed(node, LeadershipRequested())
        self.world.run(2.0)
        assert self.world.leader() == node

    def replan(self):
        self.world.request(N3, CleanUp(resource="ip"))
        self.world.run(0.5)

    def nodes(self, name):
        return sorted(e.split()[0] for e in self.calls if e.split()[1] == name)

    def changes(self):
        return [each for each in self.calls if "-" not in each]

    def listed(self, call):
        change = call.rpartition("-")[2]
        return self.runs[call].environment[f"{META}notify_{change}_uname"].split()


DISTURBANCES = pytest.mark.parametrize("disturb", [Site.replan, Site.hand_over])


@pytest.mark.variation
@pytest.mark.long_except("1-replan", "9-hand_over")
@DISTURBANCES
@pytest.mark.parametrize("status", [1, 9])
def test_failed_primary_is_stopped_after_its_demote(disturb, status):
    site = Site()
    site.hold("n1 demote")
    site.fail_monitor(N1, status)

    disturb(site)
    site.finish("n1 demote")

    assert site.changes() == ["n1 demote", "n1 stop", "n1 start", "n1 promote"]
    assert site.nodes("pre-demote") == site.nodes("post-demote") == [N1, N2, N3]
    assert site.world.state(N3).status.of(N1, "db").failure is None


@pytest.mark.variation
def test_failure_that_expires_during_the_demote_still_leads_to_a_stop():
    site = Site(SITE.replace("failure-timeout: default", "failure-timeout: 2s"))
    site.hold("n1 demote")
    site.fail_monitor(N1)

    site.world.run(5.0)
    site.finish("n1 demote")

    assert site.changes() == ["n1 demote", "n1 stop", "n1 start", "n1 promote"]


def test_demote_ends_the_recovery_with_on_fail_demote():
    monitor = "{monitor: [{interval: 3s, role: promoted, on-fail: demote}]}"
    site = Site(SITE.replace("operations: {}", f"operations: {monitor}"))
    site.hold("n1 demote")
    site.fail_monitor(N1)

    rate(site.world, n1=150)
    site.finish("n1 demote")

    assert site.changes() == ["n1 demote", "n2 promote"]
    assert site.world.state(N3).status.of(N1, "db").failure is None


@pytest.mark.parametrize("log_format", [FORMAT_4, FORMAT])
def test_failed_demote_is_followed_by_its_post_notification(log_format):
    site = Site(log_format=log_format)
    site.hold("n1 demote", "n2 post-demote")
    site.fail_monitor(N1, 7)

    site.finish("n1 demote", 7)

    assert site.nodes("post-demote") == [N1, N2, N3]
    assert site.nodes("pre-stop") == []
    stored = site.world.state(N3).status.notifications
    assert len(stored) == (log_format == FORMAT)
    site.finish("n2 post-demote")
    assert site.nodes("post-demote") == site.nodes("post-promote") == [N1, N2, N3]


@DISTURBANCES
def test_dependent_waits_for_the_post_notifications_of_an_earlier_plan(disturb):
    site = Site()
    site.hold("n2 promote", "n3 post-promote")
    request_move(site.world, N2)

    disturb(site)
    site.finish("n2 promote")

    assert site.nodes("ip-start") == []
    site.finish("n3 post-promote")
    assert site.nodes("post-promote") == [N1, N2, N3]
    assert site.nodes("ip-start") == [N2]
    assert site.world.state(N3).status.notifications == ()


@pytest.mark.variation
@pytest.mark.long_except("0")
@pytest.mark.parametrize("seed", range(4))
def test_two_clones_do_not_keep_repeating_their_pre_notifications(seed):
    second = "clones: {pgs: {resource: pg, promotable: true, notify: true}, "
    text = SITE.replace("  ip:", "  pg: {agent: test:Echo}\n  ip:")
    world = Site(text.replace("clones: {", second)).world
    rate(world, n1=-1, n2=-1, n3=-1)
    sent = []

    def record(node, run):
        if isinstance(run, RunAgent) and run.action == "notify":
            sent.append((node, run.run))

    world.on_effect = record
    for each in world.computers.values():
        each.hanging.add("notify")
    rate(world, n3=300)
    score = AttributeChange(
        node=N3, name="master-pg", kind=AttributeKind.PERMANENT, value="1"
    )
    world.request(N3, SetAttributes(changes=(score,)))
    world.run(2.0)

    world.slow_plans, answered, rng = [], set(), random.Random(seed)  # noqa: S311
    for _ in range(80):  # Results and plans arrive in any order.
        runs = [each for each in sent if each not in answered]
        if world.slow_plans and (not runs or rng.random() < 0.5):
            world.feed(*world.slow_plans.pop(0))
        elif runs:
            node, run = rng.choice(runs)
            answered.add((node, run))
            world.feed(node, world.computers[node].results[run])
        world.run(0.02)

    assert len(world.computers[N3].promoted) == 2
    assert len(sent) == 12


@pytest.mark.parametrize("targets", [(N2, N1), (N3, N2), (N2, N3)])
def test_preview_allows_each_move_that_lasts_with_constant_scores(targets):
    world, node = Site().world, targets[1]
    request_move(world, targets[0])
    change = move(world.state(N3), Author("ann", WALL), resource="dbs", node=node)
    state = simulate_commands(world.state(N3), change.commands)
    wanted, view = change.commands[0].move, {"has_quorum": True, "now_wall": WALL}

    moved = state_after_move(wanted, node, plan(state.view(**view)), state)

    require_stable_move(wanted, node, plan(moved.view(**view)), state)
    request_move(world, node)
    assert primaries(world) == [node]


def test_slow_start_of_a_replica_does_not_delay_the_recovery_of_a_dependent():
    site = Site()
    site.hold("n2 start")
    site.fail_monitor(N2)

    site.world.computers[N1].active.remove("ip")
    site.world.feed(N1, Noticed(instance="ip", what="it was removed"))
    site.world.run(1.0)

    assert (site.nodes("ip-start"), site.nodes("post-start")) == ([N1], [])


def test_post_notification_lists_only_the_changes_that_began():
    text = SITE.replace("notify: true", "notify: true, ordered: true")
    site = Site(text.replace("ordered: true", "ordered: true, max: 1"))
    site.hold("n2 start", "n3 start")
    site.world.settle = lambda: None
    apply(site.world, text)
    (first,) = site.nodes("start")
    (other,) = {N2, N3} - {first}

    site.world.request(N3, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=other)))
    site.finish(f"{first} start")

    assert site.nodes("post-start") == [N1, first]
    assert site.listed("n1 post-start") == [first]


@pytest.mark.variation
@DISTURBANCES
def test_survivors_learn_of_a_lost_primary_before_the_promotion(disturb):
    site = Site()
    site.hold("n2 pre-demote")
    power_off(site.world, N1)
    site.world.run(8.0)
    assert site.world.state(N3).member(N1).state is MemberState.OFFLINE

    disturb(site)
    site.finish("n2 pre-demote")

    own = [each for each in site.calls if each.startswith(("n2 post", "n2 promote"))]
    assert own == ["n2 post-demote", "n2 post-stop", "n2 promote", "n2 post-promote"]
    assert site.listed("n3 post-stop") == [N1]


def test_late_result_of_a_lost_node_repeats_no_notification():
    site = Site()
    site.hold("n2 promote")
    request_move(site.world, N2)
    site.world.cut.add(N2)
    site.world.until(lambda: N1 in primaries(site.world), within=20.0)
    site.world.run(1.0)
    assert site.nodes("post-promote") == [N1, N1, N3, N3]

    site.world.cut.clear()
    site.finish("n2 promote")

    assert site.nodes("post-promote") == [N1, N1, N3, N3]
    assert site.listed("n3 post-promote") == [N1]


@pytest.mark.parametrize("is_queued", [False, True])
def test_returning_node_runs_no_notification_from_before_its_eviction(is_queued):
    site = Site()
    if is_queued:
        site.hold("n2 monitor")
        site.reach("n2 monitor")
    else:
        site.world.cut.add(N2)
    site.fail_monitor(N1)
    site.world.cut.add(N2)
    site.world.until(lambda: "n1 promote" in site.calls, within=20.0)

    if is_queued:
        site.finish("n2 monitor")
    site.world.cut.clear()
    site.world.run(8.0)

    assert site.world.state(N3).member(N2).state is MemberState.ONLINE
    assert "n2 pre-demote" not in site.calls


@pytest.mark.parametrize("end", ["cleanup", "success", "restart"])
def test_failed_notification_is_reported_without_a_recovery(end):
    site = Site()
    site.hold("n3 post-promote")
    request_move(site.world, N2)

    site.finish("n3 post-promote", 1, stderr="ocf-exit-reason:cannot follow n2\n")

    problem = problems(site.world)["notification-failed"]
    assert problem["text"] == "the post-promote notification of db failed on n3"
    for name in ("dbs", "db"):
        assert (
            problem in filter_status(pairs.status(site.world, N1), [name])["problems"]
        )
    state = site.world.state(N3)
    (event,) = (each for each in state.history if each.kind == "notification-failed")
    assert event.cause == problem["cause"] == "cannot follow n2"
    assert site.changes() == ["n1 demote", "n2 promote"]
    if end == "cleanup":
        site.world.request(N1, CleanUp(resource="db"))
    elif end == "success":
        request_move(site.world, N1)
    else:
        site.fail_monitor(N3)
    assert "notification-failed" not in problems(site.world)


def after_failed_promotion():
    site = Site()
    site.world.computers[N2].failing.add("promote")
    preference = "{resource: dbs, prefers: n2, score: 5000, role: promoted}"
    apply(site.world, f"{SITE}  location: [{preference}]\n")
    site.world.run(90.0)
    assert primaries(site.world) == [N1]
    assert site.nodes("promote") == site.nodes("demote") == [N1, N2]
    site.world.computers[N2].failing.clear()
    return site


@pytest.mark.variation
@pytest.mark.long_except("cleanup", "failover")
@pytest.mark.parametrize("trigger", ["cleanup", "move", "standby", "failover"])
def test_healthy_primary_is_not_demoted_again_for_a_failed_promotion(trigger):
    world = after_failed_promotion().world

    if trigger == "cleanup":
        world.request(N1, CleanUp(resource="db"))
    elif trigger == "move":
        request_move(world, N2)
    elif trigger == "standby":
        world.request(N3, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    else:
        power_off(world, N1)
    world.run(8.0)

    assert primaries(world) == [N2]


@pytest.mark.variation
def test_only_candidate_is_tried_again_after_a_failed_promotion():
    site = Site()
    rate(site.world, n2=-1, n3=-1)
    site.hold("n1 promote")
    site.fail_monitor(N1)

    site.finish("n1 promote", 1)

    assert site.nodes("promote") == [N1, N1]
    assert primaries(site.world) == [N1]


@pytest.mark.variation
def test_third_instance_is_promoted_if_the_best_two_cannot_be():
    site = Site()
    for node in (N1, N2):
        site.world.computers[node].failing.add("promote")

    site.fail_monitor(N1)
    site.world.run(10.0)

    assert site.nodes("promote") == [N1, N2, N3]
    assert primaries(site.world) == [N3]


@pytest.mark.parametrize("release", ["process", "stop"])
def test_replica_that_cannot_be_stopped_does_not_prevent_a_promotion(release):
    site = Site(SITE.replace("process}, operations", release + "}, operations"))
    site.world.computers[N2].failing.add("stop")
    site.fail_monitor(N2)
    assert site.changes() == ["n2 stop", "n2 stop"]

    site.fail_monitor(N1)
    assert site.nodes("promote") == [N1]

    power_off(site.world, N1)
    site.world.until(lambda: primaries(site.world) == [N3], within=120.0)


@pytest.mark.parametrize("doubt", ["seen promoted", "failed start", "failed probe"])
def test_failed_stop_in_an_unknown_role_prevents_a_promotion(doubt):
    site = Site()
    failing = site.world.computers[N2].failing
    if doubt == "failed start":
        site.hold("n2 start")
        site.fail_monitor(N2)
        failing.add("stop")
        site.finish("n2 start", 1)
    else:
        failing.add("stop")
        site.fail_monitor(N2, 9 if doubt == "seen promoted" else 1)
    if doubt == "failed probe":
        site.hold("n2 monitor")
        site.world.request(N3, CleanUp(resource="db"))
        site.finish("n2 monitor", 1)

    power_off(site.world, N1)
    site.world.run(15.0)

    assert site.nodes("promote") == []
    assert "stop failed on n2" in problems(site.world)["resource-not-promoted"]["cause"]


@pytest.mark.variation
def test_paused_replica_does_not_delay_a_failover():
    site = Site()
    for _ in range(7):
        site.world.until(lambda: site.world.computers[N2].active, within=20.0)
        site.fail_monitor(N2)

    power_off(site.world, N1)
    site.world.until(lambda: primaries(site.world) == [N3], within=10.0)

    assert site.world.state(N3).status.fail_count(N2, "db").pause
    site.world.until(lambda: site.world.computers[N2].active, within=20.0)


@pytest.mark.variation
def test_paused_group_member_does_not_stop_the_rest_of_its_instance():
    text = SITE.replace("resource: db,", "resource: both,").replace(
        "clones:",
        "  helper: {agent: test:Echo, meta: {release: process}}\n"
        "groups: {both: {members: [db, helper]}}\nclones:",
    )
    site = Site(text)
    active = site.world.computers[N2].active
    (helper,) = (each for each in active if each.startswith("helper"))

    for _ in range(4):
        active.remove(helper)
        site.world.feed(N2, Noticed(instance=helper, what="a process exited"))
        site.world.until(lambda: helper in active)
        site.world.run(0.5)

    assert site.world.state(N3).status.fail_count(N2, "helper").streak == 4
    assert site.changes() == []


@pytest.mark.variation
def test_demote_of_a_lost_node_is_reported_only_after_its_release():
    site = Site(SITE.replace("process}, operations", "stop}, operations"))
    site.hold("n1 demote")
    request_move(site.world, N2)

    site.world.cut.add(N1)
    site.world.run(10.0)

    assert site.world.state(N3).member(N1).state is MemberState.LOST
    assert site.nodes("post-demote") == []
    site.world.until(lambda: "n2 promote" in site.calls, within=120.0)
    assert site.nodes("post-demote") == [N2, N3]
