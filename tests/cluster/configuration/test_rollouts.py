"""Changed parameters roll through clones on a running cluster."""

from dataclasses import replace
from functools import partial

import pytest

from clusterd.executor.inputs import AgentExited
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.rollout import RolloutPhase
from clusterd.model.status import Hold, HoldKind
from clusterd.node.facts import local_view
from clusterd.policy.live.incremental import plan_incrementally
from clusterd.policy.plan import plan
from clusterd.state import command
from clusterd.state.formats import FORMAT_1
from clusterd.views.status import status_document
from tests.cluster.configured import loaded
from tests.cluster.harness import N1, N2, N3, SPARSE, WALL, three

pytestmark = pytest.mark.variation_except_first

CLONE = """
resources: {web: {agent: test:Echo, params: {v: $v}}}
clones: {webs: {resource: web}}
"""
GROUP = """
resources: {web: {agent: test:Echo, params: {v: $v}}, top: {agent: test:Echo}}
groups: {stack: {members: [web, top]}}
clones: {webs: {resource: stack}}
"""
DEPENDENT = """
resources:
  web: {agent: test:Echo, params: {v: $v}}
  app: {agent: test:Echo, params: {v: $w}}
clones: {webs: {resource: web}, apps: {resource: app}}
constraints: {order: [{first: webs, then: apps}]}
"""


def with_options(options):
    return CLONE.replace("resource: web", f"resource: web, {options}")


class Cluster:
    """Three nodes whose agents keep the value of `v` that they were started with.

    The value `bad` fails to start, `invalid` is not configured, and `sick` fails every
    monitor. A monitor with another value than the start's finds nothing running.
    """

    def __init__(self, text, v="old", w="old"):
        self.world, self.text = three(timing=SPARSE), text
        self.running = {}
        """The value of each running primitive, by node and name."""
        self.promoted, self.faults = set(), {}
        self.calls, self.fewest = [], {}
        for node, computer in self.world.computers.items():
            computer.run = partial(self._run, node)
        self.apply(v, w)

    def apply(self, v, w="old", seconds=3.0):
        self.calls.clear()
        self.fewest.clear()
        text = self.text.replace("$v", v).replace("$w", w)
        self.world.configure(N3, loaded(text))
        self.world.run(seconds)

    def request(self, wanted):
        self.world.request(N3, wanted)
        self.world.run(3.0)

    def values(self, name="web"):
        return [v for (_, n), v in sorted(self.running.items()) if n.startswith(name)]

    def log(self, *actions, name="web"):
        chosen = (e for e in self.calls if e[0] in actions and e[1].startswith(name))
        return [f"{action} {node} {value}" for action, _, node, value in chosen]

    def status(self):
        machine = self.world.machine(N3)
        facts = machine.facts(self.world.now)
        local = local_view(facts, machine.state, machine.settings)
        return status_document(machine.state, local, WALL + self.world.now)

    def rollouts(self):
        return {e.clone: e for e in self.world.state(N3).status.rollouts}

    def _run(self, node, effect, wall):
        results = self.world.computers[node].results
        if effect.run not in results:
            name = effect.instance.partition(":")[0]
            value = effect.environment.get("OCF_RESKEY_v", "")
            value += effect.environment.get("OCF_RESKEY_level", "")
            self.calls.append((effect.action, name, node, value))
            status = self.faults.get((node, name, effect.action))
            if status is None:
                status = self._act((node, name), effect.action, value)
            results[effect.run] = AgentExited(run=effect.run, status=status, wall=wall)
            kind = name.partition("-")[0]
            count = len(self.values(kind))
            self.fewest[kind] = min(count, self.fewest.get(kind, count))
        return results[effect.run]

    def _act(self, place, action, value):
        if action == "reload-agent":
            self.running[place] = value
        if action in ("start", "reload-agent"):
            if value.startswith(("bad", "invalid", "99")):
                return 6 if value == "invalid" else 1
            self.running[place] = value
        elif action == "stop":
            assert self.running.pop(place, value) == value
        elif action == "promote":
            self.promoted.add(place)
        elif action == "demote":
            self.promoted.discard(place)
        elif action == "monitor":
            if self.running.get(place) != value or value == "sick":
                return 7
            return 8 if place in self.promoted else 0
        return 0


def test_each_instance_passes_a_monitor_before_the_next_stops():
    cluster = Cluster(CLONE)

    cluster.apply("new")

    assert cluster.log("stop", "start", "monitor") == [
        f"{action} {node} {value}"
        for node in (N1, N2, N3)
        for action, value in (("stop", "old"), ("start", "new"), ("monitor", "new"))
    ]
    assert (cluster.status()["health"], cluster.rollouts()) == ("OK", {})


@pytest.mark.parametrize(
    ("text", "count"),
    [
        (GROUP, 3),
        (with_options("ordered: true"), 3),
        (with_options("notify: true"), 3),
        (with_options("max: 2"), 2),
        (with_options("max: 1"), 1),
        (with_options("max: 5, max-per-node: 2"), 5),
        (CLONE.replace("params: {v: $v}", "params: {}").replace(
            "resource: web", "resource: web, params: {v: $v}"), 3),
    ],
    ids=["group", "ordered", "notify", "two", "one", "unique", "inherited"],
)  # fmt: skip
def test_every_kind_of_clone_loses_one_instance_at_a_time(text, count):
    cluster = Cluster(text)

    cluster.apply("new")

    assert cluster.values() == ["new"] * count
    assert (cluster.fewest["web"], len(cluster.log("stop"))) == (count - 1, count)
    assert cluster.fewest.get("top", 2) == 2


def test_replicas_of_a_bundle_restart_one_at_a_time():
    cluster = Cluster(
        "bundles: {web: {engine: podman, image: $v, replicas: 3}}", v="old"
    )

    cluster.apply("new")

    assert (len(cluster.log("start")), cluster.fewest["web"]) == (3, 2)


@pytest.mark.parametrize(
    ("text", "value"),
    [(CLONE, "bad"), (CLONE, "sick"), (GROUP, "invalid")],
    ids=["start", "monitor", "group"],
)
def test_failure_halts_the_rollout_beyond_retries_and_expiry(text, value):
    cluster = Cluster(text + "defaults: {failure-timeout: 20s}\n")

    cluster.apply(value, seconds=45.0)

    assert cluster.values()[-2:] == ["old", "old"]
    assert {each.split()[1] for each in cluster.log("stop", "start")} == {N1}
    assert f"monitor {N3} old" in cluster.log("monitor")
    status = cluster.status()
    (halt,) = [e for e in status["problems"] if e["text"].startswith("rollout")]
    assert status["health"] != "OK"
    assert halt["text"].endswith("halted; old parameters: web:1 on n2, web:2 on n3")
    assert "of web failed on n1" in halt["cause"]
    assert "config rollback" in halt["next"]


@pytest.mark.variation
@pytest.mark.parametrize(
    ("value", "then", "stops"),
    [("bad", "new", 2), ("sick", "new", 2), ("invalid", "old", 0), ("sick", "old", 0)],
)
def test_correction_or_rollback_ends_a_halt(value, then, stops):
    cluster = Cluster(CLONE)
    cluster.apply(value, seconds=10.0)

    cluster.apply(then)

    assert cluster.values() == [then] * 3
    assert cluster.fewest["web"] >= 2
    assert len([each for each in cluster.log("stop") if N1 not in each]) == stops
    assert cluster.rollouts() == {}


@pytest.mark.variation
def test_second_bad_value_does_not_reach_another_instance():
    cluster = Cluster(CLONE)
    cluster.apply("bad")

    cluster.apply("bad2", seconds=10.0)

    assert cluster.values() == ["old", "old"]
    assert cluster.rollouts()["webs"].is_halted


def test_rollback_restores_the_failed_instance_before_an_updated_one():
    cluster = Cluster(CLONE)
    cluster.faults[N2, "web", "start"] = 1
    cluster.apply("new")
    assert cluster.values() == ["new", "old"]
    cluster.faults.clear()

    cluster.apply("old")

    assert cluster.log("start", "stop") == [
        "start n2 old",
        "stop n1 new",
        "start n1 old",
    ]


@pytest.mark.variation
def test_successful_retry_continues_the_rollout():
    cluster = Cluster(CLONE)
    cluster.faults[N1, "web", "start"] = 1
    cluster.apply("new")
    assert cluster.rollouts()["webs"].is_halted

    cluster.faults.clear()
    cluster.world.run(10.0)

    assert (cluster.values(), cluster.fewest["web"]) == (["new"] * 3, 2)


SLOW = CLONE.replace(
    "$v}}}", "$v}, operations: {monitor: {interval: 10s, start-delay: 5s}}}}"
)


@pytest.mark.variation
def test_crash_after_the_gate_halts_until_a_cleanup():
    cluster = Cluster(SLOW)
    cluster.world.run(5.0)
    cluster.apply("new", seconds=6.0)
    del cluster.running[N1, "web"]
    cluster.faults[N2, "web", "monitor"] = 0
    cluster.world.computers[N2].is_holding_back = True
    cluster.world.run(16.0)
    cluster.world.computers[N2].is_holding_back = False
    cluster.world.kill(N2)
    cluster.world.start(N2)
    cluster.world.run(30.0)
    assert cluster.values() == ["new", "new", "old"]
    assert cluster.rollouts()["webs"].is_halted

    cluster.request(command.CleanUp())

    assert cluster.values() == ["new"] * 3


@pytest.mark.parametrize("value", ["new", "bad"])
def test_new_coordinator_continues_or_keeps_the_halt(value):
    cluster = Cluster(SLOW)
    cluster.world.run(5.0)
    cluster.apply(value, seconds=1.0)
    leader = cluster.world.leader()

    cluster.world.kill(leader)
    cluster.world.start(leader)
    cluster.world.run(30.0)

    assert cluster.values() == (["new"] * 3 if value == "new" else ["old"] * 2)
    assert cluster.fewest["web"] == 2


@pytest.mark.variation
def test_instance_on_a_returning_node_is_still_outdated():
    cluster = Cluster(CLONE)
    cluster.apply("bad")
    cluster.world.kill(N2)
    cluster.world.run(20.0)

    cluster.world.start(N2)
    cluster.world.run(20.0)

    assert cluster.values() == ["old", "old"]
    assert [each.node for each in cluster.rollouts()["webs"].waiting] == [N2, N3]
    cluster.apply("new")
    assert cluster.values() == ["new"] * 3


def promotable(options=""):
    cluster = Cluster(with_options(f"promotable: true{options}"))
    scores = tuple(
        AttributeChange(
            node=node, name="master-web", kind=AttributeKind.TRANSIENT, value=score
        )
        for node, score in ((N1, "10"), (N2, "30"), (N3, "20"))
    )
    cluster.request(command.SetAttributes(changes=scores))
    assert cluster.promoted == {(N2, "web")}
    return cluster


@pytest.mark.variation
def test_promoted_instance_is_last_and_demoted_with_its_old_parameters():
    cluster = promotable(", notify: true")

    cluster.apply("new")

    assert cluster.log("demote", "stop", "promote") == [
        "stop n1 old",
        "stop n3 old",
        "demote n2 old",
        "stop n2 old",
        "promote n2 new",
    ]
    calls = cluster.log("notify", "stop")
    assert "notify n2 new" not in calls[: calls.index("stop n2 old")]


@pytest.mark.variation
def test_waiting_instance_is_promoted_with_its_old_parameters():
    cluster = promotable()
    cluster.apply("bad")

    cluster.request(command.SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))

    assert cluster.log("promote") == ["promote n3 old"]
    cluster.apply("old")
    assert cluster.log("stop") == []


@pytest.mark.variation
@pytest.mark.parametrize("w", ["old", "new"])
def test_interleaved_dependent_restarts_once_on_each_node(w):
    cluster = Cluster(DEPENDENT)

    cluster.apply("new", w)

    assert cluster.values("app") == [w] * 3
    assert cluster.fewest == {"web": 2, "app": 2}
    assert len(cluster.log("stop", name="app")) == 3


@pytest.mark.parametrize("options", ["interleave: false", "promotable: true"])
def test_new_dependent_that_takes_over_the_address_does_not_block_the_rollout(options):
    """Its probe on each node waits until the instance there has had its turn."""
    before = with_options(options).replace("v: $v", "v: $v, ip: $v")
    cluster = Cluster(before)
    successor = "next: {agent: test:Echo, params: {v: old, ip: old}}, web:"
    cluster.text = before.replace("web:", successor)
    cluster.text += "constraints: {order: [{first: webs, then: next}]}"

    cluster.apply("new", seconds=10.0)

    assert (cluster.values(), cluster.values("next")) == (["new"] * 3, ["old"])
    assert cluster.fewest["web"] == 2
    changes = [e[:2] for e in cluster.calls if e[0] in ("start", "stop")]
    assert changes[: changes.index(("start", "next"))].count(("stop", "web")) == 3


@pytest.mark.variation
def test_failed_dependent_halts_the_rollout_until_it_is_corrected():
    cluster = Cluster(DEPENDENT)

    cluster.apply("new", "bad", seconds=10.0)

    assert cluster.values("") == ["new", *["old"] * 4]
    assert cluster.rollouts()["webs"].failed == "apps"
    cluster.apply("new", "new")
    assert cluster.values("") == ["new"] * 6
    assert cluster.fewest == {"web": 2, "app": 2}


@pytest.mark.variation
def test_dependent_that_is_not_interleaved_runs_again_in_the_end():
    cluster = Cluster(DEPENDENT.replace("app}}", "app, interleave: false}}"))

    cluster.apply("new")

    assert (cluster.values(), cluster.values("app")) == (["new"] * 3, ["old"] * 3)
    assert cluster.fewest["web"] == 2


@pytest.mark.variation
def test_halted_clone_does_not_hold_up_an_unrelated_one():
    cluster = Cluster(DEPENDENT.partition("constraints")[0])

    cluster.apply("bad", "new")

    assert (cluster.values(), cluster.values("app")) == (["old"] * 2, ["new"] * 3)


@pytest.mark.variation
def test_new_plan_during_a_step_does_not_restart_the_stopped_dependents():
    cluster = Cluster(GROUP)
    computer = cluster.world.computers[N1]
    computer.is_holding_back = True
    cluster.apply("new", seconds=1.0)
    cluster.world.request(N3, command.CleanUp())

    computer.is_holding_back = False
    for result in list(computer.results.values()):
        cluster.world.feed(N1, result)
    cluster.world.run(3.0)

    assert cluster.values() == ["new"] * 3
    assert len(cluster.log("start", name="top")) == 3


@pytest.mark.variation
def test_waiting_instance_that_fails_is_recovered_with_the_new_parameters():
    cluster = Cluster(SLOW)
    cluster.world.run(11.0)
    del cluster.running[N3, "web"]

    cluster.apply("new", seconds=30.0)

    assert cluster.log("start") == ["start n1 new", "start n3 new", "start n2 new"]
    assert cluster.rollouts() == {}


@pytest.mark.variation
def test_earlier_failures_do_not_halt_a_rollout():
    cluster = Cluster(GROUP + "defaults: {failure-timeout: 0}\n")
    del cluster.running[N1, "top"]
    cluster.world.run(11.0)
    assert cluster.status()["failures"]

    cluster.apply("new")

    assert cluster.values() == ["new"] * 3


@pytest.mark.variation
@pytest.mark.parametrize(
    ("broken", "expected"), [([N1], ["new", "new"]), ([N1, N2], ["old"])]
)
def test_node_that_was_broken_before_protects_only_the_last_instance(broken, expected):
    cluster = Cluster(CLONE)
    for node in broken:
        cluster.faults[node, "web", "start"] = 1
        del cluster.running[node, "web"]
    cluster.world.run(11.0)

    cluster.apply("new", seconds=10.0)

    assert cluster.values() == expected


def test_failed_stop_halts_the_rollout():
    cluster = Cluster(CLONE)
    cluster.faults[N1, "web", "stop"] = 1

    cluster.apply("new")

    assert cluster.values() == ["old"] * 3
    assert "stop of web failed on n1" in cluster.rollouts()["webs"].cause


def test_node_in_maintenance_is_skipped_and_updated_afterwards():
    cluster = Cluster(CLONE)
    cluster.request(command.SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, node=N1)))

    cluster.apply("new")

    assert cluster.values() == ["old", "new", "new"]
    assert cluster.rollouts()["webs"].phase is RolloutPhase.PAUSED
    cluster.request(command.ClearHold(node=N1))
    assert (cluster.values(), cluster.status()["failures"]) == (["new"] * 3, [])


def test_node_in_standby_is_skipped():
    cluster = Cluster(CLONE)
    cluster.request(command.SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N1)))

    cluster.apply("new")

    assert (cluster.values(), cluster.fewest["web"]) == (["new"] * 2, 1)


def test_unmanaged_clone_keeps_being_monitored_with_its_old_parameters():
    cluster = Cluster(with_options("meta: {managed: $w}"), w="true")

    cluster.apply("new", "false", seconds=15.0)

    assert {each.split()[2] for each in cluster.log("monitor")} == {"old"}
    cluster.apply("new", "true")
    assert (cluster.values(), cluster.fewest["web"]) == (["new"] * 3, 2)


def test_reloads_roll_and_halt_too():
    cluster = Cluster(CLONE.replace("v: $v", "level: $v"), v="1")

    cluster.apply("2")
    assert cluster.log("reload-agent", "monitor", "stop") == [
        f"{action} {node} 2"
        for node in (N1, N2, N3)
        for action in ("reload-agent", "monitor")
    ]

    cluster.apply("99")
    assert cluster.values() == ["2", "2"]
    assert cluster.rollouts()["webs"].is_halted


def test_requested_restart_updates_all_instances_at_once():
    cluster = Cluster(SLOW)
    cluster.apply("new", seconds=3.0)

    cluster.request(command.Restart(resource="webs"))

    assert (cluster.values(), cluster.fewest["web"]) == (["new"] * 3, 0)


def test_requested_reload_does_not_restart_waiting_instances():
    cluster = Cluster(CLONE)
    cluster.apply("bad")

    cluster.request(command.Restart(resource="webs", is_reload=True))

    assert cluster.values() == ["old", "old"]


@pytest.mark.variation
def test_incremental_plans_equal_full_plans_throughout():
    cluster = Cluster(DEPENDENT.partition("constraints")[0])
    states = {}
    cluster.world.watch = lambda: states.setdefault(
        cluster.world.state(N1).index, cluster.world.state(N1)
    )
    cluster.apply("new")
    planned = None

    for state in states.values():
        view = state.view(has_quorum=True, now_wall=WALL)
        planned = plan_incrementally(view, planned)
        assert planned.transition == plan(view)
    assert any(each.status.rollouts for each in states.values())


def test_all_instances_restart_at_once_before_the_upgrade_is_finalized():
    state = Cluster(CLONE).world.state(N1)
    changed = loaded(CLONE.replace("$v", "new"))
    old = replace(state, format=FORMAT_1, configuration=changed)

    transition = plan(old.view(has_quorum=True, now_wall=WALL))

    assert (len(transition.summary), transition.rollouts) == (3, ())


def test_degraded_instance_is_reported_and_does_not_pass_the_gate():
    cluster = Cluster(CLONE)
    cluster.faults[N2, "web", "monitor"] = 190
    cluster.world.run(11.0)

    assert [e["text"] for e in cluster.status()["problems"]] == [
        "web is degraded on n2"
    ]
    cluster.faults[N1, "web", "monitor"] = 190
    cluster.apply("new")
    assert cluster.values() == ["new", "old", "old"]
    assert "degraded web:0 on n1" in cluster.rollouts()["webs"].cause

    cluster.faults.clear()
    cluster.world.run(11.0)
    assert (cluster.values(), cluster.status()["health"]) == (["new"] * 3, "OK")
