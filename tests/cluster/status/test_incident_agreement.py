"""`history` has the same incidents as `events: incidents`, on whole nodes."""

import time
from dataclasses import replace

import pytest

from clusterd.cli.layout import plain_text
from clusterd.cli.render.history import render_incident, render_incidents
from clusterd.executor.inputs import AgentExited
from clusterd.model.drain import SHUTDOWN
from clusterd.model.status import Hold, HoldKind
from clusterd.node.facts import local_view
from clusterd.safety.timing import DEFAULT
from clusterd.state.absences import RETURN_LIMIT
from clusterd.state.command import SetAttributes, SetHold
from clusterd.state.findings import Finding, findings_change
from clusterd.views.alerts.problems import ProblemAlerts
from clusterd.views.incident_rules import QUORUM
from clusterd.views.incidents import incidents
from clusterd.views.quorum_loss import QuorumWatch
from clusterd.views.status import history_since
from tests.cluster.configured import loaded
from tests.cluster.harness import N1, N2, N3, WALL, three
from tests.cluster.pairs import power_off, shut_down, status

pytestmark = [pytest.mark.untimed, pytest.mark.variation_except_first]

ECHO = "agent: test:Echo, operations: {monitor: {interval: 3s}}"
SITE = f"""\
nodes: {{n1: {{}}, n2: {{}}, n3: {{}}}}
resources:
  pager: {{agent: clusterd:Alert, params: {{command: "true", events: incidents}}}}
  vip: {{{ECHO}, meta: {{release: process}}}}
  web: {{{ECHO}, meta: {{release: process}}}}
  job: {{{ECHO}, meta: {{release: process}}}}
groups:
  shop: {{members: [vip, web]}}
constraints:
  location:
    - {{resource: pager, prefers: n3}}
    - {{resource: shop, prefers: n1, score: 10}}
    - {{resource: job, prefers: n3, score: 10}}
"""
FENCED = SITE.replace(
    "resources:\n",
    "resources:\n  power: {agent: fence:fence_x, params: {pcmk_host_list: n1 n2 n3}}\n",
)


class Site:
    """Three nodes, each with the parts of its daemon that report incidents."""

    def __init__(self, text=SITE):
        self.world = three(timing=replace(DEFAULT, heartbeat=0.6))
        self.world.configure(N1, loaded(text))
        self.world.settle()
        self.messages, self._daemons = [], {}
        self.run(8)

    @property
    def wall(self):
        return WALL + self.world.now

    def run(self, seconds):
        for _ in range(seconds):
            self.world.run(1.0)
            for name, computer in self.world.computers.items():
                if computer.machine is not None:
                    self._poll(name, computer.machine)

    def _poll(self, name, machine):
        world, now = self.world, self.world.now
        known, alerts, watch = self._daemons.get(name, (None, None, None))
        if known is not machine:
            stored = alerts.to_store() if alerts else ""
            alerts, watch = ProblemAlerts(name, stored, now), QuorumWatch()
            self._daemons[name] = machine, alerts, watch
        state = machine.state
        local = local_view(machine.facts(now), state, machine.settings)
        problems = status(world, name)["problems"]
        shared = problems if local.has_quorum else []
        alerts.update(state, local, problems, shared, (now, self.wall))
        for channel in alerts.channels.values():
            while message := channel.outbox.take(now):
                channel.finish(state, now, is_delivered=name not in world.cut)
                self.messages += [message] * (name not in world.cut)
        if changes := alerts.attribute_changes(state):
            world.submit(name, SetAttributes(changes=changes, agent="alerts"))
        if report := watch.observe(local, now, self.wall):
            world.submit(name, report)

    def crash(self, name):
        for each in self.world.computers.values():
            each.active.discard(name)

    def drain(self, node):
        hold = Hold(kind=HoldKind.STANDBY, node=node, since_wall=self.wall)
        hold = replace(hold, until_reboot=True, message=SHUTDOWN, author="root")
        self.world.request(node, SetHold(hold=hold))
        self.run(3)
        shut_down(self.world, node)
        power_off(self.world, node)

    def history(self, node=N3):
        """Return the faults that `history` shows on a node."""
        entries = history_since(self.world.state(node), limit=500)
        found = incidents(entries, status(self.world, node))
        return [each for each in found if each["severity"]]

    def alerted(self):
        """Return the subject and the highest severity of each reported incident."""
        found = {}
        for each in self.messages:
            details, problem = each["incident"], each["problem"]
            subject = details["id"].partition("@")[0].partition("/")[0]
            if problem["kind"] == "no-quorum":  # The ID names the sender.
                subject = QUORUM
            known = found.setdefault(details["id"], [subject, problem["severity"]])
            known[1] = min(known[1], problem["severity"])
        return [tuple(each) for each in found.values()]


def crash(site):
    site.crash("web")


def restart_loop(site):
    for name in ("web", "vip") * 4:
        site.crash(name)
        site.run(15)


def two_crashes(site):
    site.crash("web")
    site.run(110)
    site.crash("web")


def crashes_of_two_services(site):
    site.crash("web")
    site.run(15)
    site.crash("job")


def failed_stop(site):
    faults = site.world.computers[N1].faults
    faults["web", "stop"] = AgentExited(run="", status=1)
    site.crash("web")
    site.run(100)
    faults.clear()
    site.run(70)


def power_cut(site):
    power_off(site.world, N1)
    site.run(40)
    site.world.start(N1)


def cut_off(site):
    site.world.cut = {N1}
    site.run(40)
    site.world.cut = set()


def brief_cut(site):
    site.world.cut = {N1}
    site.run(4)
    site.world.cut = set()


def losses_in_turn(site):
    for name in (N1, N2):
        power_off(site.world, name)
        site.run(25)
    for name in (N2, N1):
        site.world.start(name)
        site.run(25)


def quorum_loss(site):
    for name in (N1, N2):
        power_off(site.world, name)
    site.run(40)
    for name in (N1, N2):
        site.world.start(name)


def planned_reboot(site):
    site.drain(N1)
    site.run(40)
    site.world.start(N1)


def duplicate_address(site):
    finding = Finding("host-unexpected", "vip", "vip is also up", is_error=True)
    for found in ([finding], []):
        change = findings_change(site.world.state(N2), N2, "traces", found)
        site.world.request(N2, SetAttributes(changes=(change,), wall=site.wall))
        site.run(20)


@pytest.mark.parametrize(
    ("scenario", "text", "expected"),
    [
        (crash, SITE, [("shop", "warning")]),
        (restart_loop, SITE, [("shop", "warning")]),
        (two_crashes, SITE, [("shop", "warning")] * 2),
        (crashes_of_two_services, SITE, [("shop", "warning"), ("job", "warning")]),
        (failed_stop, SITE, [("shop", "error")]),
        (power_cut, SITE, [("node n1", "error")]),
        (power_cut, FENCED, [("node n1", "error")]),
        (cut_off, SITE, [("node n1", "error")]),
        (brief_cut, SITE, [("node n1", "error")]),
        (losses_in_turn, SITE, [("node n1", "error"), ("quorum", "error")]),
        (quorum_loss, SITE, [("quorum", "error")]),
        (planned_reboot, SITE, []),
        (duplicate_address, SITE, [("shop", "error")]),
    ],
    ids=lambda each: getattr(each, "__name__", "fenced" if each is FENCED else ""),
)
def test_history_and_alerts_have_the_same_incidents(scenario, text, expected):
    site = Site(text)

    scenario(site)
    site.run(40)

    assert site.alerted() == expected, [each["text"] for each in site.messages]
    for node in (N1, N2, N3):
        shown = site.history(node)
        found = [(*each["subjects"], each["severity"]) for each in shown]
        assert found == expected, shown


def test_retries_of_a_stop_and_its_success_are_one_incident():
    site = Site()

    failed_stop(site)

    (shown,) = site.history()
    kinds = [each["kind"] for each in shown["entries"]]
    assert kinds.count("failed") > 3
    assert kinds[-1] == "started"


@pytest.mark.parametrize(
    ("text", "shown", "absent"),
    [(SITE, "wait for ", "fenc"), (FENCED, "fenced by n2 with power", "wait for n1")],
    ids=["lease", "device"],
)
def test_history_speaks_of_fencing_only_with_a_device(text, shown, absent):
    site = Site(text)

    power_cut(site)

    (found,) = site.history()
    listed = render_incidents([found], frozenset(), site.wall, time.gmtime, 200)
    for lines in (listed, render_incident(found, time.gmtime, 200)):
        assert shown in plain_text(lines)
        assert absent not in plain_text(lines)

    # The node's loss may be in an earlier incident, as after a power cut of all nodes.
    rest = {
        **found,
        "entries": [e for e in found["entries"] if e["kind"] != "node-lost"],
    }
    listed = render_incidents([rest], frozenset(), site.wall, time.gmtime, 200)
    assert absent not in plain_text(listed)


def test_node_without_quorum_shows_that_as_its_last_incident():
    site = Site()
    site.world.cut, began = {N1}, site.wall

    site.run(30)

    (own,), (other,) = site.history(N1), site.history(N3)
    assert (own["subjects"], other["subjects"]) == (["quorum"], ["node n1"])
    assert own["what"] == "n1 has no quorum, so it knows no later events"
    assert began - DEFAULT.loss < own["at_wall"] < other["at_wall"] + DEFAULT.loss


def test_node_that_does_not_return_from_its_reboot_becomes_a_fault():
    site = Site()
    site.drain(N1)
    site.run(10)
    entries = history_since(site.world.state(N3), limit=500)

    late = status(site.world, N3, RETURN_LIMIT)
    (shown,) = (each for each in incidents(entries, late) if each["severity"])

    (problem,) = (e for e in late["problems"] if "planned" not in e)
    assert site.history() == []
    assert ([problem["what"]], problem["severity"]) == (
        shown["subjects"],
        shown["severity"],
    )
