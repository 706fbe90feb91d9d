"""Retries, restart loops and clone timeouts on the in-memory cluster."""

import errno
import time
from collections.abc import Callable
from dataclasses import replace
from itertools import pairwise

import pytest

from clusterd.analysis.explanation import explain_resource
from clusterd.analysis.scenario import LiveScenario
from clusterd.cli.layout import plain_text
from clusterd.cli.render.explain import render_explanation
from clusterd.config.loader import load
from clusterd.executor.inputs import AgentExited
from clusterd.model.backoff import retries_enabled
from clusterd.model.configuration import Configuration
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import NodeHistory
from clusterd.node.inputs import LeadershipRequested
from clusterd.state.apply import apply
from clusterd.state.command import Proposal, Record, Restart
from clusterd.state.formats import FORMAT_1, readable
from clusterd.state.replicated import Replicated
from clusterd.views.failures import describe_failures, failures, restart_loops
from clusterd.views.incidents import incidents
from clusterd.views.status import history_since
from tests.cluster.harness import N1, N2, N3, SPARSE, WALL, World, three

pytestmark = [pytest.mark.untimed, pytest.mark.variation_except_first]

NODES = (N1, N2, N3)
WEB = ResourceName("web")
ERROR = AgentExited(run="", status=1, wall=0.0)
NO_INTERFACE = replace(ERROR, status=2)
NO_AGENT = AgentExited(run="", errno=errno.ENOENT, wall=0.0)
TIMEOUT = AgentExited(run="", timed_out=True, wall=0.0)
SLOW_API = replace(ERROR, stderr="ocf-exit-reason:http://a/ did not respond within 3 s")
CLONE = "clones: {webs: {resource: web}}"


def _configuration(rest: str = "", web: str = "", monitor: str = "") -> Configuration:
    text = f"""
nodes:
  n1: {{}}
  n2: {{}}
  n3: {{}}
resources:
  web:
    agent: ocf:test:Web
    operations: {{monitor: {{interval: 1s, {monitor}}}}}
    {web}
{rest}
"""
    loaded = load(text, file="test.yaml", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    return loaded.configuration


def _cluster(
    configuration: Configuration,
    broken: tuple[NodeName, ...] = (),
    action: str = "start",
    fault: AgentExited = ERROR,
) -> World:
    world = three(timing=SPARSE)
    for node in broken:
        world.computers[node].faults["web", action] = fault
    world.configure(N1, configuration)
    world.settle()
    return world


def _running(world: World) -> list[NodeName]:
    return [
        name
        for name, computer in world.computers.items()
        if any(each.startswith("web") for each in computer.active)
    ]


def _runs(world: World, node: NodeName, action: str = "start") -> int:
    return len(world.computers[node].runs_of(action))


def _start_times(world: World, node: NodeName, starts: int) -> list[float]:
    def after(seen: int) -> Callable[[], bool]:
        return lambda: _runs(world, node) > seen

    return [world.until(after(_runs(world, node)), 20.0) for _ in range(starts)]


def _gaps(times: list[float]) -> list[int]:
    return [round(later - earlier) for earlier, later in pairwise(times)]


def _reported(world: World) -> str:
    found = failures(world.state(N1), WALL + world.now)
    return "; ".join(describe_failures([each]) for each in found)


def _explained(state: Replicated) -> str:
    view = state.view(has_quorum=True, now_wall=WALL)
    scenario = LiveScenario(title="", state=view)
    report = explain_resource(scenario, "web", None, with_what_if=True)
    return plain_text(render_explanation(report, None, time.gmtime, 200))


def _repair(world: World, *nodes: NodeName) -> None:
    for node in nodes:
        world.computers[node].faults.clear()


def test_failed_clone_instance_is_retried_with_growing_pauses() -> None:
    world = _cluster(_configuration(CLONE), (N2,))

    assert _gaps([world.now, *_start_times(world, N2, 2)]) == [1, 2]
    world.run(0.5)
    assert "next attempt in 4 s" in _reported(world)
    view = world.state(N1).view(has_quorum=True, now_wall=WALL + world.now)
    report = explain_resource(
        LiveScenario(title="", state=view), "webs", None, with_what_if=False
    )
    assert report.recovery == ("web on n2: next attempt in 4 s",)

    _repair(world, N2)
    world.run(4.0)
    assert _running(world) == [N1, N2, N3]
    assert _reported(world) == ""
    assert _runs(world, N1, "stop") == _runs(world, N3, "stop") == 0


def test_primitive_banned_everywhere_by_a_hard_error_returns() -> None:
    world = _cluster(_configuration(), NODES, fault=NO_INTERFACE)
    assert _running(world) == []

    _repair(world, N3)
    world.run(2.0)

    assert _running(world) == [N3]


@pytest.mark.parametrize(
    ("retry", "predicted", "running"),
    [
        ("true", "n1, if a retry succeeds", [N1]),
        ("false", "it would not run anywhere", []),
    ],
)
def test_explain_predicts_the_retry_after_a_node_loss(
    retry: str, predicted: str, running: list[NodeName]
) -> None:
    rest = f"cluster: {{properties: {{failure-retry: {retry}}}}}"
    world = _cluster(_configuration(rest, "meta: {release: process}"), (N1, N2))
    _repair(world, N1, N2)
    assert _running(world) == [N3]

    explained = _explained(world.state(N1))
    world.kill(N3)
    world.run(8.0)

    assert [each for each in _running(world) if each != N3] == running
    assert f"n3 goes down  → {predicted}" in explained


def test_explain_says_starting_while_the_start_is_pending() -> None:
    world = _cluster(_configuration())
    state = world.state(N1)
    history = state.status.of(N1, WEB)
    assert history is not None
    assert history.started is not None
    pending = NodeHistory(
        node=N1, instance=history.instance, pending=(history.started,)
    )

    starting = replace(state, status=state.status.with_history(pending))

    assert "is starting on n1, because" in _explained(starting)
    assert "is started on n1, because" in _explained(state)


def test_ban_stays_while_the_resource_has_another_node() -> None:
    prefers = "constraints: {location: [{resource: web, node: n1, score: 100}]}"
    world = _cluster(_configuration(prefers), (N1,))
    assert "next attempt" not in _reported(world)

    world.run(4.0)

    assert _runs(world, N1) == 1
    assert len(_running(world)) == 1


@pytest.mark.parametrize(
    ("rest", "web", "expected"),
    [
        ("", "", True),
        ("defaults: {migration-threshold: 3, failure-timeout: 10m}", "", True),
        ("defaults: {failure-timeout: 1h}", "", False),
        ("cluster: {properties: {advice: false}}", "", False),
        ("cluster: {properties: {start-failure-is-fatal: true}}", "", False),
        ("cluster: {properties: {start-failure-is-fatal: false}}", "", False),
        ("cluster: {properties: {failure-retry: false}}", "", False),
        ("cluster: {properties: {failure-retry: true, advice: false}}", "", True),
        ("", "meta: {migration-threshold: 3}", False),
        ("clones: {webs: {resource: web, meta: {failure-timeout: 10m}}}", "", False),
    ],
)
def test_retries_yield_to_pacemaker_settings(
    rest: str, web: str, *, expected: bool
) -> None:
    assert retries_enabled(_configuration(rest, web), WEB) is expected


@pytest.mark.parametrize(
    ("configuration", "fault"),
    [
        (_configuration(CLONE, "meta: {failure-timeout: 1h}"), ERROR),
        (
            _configuration("cluster: {properties: {failure-retry: false}}\n" + CLONE),
            ERROR,
        ),
    ],
    ids=["explicit setting", "turned off"],
)
def test_final_start_failure_is_not_retried(
    configuration: Configuration, fault: AgentExited
) -> None:
    world = _cluster(configuration, (N2,), fault=fault)
    assert "next attempt" not in _reported(world)

    world.run(3.0)

    assert _runs(world, N2) == 1


@pytest.mark.long
def test_retry_never_moves_a_running_group_member() -> None:
    rest = "  ip: {agent: 'ocf:test:Ip'}\ngroups: {site: {members: [ip, web]}}"
    world = _cluster(_configuration(rest), NODES)
    (holder,) = (n for n in NODES if "ip" in world.computers[n].active)

    def count(instance: str) -> int:
        runs = (run for each in world.computers.values() for run in each.executed)
        return sum((run.instance, run.action) == (instance, "start") for run in runs)

    ip_starts, web_starts = count("ip"), count("web")
    world.run(4.0)
    assert count("ip") == ip_starts
    assert count("web") > web_starts

    _repair(world, *NODES)
    world.run(4.0)
    assert _running(world) == [holder]


@pytest.mark.long
@pytest.mark.parametrize("step", [-86400.0, 86400.0])
def test_pauses_survive_a_new_coordinator_with_a_wrong_clock(step: float) -> None:
    world = _cluster(_configuration(CLONE), (N3,))
    _start_times(world, N3, 1)
    successor = N2 if world.leader() == N1 else N1
    world.computers[successor].wall_error = step

    world.feed(successor, LeadershipRequested())

    assert _gaps(_start_times(world, N3, 2)) == [4]
    assert world.leader() == successor


def test_format_1_stores_no_backoff() -> None:
    world = three(timing=SPARSE)
    world.computers[N2].faults["web", "start"] = ERROR
    states = []
    world.watch = lambda: states.append(world.state(N1))
    world.configure(N1, _configuration(CLONE))
    world.settle()
    before = next(s for s in reversed(states) if not s.status.fail_counts)
    failure = world.state(N1).status.history["n2/web"].last_failure
    assert failure is not None
    proposal = Proposal(request="", command=Record(results=(failure,)))

    after, _ = apply(replace(before, format=FORMAT_1), before.index + 1, proposal)

    assert [(e.streak, e.pause) for e in after.status.fail_counts] == [(0, 0.0)]
    explicit = _configuration("cluster: {properties: {failure-retry: false}}")
    assert readable(explicit, FORMAT_1).properties.failure_retry is None


def test_installed_agent_is_noticed_without_a_cleanup() -> None:
    world = _cluster(_configuration(), (N2, N3), "monitor", NO_AGENT)
    world.run(4.0)
    assert sum(e.kind == "failed" for e in world.state(N1).history) == 2

    _repair(world, N2, N3)
    world.run(4.0)

    assert world.state(N1).status.fail_counts == ()
    assert (_running(world), _runs(world, N1)) == ([N1], 1)


def test_repeated_probe_moves_nothing_until_the_agent_is_installed() -> None:
    prefers = "constraints: {location: [{resource: web, node: n3, score: 1000}]}"
    world = _cluster(_configuration(prefers), (N3,), "monitor", NO_AGENT)
    for computer in world.computers.values():
        computer.executed.clear()

    world.run(4.0)
    assert _runs(world, N3, "monitor") == 2
    assert [_runs(world, node, "stop") for node in NODES] == [0, 0, 0]
    assert [each.count for each in world.state(N1).status.fail_counts] == [1]

    _repair(world, N3)
    world.until(lambda: _running(world) == [N3])


def test_missing_agent_is_not_probed_again_on_a_forbidden_node() -> None:
    rest = "constraints: {location: [{resource: webs, node: n2, score: -INFINITY}]}"
    world = _cluster(_configuration(f"{CLONE}\n{rest}"), (N2,), "monitor", NO_AGENT)

    world.run(3.0)

    assert _runs(world, N2, "monitor") == 1


@pytest.mark.parametrize(
    "configuration",
    [_configuration(CLONE), _configuration("defaults: {migration-threshold: 0}")],
    ids=["banned clone instance", "no threshold"],
)
def test_restart_loop_is_slowed_down_and_reported(configuration: Configuration) -> None:
    world = _cluster(configuration)
    world.computers[N1].faults["web", "monitor"] = replace(ERROR, status=7)

    assert _gaps(_start_times(world, N1, 3)) == [1, 2]
    (problem,) = restart_loops(world.state(N1))
    assert problem["text"] == "web is in a restart loop on n1"
    assert problem["cause"].endswith("; the last time: exit 7 (not running)")


@pytest.mark.parametrize(
    ("rest", "web"),
    [
        ("", "meta: {target-role: stopped}"),
        ("groups: {site: {members: [web]}}", "meta: {target-role: stopped}"),
        ("clones: {webs: {resource: web, meta: {target-role: stopped}}}", ""),
    ],
    ids=["primitive", "group member", "clone"],
)
def test_disabled_resource_is_not_in_a_restart_loop(rest: str, web: str) -> None:
    world = _cluster(_configuration(CLONE))
    world.computers[N1].faults["web", "monitor"] = ERROR
    _start_times(world, N1, 3)
    looping = world.state(N1)

    disabled = replace(looping, configuration=_configuration(rest, web))

    assert list(restart_loops(looping))
    assert list(restart_loops(disabled)) == []


@pytest.mark.long
def test_restart_loop_ends_after_a_quiet_minute() -> None:
    world = _cluster(_configuration(CLONE))
    world.computers[N1].faults["web", "monitor"] = ERROR
    _start_times(world, N1, 3)
    _repair(world, N1)

    world.run(50.0)
    assert list(restart_loops(world.state(N1)))
    world.run(20.0)
    assert world.state(N1).status.fail_counts == ()
    assert _running(world) == [N1, N2, N3]


@pytest.mark.parametrize("fault", [TIMEOUT, SLOW_API], ids=["timeout", "exit reason"])
def test_overload_never_stops_the_last_instance(fault: AgentExited) -> None:
    world = _cluster(_configuration(CLONE))
    running: set[int] = set()
    world.watch = lambda: running.add(len(_running(world)))

    for computer in world.computers.values():
        computer.faults["web", "monitor"] = fault
    world.run(6.0)
    assert min(running) == 2

    _repair(world, *NODES)
    world.until(lambda: len(_running(world)) == 3)


def test_last_instance_is_kept_until_another_is_healthy() -> None:
    world = _cluster(_configuration(CLONE), (N2, N3))
    world.computers[N1].faults["web", "monitor"] = TIMEOUT

    world.run(2.0)
    assert _runs(world, N1, "stop") == 0
    assert (
        "kept running because no other instance of the clone is healthy"
        in _reported(world)
    )

    _repair(world, N2)
    world.until(lambda: _runs(world, N1, "stop") > 0)
    assert N2 in _running(world)


def test_timeouts_that_pass_do_not_ban_the_last_instance() -> None:
    world = _cluster(_configuration(CLONE), (N2, N3))

    for _ in range(3):
        world.computers[N1].faults["web", "monitor"] = TIMEOUT
        world.run(1.1)
        _repair(world, N1)
        world.run(1.1)

    assert _runs(world, N1, "stop") == 0
    assert world.state(N1).status.fail_count(N1, WEB) is None


def test_last_instance_is_restarted_on_request() -> None:
    world = _cluster(_configuration(CLONE), (N2, N3))
    world.computers[N1].faults["web", "monitor"] = TIMEOUT
    world.run(1.5)

    world.request(N1, Restart(resource=WEB, wall=WALL))

    world.until(lambda: _runs(world, N1) == 2)


@pytest.mark.parametrize(
    ("monitor", "fault"), [("on-fail: restart", TIMEOUT), ("", ERROR)]
)
def test_last_instance_is_restarted_for_on_fail_or_an_error(
    monitor: str, fault: AgentExited
) -> None:
    world = _cluster(_configuration(CLONE, monitor=monitor), (N2, N3))
    world.computers[N1].faults["web", "monitor"] = fault

    world.run(1.5)

    assert _runs(world, N1, "stop") > 0


@pytest.mark.variation
def test_retries_are_one_incident_that_names_the_failure() -> None:
    world = _cluster(_configuration(), NODES, fault=SLOW_API)
    world.run(40.0)

    failing = incidents(history_since(world.state(N1), limit=1000))
    explained = _explained(world.state(N1))
    _repair(world, *NODES)
    world.until(lambda: bool(_running(world)), 60.0)
    world.settle()
    repaired = incidents(history_since(world.state(N1), limit=1000))

    *_, cause, retries = failing
    assert cause["what"].startswith("configuration")
    assert len(retries["transitions"]) > 3
    assert retries["what"] == f"start of web failed {retries['failures']} times"
    assert "did not respond" in retries["why"]
    assert "cannot run anywhere now" in explained
    assert "never" not in explained
    assert [each["id"] for each in repaired] == [each["id"] for each in failing]
    assert repaired[-1]["what"].endswith("times, then succeeded")
