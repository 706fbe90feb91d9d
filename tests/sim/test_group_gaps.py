"""After a network gap, a group is as after a move: each stop had what it needs.

The real node, guard and stop sequence run on simulated hosts.
"""

from dataclasses import replace
from itertools import pairwise, permutations, product

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration, NoQuorumPolicy
from clusterd.model.resource import Group, Meta, OperationSpec, Primitive, Release
from clusterd.safety.timing import DEFAULT
from clusterd.sim.agents import ADDRESS, SERVICE, Behavior, Kind
from clusterd.sim.run import Product, Run
from clusterd.sim.scenario import Theme, draw
from clusterd.state.command import Configure
from clusterd.state.formats import FORMAT

pytestmark = pytest.mark.variation_except_first

MEMBERS = {
    "address": (Kind.ADDRESS, ADDRESS, ""),
    "route": (Kind.ROUTE, "ocf:heartbeat:Route", ""),
    "mount": (Kind.MOUNT, "ocf:clusterd:Filesystem", ""),
    "process": (Kind.PROCESS, "ocf:clusterd:Process", Release.PROCESS.value),
    "unit": (Kind.PROCESS, SERVICE, ""),
    "oneshot": (Kind.ROUTE, SERVICE, ""),
    "script": (Kind.ROUTE, "ocf:clusterd:Script", Release.STOP.value),
    "agent": (Kind.ROUTE, SERVICE, ""),
}
"""What each kind consists of, its agent, and the class that the agent declares.

Units are not simulated: a stand-in has their evidence and their stop timeout.
"""
GROUPS = [e for size in (2, 3) for e in product(MEMBERS, repeat=size)]
IN_GATE = {("unit", "oneshot"), ("address", "route", "unit"), ("process", "mount")}


class GroupRun(Run):
    """Three nodes with default settings, one group, and no random faults."""

    def __init__(self, kinds, course):
        self.names = tuple(f"{kind}{number}" for number, kind in enumerate(kinds))
        self.kinds, self.course = kinds, course
        scenario = replace(
            draw(GROUPS.index(kinds), 3, Theme.LEASES, has_remotes=False),
            timing=DEFAULT,
            faster=None,
            initial_members=3,
            witness=None,
            format=FORMAT,
            policy=NoQuorumPolicy.STOP,
            has_filter=True,
            has_switch=False,
            watchdog=0,
            is_virtual=False,
            has_reset_option=True,
            apps=self.names,
            kinds={
                "vip": Kind.ADDRESS,
                **{n: MEMBERS[k][0] for n, k in zip(self.names, kinds, strict=True)},
            },
        )
        super().__init__(scenario, Product())

    def _simulate(self):
        self._bootstrap()
        group = Group(name="group", members=tuple(map(member, self.names, self.kinds)))
        configuration = Configuration(cluster_name="sim", resources=(group,))
        self._workload.submit_until_done(
            Configure(text="", configuration=configuration, wall=0.0)
        )
        self.wait(15.0)
        self.holder = self.check_running()
        for node, (first, then) in product(self._computers, pairwise(self.names)):
            if self._scenario.kinds[then] in (Kind.ROUTE, Kind.MOUNT):
                self._agents.needs[node, then] = first
        self.course(self)

    def wait(self, seconds):
        self._loop.run(self._loop.now + seconds)

    def gap(self, seconds):
        links = list(permutations(self._computers, 2))
        self._network.cut(links)
        self.wait(seconds)
        self._network.reconnect(links)

    def set_last(self, behavior):
        self._agents.set_behavior(self.holder, self.names[-1], behavior)

    def check_running(self):
        (places,) = {self._truth.where(name) for name in self.names}
        (node,) = places
        assert [each.boots for each in self._computers.values()] == [1, 1, 1]
        computer = self._computers[node]
        status = self._status._status(computer, computer.machine)
        assert [e for e in status["problems"] if e["kind"] != "no-failover"] == []
        return node


def member(name, kind):
    _, agent, declared = MEMBERS[kind]
    is_unit = kind in ("unit", "oneshot")
    return Primitive(
        name=name,
        agent=AgentName.parse(agent),
        declared_release=declared,
        operations=(
            OperationSpec(name="monitor", interval=10.0),
            OperationSpec(name="stop", timeout=100.0 if is_unit else 20.0),
        ),
        meta=Meta(stickiness=100),
    )


def check(kinds, course):
    result = GroupRun(kinds, course).execute()

    assert result.violation is None, "\n".join(result.lines[-80:])


@pytest.mark.parametrize(
    "kinds",
    [e if e in IN_GATE else pytest.param(e, marks=pytest.mark.long) for e in GROUPS],
    ids="-".join,
)
def test_group_runs_again_after_each_gap(kinds):
    def course(run):
        for seconds in (5.0, 40.0):
            run.gap(seconds)
            run.wait(15.0)
            run.check_running()

    check(kinds, course)


@pytest.mark.parametrize("first", ["address", "unit", "route"])
def test_prerequisite_outlasts_a_stop_that_needs_the_network(first):
    def course(run):
        run.set_last(Behavior.STOP_FAILING)
        run.gap(12.0)
        run.set_last(Behavior.NORMAL)
        run.wait(15.0)
        run.check_running()

    check((first, "agent"), course)
