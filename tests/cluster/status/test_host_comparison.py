"""The comparison of a host with the log, on a fake host."""

from dataclasses import replace

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.status import Hold, HoldKind
from clusterd.node.expectations import (
    Expectation,
    Phase,
    Trace,
    expectations,
    named_traces,
)
from clusterd.node.host_comparison import CONFIRM_AFTER, HostComparison
from clusterd.state.command import CleanUp, SetAttributes, SetHold
from clusterd.state.findings import Finding, findings_change, reported_findings
from tests.cluster.harness import N1, N2, three_with_vip
from tests.cluster.pairs import problems

pytestmark = pytest.mark.variation_except_first

ADDRESS = Trace("address", "192.0.2.7", ("eth0",))
UNIT = Trace("unit", "nginx.service")
LISTENER = Trace("listener", "0.0.0.0 80", ("/usr/sbin/nginx",))


class FakeHost:
    def __init__(self, *present):
        self.present, self.set_up = set(present), ()
        self.now, self.comparison = 0.0, HostComparison(self, {})

    def set_up_by(self, _running):
        return self.set_up

    def missing(self, traces):
        return set(traces) - self.present

    def found(self, traces, _units):
        return {each: each.name for each in traces if each in self.present}

    def once(self, *expected, has_lease=True):
        self.now += CONFIRM_AFTER
        return self.comparison.compare(expected, self.now, has_lease=has_lease)

    def findings(self, *expected):
        self.once(*expected)
        return [(e.kind, e.what, e.is_error) for e in self.once(*expected).findings]


def expect(phase, *traces, name="web", **more):
    fields = {"last_operation": phase.value, "is_exclusive": True, **more}
    return Expectation(
        resource=name, instance=name, phase=phase, traces=traces, **fields
    )


def test_trace_of_a_stopped_resource_is_reported_once_it_has_lasted():
    host, stopped = FakeHost(ADDRESS), expect(Phase.STOPPED, ADDRESS)

    first, second = host.once(stopped), host.once(stopped)
    host.present.clear()

    assert (first.findings, first.is_pending) == ([], True)
    assert [(e.cause, e.is_error) for e in second.findings] == [("192.0.2.7", True)]
    assert host.once(stopped).findings == []


@pytest.mark.parametrize("phase", [Phase.UNSETTLED, Phase.UNMANAGED])
def test_probe_of_a_cleanup_or_maintenance_does_not_end_a_finding(phase):
    host = FakeHost(ADDRESS)
    probed = expect(phase, ADDRESS, last_operation="")

    assert host.findings(probed) == []
    found = host.findings(expect(Phase.STOPPED, ADDRESS))

    assert len(host.once(probed).findings) == len(found) == 1


@pytest.mark.parametrize(
    "phase", [Phase.RUNNING, Phase.UNSETTLED, Phase.UNMANAGED], ids=str
)
def test_trace_that_another_resource_may_have_is_no_finding(phase):
    host = FakeHost(ADDRESS)

    other = expect(phase, replace(ADDRESS, details=("",)), name="other")

    assert host.findings(expect(Phase.STOPPED, ADDRESS), other) == []


def test_missing_unit_triggers_one_monitor_for_each_loss():
    host, running = FakeHost(), expect(Phase.RUNNING, UNIT)

    counts = [len(host.once(running).events) for _ in range(2)]
    host.present.add(UNIT)
    host.once(running)
    host.present.clear()

    assert counts == [1, 0]
    assert [e.what for e in host.once(running).events] == [
        "nginx.service is not active"
    ]
    assert FakeHost().once(running, has_lease=False).events == []
    assert FakeHost().once(replace(running, is_watched=False)).events == []


def test_missing_route_triggers_a_monitor_in_every_pass():
    host, running = FakeHost(), expect(Phase.RUNNING, Trace("route", "0.0.0.0/0"))

    assert [len(host.once(running).events) for _ in range(2)] == [1, 1]


def test_address_that_a_unit_added_must_stay_while_it_runs():
    host, running = FakeHost(UNIT, ADDRESS), expect(Phase.RUNNING, UNIT)
    host.set_up = (ADDRESS,)
    assert host.findings(running) == []

    host.present.remove(ADDRESS)

    assert host.findings(running) == [("host-missing", "web", False)]


@pytest.mark.parametrize("operation", ["running", ""], ids=["maintenance", "cleanup"])
def test_missing_address_is_reported_until_it_is_back_or_not_needed(operation):
    host, running = FakeHost(UNIT), expect(Phase.RUNNING, UNIT)
    host.set_up = (ADDRESS,)
    unsettled = expect(Phase.UNSETTLED, UNIT, last_operation=operation)
    found = host.findings(running)

    assert host.once(unsettled).events == []
    assert host.findings(unsettled) == found != []
    host.present.add(ADDRESS)
    assert host.findings(unsettled) == []
    host.present.remove(ADDRESS)
    assert host.findings(unsettled) == []
    assert host.findings(running) == found
    host.present.clear()
    assert host.findings(expect(Phase.STOPPED, UNIT)) == []


def test_learned_listener_is_searched_for_until_the_definition_changes():
    host, stopped = FakeHost(UNIT, LISTENER), expect(Phase.STOPPED, UNIT)
    host.set_up = (LISTENER,)
    host.once(expect(Phase.RUNNING, UNIT))
    host.present.remove(UNIT)

    assert host.findings(stopped) == [("host-unexpected", "web", True)]
    assert host.findings(replace(stopped, definition="new")) == []


def test_address_left_by_a_stop_outlasts_a_cleanup_until_it_is_gone():
    host = FakeHost(ADDRESS)
    host.once(expect(Phase.STOPPED, left=(ADDRESS,)))
    cleaned = expect(Phase.STOPPED, last_operation="probe")

    assert host.findings(cleaned) == [("host-unexpected", "web", False)]
    host.present.clear()
    host.once(cleaned)
    host.present.add(ADDRESS)
    assert host.findings(cleaned) == []


def test_cleanup_that_names_resource_and_node_disowns_a_left_address():
    host = FakeHost(ADDRESS)
    host.once(expect(Phase.STOPPED, left=(ADDRESS,)))

    cleaned = expect(Phase.STOPPED, last_operation="probe", disowned_at=9)

    assert host.findings(cleaned) == []


@pytest.mark.parametrize(
    ("agent", "params", "trace"),
    [
        ("heartbeat:IPaddr2", {"ip": "192.0.2.7", "nic": "eth0:1"}, ADDRESS),
        ("clusterd:VIP", {"ip": "2001:DB8::0:1/64"}, ("address", "2001:db8::1", ("",))),
        ("clusterd:VIP", {"ip": "secret:x"}, None),
        ("clusterd:VIP", {"ip": "192.0.2.7", "vrf": "blue"}, None),
        ("heartbeat:Filesystem", {"directory": "/srv/a/"}, ("mount", "/srv/a")),
        ("systemd:nginx", {}, UNIT),
        ("clusterd:ApiService", {"unit": "nginx"}, UNIT),
        ("clusterd:Process", {"command": "app 'a b'"}, ("command", "app\0a b")),
        ("clusterd:Process", {"command": "app 'a"}, None),
        (
            "heartbeat:Route",
            {"destination": "default", "gateway": "192.0.2.1", "table": "7"},
            ("route", "0.0.0.0/0", ("to default via 192.0.2.1 table 7", "")),
        ),
        (
            "clusterd:Route",
            {"routes": "blackhole fd00::/8 table blue"},
            ("route", "fd00::/8", ("blackhole fd00::/8 table blue", "77")),
        ),
        ("clusterd:Route", {"routes": "10.0.0.0/8"}, None),
    ],
)
def test_parameters_name_a_trace(agent, params, trace):
    wanted = [Trace(*trace) if isinstance(trace, tuple) else trace] if trace else []

    assert list(named_traces(AgentName.parse(agent), params)) == wanted


def test_phases_follow_the_log_and_maintenance_suspends_them():
    world = three_with_vip()

    def phases():
        state = world.state(N1)
        return sorted(
            e.phase.value for m in state.members for e in expectations(state, m)
        )

    assert phases() == ["running", "stopped", "stopped"]
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.MAINTENANCE)))
    assert phases() == ["unmanaged", "unmanaged", "unsettled"]


def test_finding_is_in_the_status_of_other_nodes_and_outlasts_a_cleanup():
    world = three_with_vip()
    finding = Finding("host-unexpected", "vip", "vip is active", "address \x1b[2J")
    forged = Finding("no-quorum", "quorum", "forged")
    change = findings_change(world.state(N1), N2, "host", [finding, forged])
    world.request(N2, SetAttributes(changes=(change,)))

    world.request(N1, CleanUp())
    world.run(1.0)

    (observed,) = (e for e in world.state(N1).history if e.kind == "observed")
    assert observed.text == "vip is active on n2"
    (shown,) = problems(world, N1).values()
    assert (shown["text"], shown["cause"]) == ("vip is active on n2", "address  [2J")
    assert findings_change(world.state(N1), N2, "host", [finding, forged]) is None
    world.request(N2, SetAttributes(changes=(replace(change, value="[[1], 2"),)))
    assert list(reported_findings(world.state(N1))) == []
