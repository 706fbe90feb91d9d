"""What runs is remembered as it was started: through probes, cleanups and removal."""

from dataclasses import dataclass, replace

import pytest

from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Request
from clusterd.executor.inputs import AgentExited, RunnerAttached, RunnerLost
from clusterd.model.membership import MemberState
from clusterd.model.result import Outcome
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.state.activity import reset_for_probe
from clusterd.state.command import CleanUp, ClearHold, Restart, SetHold, StartMove
from clusterd.state.results import clean_up
from clusterd.views.problems import removed_problems
from tests.cluster.configured import apply, calls, loaded
from tests.cluster.harness import N1, N2, N3, SPARSE, three

pytestmark = pytest.mark.variation_except_first

MAINTENANCE = SetHold(hold=Hold(kind=HoldKind.MAINTENANCE))
END_MAINTENANCE = ClearHold(kind=HoldKind.MAINTENANCE)
EMPTY = "resources: {}"


@dataclass
class Instance:
    name: str
    ip: str | None
    v: str | None
    start: str
    is_promoted: bool = False


class Site:
    """Three nodes whose agent finds an instance by name and `ip`, but not by `v`."""

    def __init__(self, text):
        self.world = three(timing=SPARSE)
        self.running = {node: [] for node in self.world.computers}
        self.fails = lambda _node, _run: False
        self.order = []
        self._runners = 0
        for node, computer in self.world.computers.items():
            computer.run = lambda run, wall, node=node: self._run(node, run, wall)
        self.apply(text)

    def _run(self, node, run, wall):
        computer = self.world.computers[node]
        if run.run not in computer.results:
            computer.executed.append(run)
            self.order.append((run.action, run.instance.partition(":")[0]))
            status = 1 if self.fails(node, run) else self._act(node, run)
            computer.results[run.run] = AgentExited(
                run=run.run, status=status, wall=wall
            )
        return computer.results[run.run]

    def _act(self, node, run):
        ip, v = (run.environment.get(f"OCF_RESKEY_{each}") for each in ("ip", "v"))
        here = self.running[node]
        found = next((e for e in here if (e.name, e.ip) == (run.instance, ip)), None)
        if run.action == "start" and found is None:
            here.append(Instance(run.instance, ip, v, run.run))
        elif run.action == "stop" and found is not None:
            here.remove(found)
        elif run.action in ("start", "stop", "notify"):
            pass
        elif found is None:
            return 7
        elif run.action in ("promote", "demote"):
            found.is_promoted = run.action == "promote"
        elif run.action == "monitor" and found.is_promoted:
            return 8
        return 0

    def apply(self, text):
        self.order.clear()
        apply(self.world, text)

    def request(self, command):
        self.world.request(self.world.leader(), command)
        self.settle()

    def settle(self):
        self.world.run(1.0)
        self.world.settle()

    def replace_runner(self, node):
        computer = self.world.computers[node]
        computer.results.clear()
        computer.is_holding_back = False
        self._runners += 1
        self.world.feed(node, RunnerLost())
        self.world.feed(node, RunnerAttached(boot=f"boot-0-{node}.{self._runners}"))
        self.settle()

    def readmit(self, node):
        other = N1 if node != N1 else N2
        self.world.cut.add(node)
        self.world.until(
            lambda: self.world.state(other).member(node).state is not MemberState.ONLINE
        )
        self.world.cut.clear()
        self.world.run(10.0)
        self.settle()

    def restart_daemon(self, node):
        self.world.kill(node)
        self.world.start(node)
        self.settle()

    def everywhere(self):
        return [each for here in self.running.values() for each in here]

    def host(self):
        (node,) = (node for node, here in self.running.items() if here)
        return node

    def promoted(self):
        return [n for n, here in self.running.items() for e in here if e.is_promoted]

    def decided(self):
        history = self.world.state(self.world.leader()).history
        return [each.text for each in history if each.kind == "decided"]


def primitive(params, more=""):
    return f"resources: {{x: {{agent: 'ocf:test:Echo', params: {{{params}}}{more}}}}}\n"


def clone(params="v: a", options="", more=""):
    return primitive(params, more) + f"clones: {{xs: {{resource: x, {options}}}}}\n"


def promotable(params="v: a", options="", more=""):
    scores = ", ".join(
        f"{{resource: xs, node: {node}, role: promoted, score: {score}}}"
        for node, score in ((N1, 10), (N2, 30), (N3, 20))
    )
    return (
        clone(params, f"promotable: true, {options}", more)
        + "nodes: {n1: {}, n2: {}, n3: {}}\n"
        + f"constraints: {{location: [{scores}]}}\n"
    )


DISTURBANCES = (Site.replace_runner, Site.readmit, Site.restart_daemon)


@pytest.mark.long_except("ip-replace_runner", "v-readmit", "ip-restart_daemon")
@pytest.mark.parametrize("disturb", DISTURBANCES)
@pytest.mark.parametrize("key", ["ip", "v"])
def test_change_in_maintenance_takes_effect_after_a_disturbance(key, disturb):
    site = Site(primitive(f"{key}: old"))
    site.request(MAINTENANCE)
    site.apply(primitive(f"{key}: new"))

    for _ in range(2):
        disturb(site, site.host())
    site.request(END_MAINTENANCE)

    assert [getattr(each, key) for each in site.everywhere()] == ["new"]


@pytest.mark.parametrize("disturb", DISTURBANCES)
def test_unchanged_resource_with_start_parameters_survives_a_disturbance(disturb):
    site = Site(primitive("v: a", ", operations: {start: {params: {extra: '1'}}}"))
    before = site.everywhere()
    site.request(MAINTENANCE)

    disturb(site, site.host())
    site.request(END_MAINTENANCE)

    assert site.everywhere() == before


@pytest.mark.variation
def test_unmanaged_resource_is_monitored_and_stopped_with_its_old_address():
    site = Site(primitive("ip: old"))
    site.apply(primitive("ip: new", ", meta: {managed: false}"))
    site.world.run(30.0)
    assert not site.world.state(N1).status.fail_counts

    site.apply(primitive("ip: new"))

    assert [each.ip for each in site.everywhere()] == ["new"]


def _lose_next_operation(site, node, begin):
    """Let the runner of `node` die before it runs what `begin` causes."""
    computer = site.world.computers[node]
    run, computer.is_holding_back = computer.run, True
    computer.run = lambda each, wall: AgentExited(run=each.run, status=0, wall=wall)
    begin()
    site.world.run(1.0)
    computer.run = run
    site.replace_runner(node)


@pytest.mark.parametrize("text", [primitive("v: a"), clone(), promotable()])
def test_requested_restart_outlasts_a_lost_stop(text):
    site = Site(text)
    node = next(node for node, here in site.running.items() if here)
    starts = {each.start for each in site.everywhere()}

    _lose_next_operation(
        site, node, lambda: site.world.request(N1, Restart(resource="x"))
    )

    assert len(site.everywhere()) == len(starts)
    assert starts.isdisjoint(each.start for each in site.everywhere())


def test_restart_that_is_requested_during_a_probe_is_carried_out():
    site = Site(primitive("v: a"))
    node, (before,) = site.host(), site.everywhere()
    computer = site.world.computers[node]
    computer.is_holding_back = True
    site.world.feed(node, RunnerLost())
    site.world.feed(node, RunnerAttached(boot=f"boot-0-{node}.9"))
    site.world.until(lambda: site.world.state(N1).status.of(node, "x").pending)

    site.world.request(N1, Restart(resource="x"))
    computer.is_holding_back = False
    for each in list(computer.results.values()):
        site.world.feed(node, each)
    site.settle()

    (after,) = site.everywhere()
    assert after.start != before.start


def test_start_whose_result_was_lost_is_stopped_after_its_removal():
    site = Site(EMPTY)
    for each in site.world.computers.values():
        each.is_holding_back = False

    def hold_start(node, run):
        site.world.computers[node].is_holding_back |= run.action == "start"

    site.fails = hold_start
    site.world.configure(N1, loaded(primitive("ip: old")))
    site.world.until(site.everywhere)
    site.fails = lambda *_: False
    site.world.configure(N1, loaded(EMPTY))

    site.replace_runner(site.host())

    assert site.everywhere() == []


@pytest.mark.variation
def test_instance_found_promoted_and_then_demoted_gets_a_change():
    site = Site(promotable())
    site.replace_runner(N2)
    site.request(
        SetHold(hold=Hold(kind=HoldKind.BAN, node=N2, resource="xs", is_promotion=True))
    )
    assert site.promoted() == [N3]

    site.apply(promotable("v: b"))
    site.world.run(60.0)

    assert [each.v for each in site.everywhere()] == ["b"] * 3


def test_new_runner_announces_no_switchover():
    site = Site(promotable())
    before = site.decided()

    site.replace_runner(N2)

    assert (site.promoted(), site.decided()) == ([N2], before)


@pytest.mark.parametrize("disturb", [Site.replace_runner, Site.readmit])
def test_clone_instance_keeps_its_number_while_a_lower_one_is_free(disturb):
    site = Site(clone())
    by_name = {here[0].name: node for node, here in site.running.items()}
    site.request(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=by_name["x:0"])))
    before = site.everywhere()

    disturb(site, by_name["x:2"])

    assert site.everywhere() == before
    assert site.world.state(N1).status.of(by_name["x:2"], "x").instance == "x:2"


def _stops_fail(site):
    site.fails = lambda _node, run: run.action == "stop"


@pytest.mark.variation
def test_cleanup_after_a_failed_stop_still_removes_the_old_address():
    site = Site(clone("ip: old"))
    _stops_fail(site)
    site.apply(clone("ip: new"))
    site.fails = lambda *_: False

    site.request(CleanUp(resource=None, node=None))
    site.world.run(120.0)

    assert [each.ip for each in site.everywhere()] == ["new"] * 3


@pytest.mark.variation
def test_expired_stop_failure_is_followed_by_a_probe_and_the_change():
    expiring = ", meta: {failure-timeout: 30s}"
    site = Site(primitive("v: old", expiring))
    _stops_fail(site)
    site.apply(primitive("v: new", expiring))
    site.fails = lambda *_: False

    site.world.run(60.0)

    assert [each.v for each in site.everywhere()] == ["new"]
    assert site.world.state(N1).status.of(site.host(), "x").failure is None


@pytest.mark.variation
def test_probe_after_an_expired_stop_failure_may_find_the_resource_stopped():
    expiring = ", meta: {failure-timeout: 30s}"
    site = Site(primitive("v: old", expiring))
    _stops_fail(site)
    site.apply(primitive("v: new", expiring))
    site.running[site.host()].clear()
    site.order.clear()

    site.world.run(35.0)

    assert [action for action, _ in site.order[:2]] == ["monitor", "start"]
    assert [each.v for each in site.everywhere()] == ["new"]
    assert not site.world.state(N1).status.fail_counts


def test_fail_count_outlasts_a_new_runner():
    site = Site(primitive("v: a"))
    host = site.host()
    site.running[host].clear()
    site.world.run(15.0)
    assert site.world.state(N1).status.fail_count(host, "x").count == 1

    site.replace_runner(host)

    assert site.world.state(N1).status.fail_count(host, "x").count == 1


def test_cleanup_after_a_lost_probe_keeps_the_old_address():
    site = Site(primitive("ip: old"))
    site.request(MAINTENANCE)
    site.apply(primitive("ip: new"))
    host, state = site.host(), site.world.state(N1)
    history = reset_for_probe(state, state.status.of(host, "x"))
    lost = replace(
        state.status.of(host, "x").last, operation="monitor", outcome=Outcome.LOST
    )
    failed = replace(history, last=lost, failure=lost)

    after, _ = clean_up(
        replace(state, status=state.status.with_history(failed)), CleanUp()
    )

    assert after.status.of(host, "x").started.params == {"ip": "old"}


def test_second_cleanup_gives_up_parameters_that_no_longer_work():
    site = Site(primitive("v: old"))
    site.fails = lambda _node, run: run.environment["OCF_RESKEY_v"] == "old"
    site.apply(primitive("v: new"))

    for _ in range(2):
        site.request(CleanUp(resource="x", node=None))

    history = site.world.state(N1).status.of(site.host(), "x")
    assert (history.failure, history.started.params) == (None, {"v": "new"})


@pytest.mark.parametrize("is_probed", [False, True])
def test_removed_clone_is_demoted_and_stopped_as_it_was_defined(is_probed):
    timeouts = ", operations: {stop: {timeout: 170s}, demote: {timeout: 90s}}"
    site = Site(promotable(options="notify: true", more=timeouts))
    names = sorted(each.name for each in site.everywhere())
    if is_probed:
        site.replace_runner(N2)

    site.apply(EMPTY)

    assert site.everywhere() == []
    ((node, demote),) = calls(site.world, "demote")
    assert (node, demote.timeout) == (N2, 90.0)
    stops = [run for _, run in calls(site.world, "stop")]
    assert sorted(each.instance for each in stops) == names
    assert {each.timeout for each in stops} == {170.0}
    for each in (demote, *stops):
        assert each.environment["OCF_RESKEY_CRM_meta_notify"] == "true"
        assert each.environment["OCF_RESKEY_CRM_meta_master_max"] == "1"


GROUP = """
resources:
  a: {agent: 'ocf:test:Echo', params: {ip: a}}
  b: {agent: 'ocf:test:Echo', params: {ip: b}}
  c: {agent: 'ocf:test:Echo', params: {ip: c}}
groups: {g: {members: [a, b, c]}}
"""


def test_removed_group_stops_in_reverse_order():
    site = Site(GROUP)

    site.apply(EMPTY)

    assert site.order == [("stop", "c"), ("stop", "b"), ("stop", "a")]


def test_failed_stop_of_a_removed_member_keeps_its_prerequisites_running():
    site = Site(GROUP)
    site.fails = lambda _node, run: (run.action, run.instance) == ("stop", "b")

    site.apply(EMPTY)

    assert [each.name for each in site.everywhere()] == ["a", "b"]


def test_failed_stop_of_a_removed_resource_blocks_nothing_else():
    other = "resources: {y: {agent: 'ocf:test:Echo', params: {ip: y}}}"
    site = Site(clone("ip: x"))
    _stops_fail(site)

    site.apply(other)

    assert sorted(each.ip for each in site.everywhere()) == ["x", "x", "x", "y"]
    assert not any("fence" in each for each in site.decided())
    site.fails = lambda *_: False
    site.request(CleanUp(resource="x", node=None))
    assert [each.ip for each in site.everywhere()] == ["y"]


def test_failed_stop_of_a_removed_resource_is_an_error_until_it_is_given_up():
    site = Site(GROUP)
    site.fails = lambda _node, run: (run.action, run.instance) == ("stop", "b")
    site.apply(EMPTY)

    hints = []
    for _ in range(2):
        state = site.world.state(N1)
        (problem,) = removed_problems(state)
        assert problem["text"].endswith(f"may still be running on {site.host()}")
        assert "the stop is retried automatically" in problem["next"]
        hints.append(problem["next"])
        assert problem["cause"].endswith("; the stop of a waits for it")
        request = Request(verb="cleanup", args={"resource": "b"})
        site.request(*METHODS["cleanup"].build(request, state, 0.0).commands)

    assert hints[0].endswith(f"cleanup b --node {site.host()} --override failed-stop")
    assert not list(removed_problems(site.world.state(N1)))
    assert [each.name for each in site.everywhere()] == ["b"]


def test_no_promotion_is_planned_beside_an_instance_that_may_be_promoted():
    site = Site(promotable())
    site.fails = lambda node, run: node == N2 and run.action in ("demote", "stop")

    move = Move(resource="xs", node=N1, source=N2, is_promotion=True)
    site.request(StartMove(move=move))

    assert site.promoted() == [N2]
    assert not [note for *_, note in site.world.notes if note.name == "refused"]


def test_no_start_is_planned_beside_an_ignored_failed_stop():
    site = Site(primitive("v: a", ", operations: {stop: {on-fail: ignore}}"))
    node = site.host()
    _stops_fail(site)

    site.request(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=node)))

    assert site.host() == node
    assert not [note for *_, note in site.world.notes if note.name == "refused"]
