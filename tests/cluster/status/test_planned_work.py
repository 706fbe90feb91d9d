"""Planned work is no problem in any node's status; failed or stalled work is one."""

import pytest

from clusterd.model.drain import SHUTDOWN
from clusterd.model.status import HoldKind
from clusterd.node.inputs import LeadershipRequested
from clusterd.state.absences import RETURN_LIMIT
from clusterd.state.command import (
    CleanUp,
    Restart,
)
from tests.cluster.harness import N1, N2, N3
from tests.cluster.load_balancers.cluster import configuration
from tests.cluster.pairs import power_off, shut_down, status
from tests.cluster.status.slow_site import (
    APP,
    DATABASE,
    DB,
    PLAIN,
    SLOW,
    Site,
    running,
)

pytestmark = pytest.mark.variation_except_first

SITE = f"""\
resources:
  app: {{{APP}}}
  one: {{{APP}}}
  two: {{{APP}}}
  web: {{agent: test:Echo, params: {{v: "1"}}, {SLOW}}}
  db: {{{DB}}}
  ip: {{{APP}}}
groups: {{both: {{members: [one, two]}}}}
clones:
  webs: {{resource: web}}
  dbs: {{resource: db, promotable: true}}
constraints:
  colocation: [{{resource: ip, with: dbs, with-role: promoted}}]
  order:
    - {{first: dbs, first-action: promote, then: ip, then-action: start}}
    - {{first: both, then: app}}
"""
POWER = """\
resources:
  power:
    agent: fence:fence_x
    params: {pcmk_host_list: n1 n2}
"""
KINDS = {
    "one": (1, SITE),
    "bare": (2, SITE),
    "tiebreaker": (2, SITE + "cluster: {properties: {tiebreaker: /share}}\n"),
    "fence": (2, SITE.replace("resources:\n", POWER)),
    "three": (3, SITE),
}


def planned_steps(site, text):
    """Carry out each kind of planned work, and yield its name before it begins."""
    world, last = site.world, site.up[-1]
    yield "apply"
    site.apply(text)
    site.run(site.durations["start"] + 8.0)
    assert "planned" in {each["kind"] for each in status(world, last)["waits"]}
    site.set_attribute("master-db", "db", **dict.fromkeys(site.up, "5"))
    yield "restart"
    site.do(Restart(resource="both", wall=site.wall))
    yield "reload"
    site.do(Restart(resource="webs", is_reload=True, wall=site.wall))
    yield "disable"
    site.apply(text.replace("app: {agent: test:Echo, meta: {", DISABLED))
    yield "enable"
    site.apply(text)
    yield "rollout"
    site.apply(text.replace('v: "1"', 'v: "2"'))
    site.run(1.0)
    while world.state(N1).status.rollouts:
        site.run(1.0)
    yield "maintenance"
    site.hold(HoldKind.MAINTENANCE)
    site.run(2.0)
    site.clear(HoldKind.MAINTENANCE)
    for node in site.up:
        yield f"reload of {node}"
        world.kill(node)
        if site.up:
            site.run(1.0)
        world.start(node)
        site.run(3.0)
    if last != N1:
        yield "move"
        site.move("both", site.where("one"), site.other_than(site.where("one")))
        yield "switchover"
        primary = site.where("ip")
        site.move("dbs", primary, site.other_than(primary), is_promotion=True)
        yield "hand-over"
        world.feed(site.other_than(world.leader()), LeadershipRequested())
        yield "standby"
        site.hold(HoldKind.STANDBY, last)
        yield "restart of the service"
        shut_down(world, last)
        site.run(8.0)
        world.start(last)
        site.run(8.0)
        yield "online"
        site.clear(HoldKind.STANDBY, last)
    yield "reboot"
    leader = world.leader()
    site.reboot(leader, 20.0)
    world.start(leader)
    site.run(8.0)
    if len(site.up) == 2:
        yield "join"
        site.join(N3)


DISABLED = "app: {agent: test:Echo, meta: {target-role: stopped, "


@pytest.mark.parametrize(
    ("kind", "start"),
    [
        pytest.param("three", 2.0, marks=pytest.mark.variation),
        ("tiebreaker", 2.0),
        ("one", 30.0),
        pytest.param("fence", 15.0, marks=pytest.mark.long),  # Its timeout is 20 s.
        *(
            pytest.param(each, 30.0, marks=pytest.mark.long)
            for each in ("bare", "tiebreaker", "three")
        ),
    ],
)
def test_planned_work_causes_no_problem(kind, start):
    nodes, text = KINDS[kind]
    site = Site(nodes, start)

    for step in planned_steps(site, text):
        site.settle()
        site.step = step
    site.settle()
    site.run(2.0)

    lasting = {"no-failover the cluster"} if kind == "bare" else set()
    lasting |= {"tiebreaker-unusable tiebreaker"} if kind == "tiebreaker" else set()
    alarms = [
        f"{step}: {alarm} on {node} at {at:.2f}"
        for (step, alarm), (node, at) in site.alarms.items()
        if alarm not in lasting or (kind == "tiebreaker" and step != "join")
    ]
    assert not alarms, "\n".join(alarms)
    documents = status(site.world, N1)["resources"]
    assert all(each["running"] == each["expected"] for each in documents)


def is_reported_until_it_runs(site, name, request):
    """Tell whether `name` stays a problem while it is down, despite a request."""
    site.run(8.0)
    request()
    for _ in range(100):
        documents = status(site.world, site.up[0])["resources"]
        if all(e["running"] for e in documents if e["name"] == name):
            return True
        if name not in site.verdict():
            return False
        site.run(0.5)
    return False


@pytest.mark.parametrize("fault", ["crash", "power cut", "power cut in a drain"])
@pytest.mark.parametrize("name", ["app", "user"])
def test_recovery_stays_a_problem_despite_a_request(fault, name):
    text = f"resources: {{app: {{{APP}}}, user: {{{APP}}}}}\n"
    text += "constraints: {order: [{first: app, then: user}]}"
    site = running(text)
    node = site.where("app")
    if fault == "crash":
        site.world.computers[node].active.remove("app")
    else:
        if "drain" in fault:
            site.hold(HoldKind.STANDBY, node, until_reboot=True, message=SHUTDOWN)
        power_off(site.world, node)
        site.run(4.0)

    assert is_reported_until_it_runs(site, name, lambda: site.apply(text))


def test_start_on_a_node_that_an_operator_frees_after_a_failure_is_a_recovery():
    site = running()
    holder = site.where("app")
    others = [each for each in site.up if each != holder]
    for each in others:
        site.hold(HoldKind.STANDBY, each)
    power_off(site.world, holder)
    site.run(10.0)

    def request():
        site.clear(HoldKind.STANDBY, others[0])

    assert is_reported_until_it_runs(site, "app", request)


def test_move_after_a_recovered_failure_adds_no_problem():
    site = running()
    site.world.computers[site.where("app")].active.clear()
    site.run(3.0)
    site.settle()
    site.alarms.clear()

    site.move("app", site.where("app"), site.other_than(site.where("app")))
    site.settle()

    assert [alarm for _, alarm in site.alarms] == ["earlier-failure app"]


def test_first_start_that_fails_stays_a_problem_during_a_cleanup():
    site = Site(1)
    site.world.computers[N1].failing.add("start")
    site.apply(PLAIN)
    site.run(14.0)
    assert site.verdict() == ("FAILED", "app")

    site.do(CleanUp(wall=site.wall))

    for _ in range(30):
        assert site.verdict()[:2] == ("FAILED", "app")
        site.run(0.5)


def test_clone_that_is_never_promoted_becomes_a_problem():
    site = Site(1)
    site.apply(DATABASE)
    site.run(30.0)
    assert site.verdict() == ("DEGRADED",)

    site.run(40.0)

    assert site.verdict() == ("FAILED", "dbs")


def test_start_without_a_result_becomes_a_problem():
    site = Site(1, start=1000.0)
    site.apply(PLAIN)
    site.run(59.0)
    assert site.verdict() == ("DEGRADED",)

    site.run(15.0)

    assert "app" in site.verdict()


def test_resource_that_nothing_can_run_is_a_problem_during_other_work():
    site = running(nodes=1)
    site.hold(HoldKind.BAN, N1, resource="app")
    site.run(2.0)
    site.apply(f"resources: {{app: {{{APP}}}, new: {{{APP}}}}}")

    for _ in range(15):
        assert site.verdict() == ("FAILED", "app")
        site.run(1.0)


def test_resource_that_the_scheduler_does_not_place_becomes_a_problem():
    text = f"resources: {{app: {{{APP}}}, rival: {{{APP}}}}}\n"
    text += "constraints: {colocation: [{resource: rival, with: app, score: -inf}]}"
    site = Site(1, start=1.0)
    site.apply(text)

    site.run(15.0)

    assert site.verdict() == ("FAILED", "rival")


def test_node_that_does_not_return_from_its_reboot_becomes_a_problem():
    site = running()
    site.reboot(N3, 10.0)
    (entry,) = status(site.world, N1)["problems"]
    assert (entry["kind"], entry["planned"]) == ("node-down", True)

    site.world.watch = lambda: None
    later = status(site.world, N1, RETURN_LIMIT)

    assert [(e["kind"], e.get("planned")) for e in later["problems"]] == [
        ("node-down", None)
    ]


@pytest.mark.parametrize(("nodes", "seconds"), [(2, 1.0), (3, 8.0)])
def test_restart_of_a_daemon_without_exclusive_resources_is_no_problem(nodes, seconds):
    web = f"resources: {{web: {{agent: test:Echo, {SLOW}}}}}\n"
    site = running(web + "clones: {webs: {resource: web}}", nodes)
    leader = site.world.leader()

    shut_down(site.world, leader)
    site.run(seconds)
    site.world.start(leader)
    site.run(8.0)

    assert {alarm for _, alarm in site.alarms} <= {"no-failover the cluster"}
    assert len(site.world.computers[leader].runs_of("start")) == 1


def test_daemon_that_starts_alone_has_failed_once_the_others_are_overdue():
    site = Site()
    for each in (N1, N2, N3):
        power_off(site.world, each)
    site.world.start(N1)
    site.run(10.0)
    assert site.verdict() == ("UNKNOWN",)

    site.run(11.0)

    assert site.verdict() == ("FAILED", "quorum")


BALANCER = f"""\
resources:
  app: {{agent: test:Echo, {SLOW}}}
  uplink: {{agent: clusterd:Check, params: {{command: /bin/true}}, {SLOW}}}
clones: {{uplinks: {{resource: uplink}}}}
constraints: {{location: [{{resource: app, check: uplink}}]}}
load-balancers:
  web:
    address: 192.0.2.10
    listeners: {{http: {{port: 80, members: [{{resource: app}}]}}}}
"""


@pytest.mark.parametrize("passes", [True, False])
def test_pool_may_wait_for_a_check_a_start_and_its_first_health_checks(passes):
    site = Site(1)
    down = site.world.computers[N1].proxies["web"].down
    down.add("http/n1:80")
    site.apply(BALANCER, configuration)
    site.run(11.0)
    site.set_attribute("uplink", "uplink", n1="1")
    while not site.world.state(N1).status.of(N1, "app").last_start:
        site.run(1.0)
    site.run(8.0)
    if passes:
        down.clear()
    assert site.alarms == {}

    site.run(15.0)

    assert site.verdict() == (("OK",) if passes else ("FAILED", "web"))
