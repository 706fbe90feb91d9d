"""The real scheduler places imported resources as a model of VRRP does."""

import copy
import random
from dataclasses import dataclass, replace
from itertools import product

import pytest

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.membership import MemberState
from clusterd.model.transition import ActionKind
from tests.unit.config.keepalived.texts import imported, instance, script
from tests.unit.policy.cluster import Cluster, shared_names

SHAPES = {
    "address": ("", ""),
    "addresses": ("virtual_ipaddress { 10.0.0.1 }", ""),
    "group": (
        "virtual_ipaddress { 10.0.0.1 }\nnotify /bin/changed",
        "virtual_server 203.0.113.10 80 { real_server 10.0.0.2 80 }",
    ),
}


@dataclass(frozen=True)
class Router:
    """One host's instance. `weights` has the weight and `reverse` of each script."""

    priority: int
    weights: tuple = ()
    preempts: bool = True

    def text(self, shape):
        inside, after = SHAPES[shape]
        tracked = "".join(
            f"c{n} weight {weight}{' reverse' * reverse}\n"
            for n, (weight, reverse) in enumerate(self.weights)
        )
        scripts = "".join(script(f"c{n}") for n in range(len(self.weights)))
        lines = (f"priority {self.priority}", "" if self.preempts else "nopreempt")
        return (
            scripts + instance(*lines, inside, f"track_script {{\n{tracked}}}") + after
        )

    def effective(self, results):
        """Return the priority as keepalived.conf(5) defines it; None in FAULT."""
        total = self.priority
        for (weight, reverse), passes in zip(self.weights, results, strict=False):
            if weight == 0 and passes == reverse:
                return None
            if weight and passes == (weight > 0):
                total += -weight if reverse else weight
        return 255 if self.priority == 255 else min(max(total, 1), 254)


def _elected(routers, results, holder):
    """Return the hosts that may end up as master."""
    able = {n: p for n, e in routers.items() if (p := e.effective(results[n]))}
    if holder in able:
        better = {
            n: p for n, p in able.items() if routers[n].preempts and p > able[holder]
        }
        able = better or {holder: 1}
    return {name for name, each in able.items() if each == max(able.values())} or {None}


def _cluster(found, nodes):
    return Cluster(
        configuration=found.configuration,
        members=dict.fromkeys(nodes, MemberState.ONLINE),
        shared=shared_names(found.configuration.resources),
    )


def _publish(cluster, values):
    attributes = tuple(
        NodeAttribute(
            node=node, name=name, kind=AttributeKind.TRANSIENT, value=str(int(value))
        )
        for (node, name), value in values.items()
    )
    cluster.status = replace(cluster.status, attributes=attributes)


def _moving(configuration):
    shared = shared_names(configuration.resources)
    return [each.name for each in configuration.primitives() if each.name not in shared]


def _compare(routers, shape, *, without_holder=True):
    routers = {f"n{n}": each for n, each in enumerate(routers, start=1)}
    found = imported(*(each.text(shape) for each in routers.values()), members=routers)
    names = _moving(found.configuration)
    count = max(len(each.weights) for each in routers.values())
    for holder in (*routers, *[None] * without_holder):
        start = _cluster(found, routers)
        _publish(start, {(each, "link-eth0"): each == holder for each in routers})
        assert start.settle().places(names[0]) == [holder] * bool(holder)
        outcomes = product((True, False), repeat=count)
        for combination in product(list(outcomes), repeat=len(routers)):
            results = dict(zip(routers, combination, strict=True))
            cluster = copy.copy(start)
            _publish(
                cluster,
                {(n, f"c{i}"): e[i] for n, e in results.items() for i in range(count)},
            )
            placed = {e.node for e in cluster.plan().placements if e.instance in names}
            assert len(placed) == 1
            assert placed <= _elected(routers, results, holder), (holder, results)


def _same(priorities, *weights, preempts=True):
    return [Router(each, weights, preempts) for each in priorities]


CASES = {
    "one apart": _same((101, 100), (2, False)),
    "tie after a failure": _same((110, 100), (-10, False)),
    "equal": _same((100, 100), (-5, False)),
    "required and weighted": _same((150, 100), (0, False), (-60, False)),
    "reverse": _same((105, 100), (10, True), (-10, True)),
    "required to fail": _same((150, 100), (0, True)),
    "below 1": _same((20, 10), (-30, False), (-15, False)),
    "above 254": _same((250, 245), (20, False)),
    "owner": _same((255, 250), (20, False)),
    "nopreempt": _same((150, 100), (0, False), (-60, False), preempts=False),
    "three hosts": _same((110, 100, 90), (-15, False)),
    "different weights": [Router(100, ((-30, False),)), Router(90, ((20, False),))],
    "nopreempt on the better host": [Router(150, preempts=False), Router(100)],
    "nopreempt on the worse host": [Router(150), Router(100, preempts=False)],
}


_IN_THE_GATE = {
    *product(CASES, ["address"]),
    ("one apart", "group"),
    ("equal", "addresses"),
}


@pytest.mark.variation_except_first
@pytest.mark.parametrize(
    ("case", "shape"),
    [
        pytest.param(*each, marks=() if each in _IN_THE_GATE else pytest.mark.long)
        for each in product(CASES, SHAPES)
    ],
)
def test_scheduler_elects_as_vrrp_for_all_check_results(case, shape):
    _compare(CASES[case], shape)


@pytest.mark.parametrize("shape", SHAPES)
def test_only_host_that_preempts_does_so_and_keeps_the_address(shape):
    weights = ((-20, False),)

    _compare(
        [Router(100, weights, preempts=False), Router(90, weights)],
        shape,
        without_holder=False,
    )


@pytest.mark.long
@pytest.mark.parametrize("seed", range(60))
def test_scheduler_elects_as_vrrp_for_random_weights(seed):
    draw = random.Random(seed)  # noqa: S311  # Reproducible input.
    preempts = draw.random() < 0.7

    def weights():
        return tuple(
            (draw.choice((0, 1, -1, 10, -10, 200, -200)), draw.random() < 0.3)
            for _ in "ab"
        )

    routers = [
        Router(draw.choice((1, 10, 100, 101, 110, 254, 255)), weights(), preempts)
        for _ in "ab"
    ]
    _compare(routers, draw.choice(list(SHAPES)))


@pytest.mark.variation_except_first
@pytest.mark.parametrize("holder", ["n1", "n2"])
@pytest.mark.parametrize("weight", [0, 2])
def test_adopted_address_is_not_stopped_before_the_checks_have_results(holder, weight):
    """n2 holds it because the script fails on n1, which is not known at first."""
    lines = (
        "track_script { proxy }",
        "use_vmac",
        "virtual_router_id 1",
        "notify /bin/n",
    )
    text = script("proxy", f"weight {weight}") + instance(*lines, "priority 101")
    found = imported(text, text.replace("101", "100"))
    cluster = _cluster(found, ("n1", "n2"))
    addresses = [
        e.name for e in found.configuration.primitives() if e.agent.type == "VIP"
    ]
    cluster.running = {(holder, each) for each in addresses}
    values = {}

    # Finish one action at a time, stops first and n1's last, and plan again each time.
    while ready := [each for each in cluster.plan().actions if not each.after]:
        action = min(
            ready, key=lambda e: (e.kind is not ActionKind.STOP, e.node == "n1")
        )
        cluster.do(action)
        name = action.instance.partition(":")[0]
        if action.kind is ActionKind.START and name == "proxy":
            values[action.node, name] = holder in (action.node, "n1")
            _publish(cluster, values)

    assert [each for each in cluster.executed if each.startswith("stop")] == []
    assert {*map(tuple, map(cluster.places, _moving(found.configuration)))} == {
        (holder,)
    }


@pytest.mark.parametrize("shape", ["address", "group"])
def test_holder_keeps_the_address_while_a_returning_node_starts_its_check(shape):
    found = imported(*(each.text(shape) for each in _same((150, 100), (0, False))))
    cluster = _cluster(found, ["n2"]).settle()
    cluster.members["n1"] = MemberState.ONLINE
    while probes := [e for e in cluster.plan().actions if e.kind is ActionKind.PROBE]:
        cluster.do(probes[0])
    starts = [e for e in cluster.plan().actions if e.kind is ActionKind.START]
    slow = next(each.operation for each in starts if each.instance.startswith("c0:"))

    cluster.begin(slow)
    cluster.settle()
    _publish(cluster, {("n1", "c0"): False})
    cluster.finish(slow)

    assert [each for each in cluster.settle().executed if each.startswith("stop")] == []
