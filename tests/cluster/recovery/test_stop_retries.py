"""Failed stops and "not configured" are retried on the in-memory cluster."""

from dataclasses import replace

import pytest

from clusterd.executor.inputs import AgentExited
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.state.command import CleanUp, Record, SetHold, StartMove
from clusterd.state.formats import FORMAT_2
from clusterd.state.results import record
from clusterd.views.failures import describe_failures, failures
from tests.cluster.configured import apply, running, status_of
from tests.cluster.harness import N1, N2, N3, SPARSE, WALL, three
from tests.cluster.remote.site import R1, Site, compute_clone, placed

pytestmark = pytest.mark.variation_except_first

NODES = (N1, N2, N3)
UNCONFIGURED = AgentExited(run="", status=6, wall=0.0)
ROUTE = """
nodes: {{n1: {{}}, n2: {{}}, n3: {{}}}}
resources:
  route:
    agent: ocf:test:Echo
    operations: {{monitor: {{interval: 1s, {monitor}}}, stop: {{{stop}}}}}
  ip: {{agent: ocf:test:Echo}}
groups:
  front: {{members: [route, ip]}}
constraints:
  location: [{{resource: front, node: n1, score: 10}}]
{rest}
"""


def _route(monitor="", stop="", rest=""):
    return ROUTE.format(monitor=monitor, stop=stop, rest=rest)


def _break(world, *nodes, actions=("start", "stop", "monitor")):
    for node in nodes:
        for action in actions:
            world.computers[node].faults["route", action] = UNCONFIGURED


def _repair(world):
    for computer in world.computers.values():
        computer.faults.clear()


def _nodes_of(world, name="route"):
    return [node for node, each in world.computers.items() if name in each.active]


def _runs(world, node, action):
    calls = world.computers[node].executed
    return sum((each.instance, each.action) == ("route", action) for each in calls)


def _reported(world):
    found = failures(world.state(N1), WALL + world.now)
    return "; ".join(describe_failures([each]) for each in found)


def _blocked(text):
    """Return a cluster in which the monitor and the stop of `route` failed on n1."""
    world = running(text)

    def at_most_once():
        assert len(_nodes_of(world)) <= 1

    world.watch = at_most_once
    _break(world, N1)
    world.until(lambda: "stop failed" in _reported(world))
    return world


def test_failed_stop_is_repeated_and_the_group_moves_only_after_it_succeeds():
    world = _blocked(_route())
    first = _runs(world, N1, "stop")
    assert "exit 6; the stop still fails" in _reported(world)
    assert "next attempt in 2 s" in _reported(world)

    world.until(lambda: "next attempt in 4 s" in _reported(world))
    assert _runs(world, N1, "stop") == 2 * first
    assert (_nodes_of(world), _nodes_of(world, "ip")) == ([N1], [])
    _repair(world)

    world.until(lambda: _nodes_of(world, "ip"))
    assert _nodes_of(world) == _nodes_of(world, "ip") != [N1]


def test_status_stays_failed_while_the_stop_is_repeated():
    world = _blocked(_route())
    stops = _runs(world, N1, "stop")
    world.computers[N1].hanging.add("stop")

    world.until(lambda: _runs(world, N1, "stop") > stops)
    world.run(1.0)

    assert world.state(N2).status.of(N1, "route").pending
    status = status_of(world, N2)
    assert status["health"] == "FAILED"
    errors = [e["text"] for e in status["problems"] if e["severity"] == "error"]
    assert errors == ["route (group front) is blocked on n1"]


def test_resource_returns_to_its_only_node_after_the_repeated_stop():
    bans = "{resource: front, node: n2, score: -INFINITY}"
    text = _route().replace("}]", f"}}, {bans}, {bans.replace('n2', 'n3')}]")
    world = _blocked(text)

    _repair(world)

    world.until(lambda: _nodes_of(world, "ip") == [N1])


@pytest.mark.parametrize(
    "text",
    [
        _route(stop="on-fail: block"),
        _route(monitor="on-fail: stop"),
        _route(rest="cluster: {properties: {failure-retry: false}}"),
    ],
    ids=["block", "final response to the monitor", "turned off"],
)
def test_failed_stop_is_left_to_the_operator_on_request(text):
    world = _blocked(text)
    stops = _runs(world, N1, "stop")
    assert "next attempt" not in _reported(world)

    world.run(3.0)

    assert _runs(world, N1, "stop") == stops


@pytest.mark.parametrize(
    "hold",
    [
        Hold(kind=HoldKind.MAINTENANCE),
        Hold(kind=HoldKind.MAINTENANCE, node=N1),
        Hold(kind=HoldKind.MAINTENANCE, resource="front"),
        None,
    ],
    ids=["cluster", "node", "group", "unmanaged"],
)
def test_failed_stop_is_not_repeated_in_maintenance(hold):
    world = _blocked(_route())
    if hold is None:
        apply(
            world,
            _route().replace("  route:\n", "  route:\n    meta: {managed: false}\n"),
        )
    else:
        world.request(N1, SetHold(hold=hold))
    stops = _runs(world, N1, "stop")

    world.run(5.0)

    assert _runs(world, N1, "stop") == stops


def test_failed_stop_of_a_removed_resource_is_repeated():
    world = running(_route())
    _break(world, N1, actions=["stop"])
    apply(world, "resources: {other: {agent: ocf:test:Echo}}")
    assert _nodes_of(world) == [N1]

    _repair(world)

    world.until(lambda: not _nodes_of(world))
    world.until(lambda: not world.state(N1).status.fail_counts)


def test_group_returns_after_every_node_has_reported_not_configured():
    world = three(timing=SPARSE)
    _break(world, *NODES)
    apply(world, _route())
    world.run(2.0)
    assert _nodes_of(world) == []

    _repair(world)

    world.until(lambda: _nodes_of(world, "ip"), 20.0)


def test_not_configured_from_a_start_is_retried_on_every_node():
    world = three(timing=SPARSE)
    _break(world, *NODES, actions=["start"])
    apply(world, _route())
    assert all(_runs(world, each, "start") for each in NODES)

    _repair(world)

    world.until(lambda: _nodes_of(world, "ip"))


def _probed_without_configuration():
    """Return a cluster in which n3 has come back and cannot probe `route`."""
    world = running(_route())
    _break(world, N3)
    world.request(N1, CleanUp(node=N3))
    world.until(lambda: "monitor failed on n3" in _reported(world))
    return world


def test_unconfigured_probe_is_repeated_and_stops_no_healthy_instance():
    world = _probed_without_configuration()
    world.until(lambda: "next attempt in 2 s" in _reported(world))

    _repair(world)

    world.until(lambda: not _reported(world))
    assert [_runs(world, each, "stop") for each in NODES] == [0, 0, 0]


def test_unconfigured_probe_holds_up_a_start_elsewhere_until_that_node_has_stopped():
    world = _probed_without_configuration()

    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    world.run(3.0)
    assert _nodes_of(world) == []
    _repair(world)

    world.until(lambda: _nodes_of(world, "ip") == [N2])


def test_format_2_stores_no_backoff_for_a_failed_stop():
    world = running(_route())
    _break(world, N1)
    states = []
    world.watch = lambda: states.append(world.state(N2))
    world.until(lambda: "stop failed" in _reported(world))
    history = world.state(N1).status.of(N1, "route")
    before = next(e for e in reversed(states) if e.status.of(N1, "route").pending)

    after, _ = record(
        replace(before, format=FORMAT_2), Record(results=(history.failure,))
    )

    assert after.status.fail_count(N1, "route").streak == 0


def test_failed_stop_of_a_clone_instance_with_notifications_is_repeated():
    clone = "clones: {routes: {resource: route, promotable: true, notify: true}}"
    text = f"resources: {{route: {{agent: ocf:test:Echo}}}}\n{clone}"
    world = running(text)
    _break(world, N2, actions=["stop"])
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))
    world.until(lambda: "stop failed" in _reported(world))

    _repair(world)

    world.until(lambda: not world.computers[N2].active)
    assert all(world.computers[each].active for each in (N1, N3))


@pytest.mark.parametrize("meta", ["failure-timeout: 5s", "migration-threshold: 0"])
def test_no_other_clone_instance_starts_on_a_node_whose_stop_has_failed(meta):
    operations = "operations: {monitor: {interval: 1s}}"
    route = f"{{agent: ocf:test:Echo, meta: {{{meta}}}, {operations}}}"
    clone = "clones: {routes: {resource: route}}"
    world = running(f"resources: {{route: {route}}}\n{clone}")
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    world.until(lambda: not world.computers[N1].active)
    computer = world.computers[N2]
    computer.executed.clear()

    computer.failing |= {"stop", "monitor"}
    world.run(20.0)

    assert computer.runs_of("stop")
    assert not computer.runs_of("start")


@pytest.mark.parametrize("status", [1, 190])
def test_ignored_failed_stop_causes_no_restart_loop(status):
    operations = "operations: {stop: {on-fail: ignore}}"
    world = running(f"resources: {{route: {{agent: ocf:test:Echo, {operations}}}}}")
    (node,) = _nodes_of(world)
    world.computers[node].faults["route", "stop"] = AgentExited(run="", status=status)

    def no_loop():
        assert _runs(world, node, "start") <= 2

    world.watch = no_loop
    world.request(N1, StartMove(move=Move(resource="route", source=node, node=None)))
    world.run(30.0)

    assert _runs(world, node, "stop") == 1
    assert _nodes_of(world) == [node]


@pytest.mark.long_except("groups: {g: {members: [route]}}")
@pytest.mark.parametrize(
    "parent",
    ["", "groups: {g: {members: [route]}}", "clones: {c: {resource: route, max: 1}}"],
)
def test_ignored_failed_stop_keeps_the_pauses_of_a_failing_monitor(parent):
    operations = "operations: {monitor: {interval: 1s}, stop: {on-fail: ignore}}"
    resource = f"resources: {{route: {{agent: ocf:test:Echo, {operations}}}}}"
    world = running(f"{resource}\n{parent}")
    (computer,) = (each for each in world.computers.values() if each.active)
    computer.failing |= {"stop", "monitor"}

    def is_slowed_down():
        assert len(computer.runs_of("stop")) <= 7
        assert sum(bool(each.active) for each in world.computers.values()) <= 1

    world.watch = is_slowed_down
    world.run(20.0)
    assert len(computer.runs_of("start")) >= 3

    starts = len(computer.runs_of("start"))
    computer.failing.clear()
    world.until(lambda: len(computer.runs_of("start")) > starts, within=70.0)
    world.run(10.0)
    assert len(computer.runs_of("start")) == starts + 1


def test_ignored_stop_is_repeated_while_the_resource_cannot_restart_in_place():
    world = _blocked(_route())
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    apply(world, _route(stop="on-fail: ignore"))
    world.run(20.0)
    assert 2 <= _runs(world, N1, "stop") <= 7

    _repair(world)

    world.until(lambda: _nodes_of(world) not in ([], [N1]), within=70.0)


def test_failed_stop_on_a_remote_member_is_repeated():
    plain = placed(compute_clone(), R1)
    properties = replace(plain.properties, failure_retry=True)
    site = Site(configuration=replace(plain, properties=properties))
    remote = site.computers[R1]
    remote.failing.add("stop")
    site.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=R1)))
    site.until(lambda: "stop failed" in _reported(site))

    remote.failing.clear()

    site.until(lambda: not remote.active)


def test_node_is_not_fenced_later_for_a_stop_that_has_since_succeeded():
    world = running(_route())
    _break(world, N1, actions=["stop"])
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))
    world.until(lambda: "stop failed" in _reported(world))
    _repair(world)
    world.until(lambda: _nodes_of(world, "ip"))

    switch = (
        "  switch: {agent: fence:fence_x, params: {pcmk_host_check: none}}\ngroups:"
    )
    apply(world, _route().replace("groups:", switch))

    assert world.state(N1).fencings == ()


def test_repeated_stop_follows_a_notification_that_lists_the_planned_start():
    clone = "clones: {dbs: {resource: db, notify: true}}\n"
    text = f"resources: {{db: {{agent: ocf:test:Echo}}}}\n{clone}"
    world = running(text)
    computer = world.computers[N1]
    computer.failing.add("stop")
    apply(world, f"{text}nodes: {{n1: {{standby: true}}}}\n")
    apply(world, text)
    computer.executed.clear()

    world.until(lambda: computer.runs_of("stop"), within=60.0)

    notify, stop = computer.executed[:2]
    assert (notify.action, stop.action) == ("notify", "stop")
    assert notify.environment["OCF_RESKEY_CRM_meta_notify_start_uname"] == N1
