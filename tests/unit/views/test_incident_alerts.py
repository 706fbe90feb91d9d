"""`events: incidents`: the messages for faults in a cluster with the real scheduler."""

from dataclasses import replace

import pytest

from clusterd.model.restore import RestoreRecord
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import HoldKind
from clusterd.state.command import Record
from clusterd.views.alerts.incidents import UPDATE_GAP
from clusterd.views.incident_rules import GATHER
from clusterd.views.status import status_document
from tests.unit.views.alert_cluster import Cluster, DecidingBackend, a_problem, set_hold

SITE = """\
nodes: {n1: {}, n2: {}, n3: {}}
resources:
  pager: {agent: clusterd:Alert, params: {command: "true", events: incidents}}
  vip: {agent: clusterd:Dummy, operations: {monitor: {interval: 10s}}}
  web: {agent: clusterd:Dummy, operations: {monitor: {interval: 10s}}}
  page: {agent: clusterd:Dummy}
  job: {agent: clusterd:Dummy}
groups:
  shop: {members: [vip, web]}
clones:
  pages: {resource: page}
constraints:
  location: [{resource: pager, prefers: n2}, {resource: shop, prefers: n1, score: 10}]
"""


class Site(Cluster):
    """The problems are those of the real status, and those in `added`."""

    def __init__(self, text=SITE):
        self.added = []
        super().__init__(text, DecidingBackend)

    def tell(self, seconds):
        """Let time pass; return the texts of the messages."""
        count = len(self.messages)
        for _ in range(seconds):
            backend = self.backend
            local = backend.live()
            status = status_document(backend.replicated, local, backend.wall)
            self.shared = [*status["problems"], *self.added]
            self.run(1)
        return [each["text"] for each in self.messages[count:]]

    def phases(self):
        return [each["incident"]["phase"] for each in self.messages]

    def crash(self, name):
        """Fail the monitor of a resource, and let the cluster recover it."""
        histories = self.backend.replicated.status.history.values()
        monitors = (e for history in histories for e in history.recurring.values())
        for monitor in [each for each in monitors if each.instance == name]:
            result = OperationResult(
                operation_id=monitor.operation_id,
                node=monitor.node,
                instance=monitor.instance,
                operation="monitor",
                interval=monitor.interval,
                outcome=Outcome.DONE,
                code=ExitCode.NOT_RUNNING,
                finished_wall=self.backend.wall,
            )
            self.backend.commit(Record(results=(result,)))
        self.backend.settle()


@pytest.fixture
def site():
    return Site()


@pytest.mark.variation
def test_lost_node_and_its_return_are_one_incident(site):
    del site.nodes["n1"]
    site.backend.lose("n1")
    site.backend.settle()
    (text,) = site.tell(400)
    assert text.startswith("error: node n1 is offline")
    assert "; moved: vip to n" in text

    site.backend.come_back("n1")
    site.added = [a_problem("resource-not-running", "pages", severity="error")]
    assert site.tell(30) == []
    site.added = []

    assert site.tell(200) == ["resolved: node n1 is offline"]
    assert len({each["incident"]["id"] for each in site.messages}) == 1


def test_update_omits_a_move_to_a_node_that_was_lost_afterwards():
    site = Site(SITE.replace("prefers: n2}", "prefers: n3}"))
    del site.nodes["n1"]
    site.backend.lose("n1")
    site.backend.settle()
    assert "vip to n2" in site.tell(30)[0]
    del site.nodes["n2"]
    site.backend.lose("n2")
    site.backend.settle()

    site.added = [a_problem("fencing-failed", "node n1", severity="error")]

    updates = [each for each in site.tell(30) if each.startswith("update:")]
    assert updates
    assert not any("vip to n2" in each for each in updates)


def test_problem_that_outlasts_the_return_of_a_node_gets_its_own_incident(site):
    site.backend.lose("n3")
    site.backend.settle()
    site.tell(30)
    site.backend.come_back("n3")
    site.added = [a_problem("pool-degraded", "lb")]

    assert site.tell(200) == [
        "resolved: node n3 is offline; remaining: lb is bad",
        "warning: lb is bad",
    ]


def test_node_that_returns_before_the_message_is_still_its_title(site):
    site.backend.lose("n3")
    site.backend.settle()
    site.tell(4)
    site.backend.come_back("n3")
    site.added = [a_problem("no-failover", "shop")]

    (text,) = site.tell(15)

    assert text.startswith("error: node n3 is offline")
    assert "shop is bad" in text


def test_restore_and_the_resources_that_it_keeps_stopped_are_one_incident(site):
    backend = site.backend
    restored = RestoreRecord(members=(), fingerprint="")
    backend.replicated = replace(backend.replicated, restored=restored)
    site.added = [a_problem("resource-not-running", each) for each in ("job", "pages")]
    (text,) = site.tell(100)
    assert text.startswith("error: restored from a backup")

    backend.replicated = replace(backend.replicated, restored=None)
    site.added = []

    assert len(site.tell(100)) == 1
    assert site.phases() == ["opened", "resolved"]


def test_outage_that_ends_before_the_message_is_its_title(site):
    outage = a_problem("pool-unavailable", "lb", severity="error", text="lb is down")
    site.added = [a_problem("pool-degraded", "lb"), {**outage, "outage": True}]
    site.tell(6)
    del site.added[1]

    assert site.tell(30) == ["error: lb is down; also: lb is bad"]


def test_message_says_that_all_its_problems_have_ended(site):
    site.added = [a_problem("pool-unavailable", "lb", severity="error", text="down")]
    site.tell(6)
    site.added = []

    opened = "error: down; status no longer shows this"
    assert site.tell(60) == [opened, "resolved: down"]


@pytest.mark.parametrize("is_warned", [False, True])
def test_expired_certificate_and_its_outage_are_one_incident(site, is_warned):
    site.added = [a_problem("certificate", "web")] if is_warned else []
    site.tell(100)
    site.added = [a_problem("certificate", "web", severity="error")]
    site.tell(8)
    site.added += [
        {**a_problem("resource-degraded", "web", severity="error"), "outage": True}
    ]
    site.tell(100)
    site.added = []
    site.tell(100)

    assert len({each["incident"]["id"] for each in site.messages}) == 1
    assert site.phases()[-1] == "resolved"
    assert len(site.messages) <= 3


@pytest.mark.parametrize(("users", "incidents"), [("vip web", 1), ("web job", 2)])
def test_secret_belongs_to_the_incident_of_its_only_service(users, incidents):
    text = SITE
    for name in users.split():
        agent = f"  {name}: {{agent: clusterd:Dummy"
        text = text.replace(agent, f"{agent}, params: {{state: 'secret:pem'}}")
    site = Site(text)
    site.added = [a_problem("certificate", "web", severity="error")]
    site.tell(40)
    site.added += [a_problem("secret-differs", "secret pem")]
    site.tell(40)
    site.added = []
    site.tell(100)

    assert site.phases() == ["opened"] * incidents + ["resolved"] * incidents


def test_fence_devices_that_fail_together_are_one_incident():
    devices = "".join(
        f"  ipmi-{node}: {{agent: 'fence:fence_dummy', params: {{hosts: {node}}}}}\n"
        for node in ("n1", "n3")
    )
    site = Site(SITE.replace("groups:", f"{devices}groups:"))
    site.added = [a_problem("no-failover", e) for e in ("ipmi-n1", "ipmi-n3")]

    (text,) = site.tell(30)

    assert "ipmi-n1 is bad" in text
    assert "ipmi-n3 is bad" in text


def test_links_that_fail_together_are_one_incident(site):
    links = ("link 192.0.2.1:7447", "link 192.0.2.3:7447", "link n1-n3")
    site.added = [a_problem("link-impaired", each) for each in links]
    site.tell(30)
    site.added = []
    site.tell(60)

    assert site.phases() == ["opened", "resolved"]
    assert all(each in site.messages[0]["text"] for each in links)


def test_broken_link_and_its_two_unheard_ends_are_one_incident(site):
    site.added = [a_problem("link-impaired", "link n1-n3")]
    site.added += [a_problem("node-unheard", f"node {each}") for each in ("n1", "n3")]
    site.tell(90)
    site.added = []
    site.tell(60)

    assert site.phases() == ["opened", "resolved"]


def test_node_that_is_unheard_before_its_loss_is_one_incident(site):
    site.added = [a_problem("node-unheard", "node n3")]
    site.tell(5)
    site.added = []
    del site.nodes["n3"]
    site.backend.lose("n3")
    site.backend.settle()

    (text,) = site.tell(100)
    assert "node n3 is offline" in text


def test_single_crash_is_reported_and_resolved_without_a_cleanup(site):
    site.crash("web")

    first, last = site.tell(120)

    assert "monitor failed on n1" in first
    assert site.messages[0]["incident"]["failovers"][0].startswith("web was restarted")
    assert last.startswith("resolved: web")


@pytest.mark.variation
@pytest.mark.parametrize(("interval", "count"), [(7, 20), (150, 6)])
def test_repeated_crashes_are_not_reported_each_time(site, interval, count):
    for _ in range(count):
        site.crash("web")
        site.tell(interval)

    assert site.phases()[-1] != "resolved"
    assert len(site.messages) <= (2 if interval < 60 else 4), site.messages


def test_planned_work_sends_nothing(site):
    set_hold(site.backend, HoldKind.STANDBY, "n1")
    site.tell(30)
    set_hold(site.backend, HoldKind.BAN, "n3", "shop")
    site.added = [a_problem(planned=True)]

    assert (site.tell(60), site.messages) == ([], [])


@pytest.mark.variation
def test_update_is_sent_for_an_error_and_at_once_for_an_outage(site):
    error = a_problem("resource-failed", "shop", severity="error")
    steps = [
        ([a_problem("no-failover", "web")], 30, 1),
        ([error], 5, 0),  # Too brief.
        ([a_problem("no-failover", "web")], 10, 0),
        ([error], 30, 1),
        ([{**error, "kind": "resource-not-running"}], 30, 0),
        ([{**error, "outage": True}], 15, 1),
        ([a_problem("no-failover", "web")], 30, 0),
        ([{**error, "outage": True}], 15, 0),
        ([a_problem("no-failover", "web")], int(UPDATE_GAP) + 10, 0),
        ([{**error, "outage": True}], 15, 1),
    ]

    for number, (site.added, seconds, count) in enumerate(steps):
        assert len(site.tell(seconds)) == count, number


def test_failed_fencing_is_sent_once_without_waiting_for_the_last_update(site):
    lost = a_problem("node-down", "node n3", severity="error")
    waiting = a_problem("resource-on-lost-node", "web", severity="error", outage=True)
    site.added = [lost]
    site.tell(30)
    site.added = [lost, waiting]
    assert [each[:7] for each in site.tell(30)] == ["update:"]

    site.added = [a_problem("fencing-failed", "node n3", severity="error"), waiting]

    (update,) = site.tell(60)
    assert update.startswith("update: error: node n3")


def test_update_is_sent_when_the_agent_asks_for_a_step(site):
    site.added = [a_problem("resource-degraded", "job", cause="it is starting")]
    site.tell(40)

    site.added = [a_problem("resource-degraded", "job", cause="copy it by hand")]

    assert site.tell(30) == ["update: warning: job is bad: copy it by hand"]


@pytest.mark.parametrize(
    ("other", "delay"),
    [
        (a_problem("resource-degraded", "job"), 0),
        (a_problem("certificate", "web"), 0),
        (a_problem("no-failover", "shop"), 100),
    ],
)
def test_unrelated_problem_neither_hides_nor_prolongs_an_incident(site, other, delay):
    site.added = [other]
    site.tell(delay)
    site.added = [other, a_problem("host-missing", "vip")]
    site.tell(30)
    site.added = [other]

    assert site.tell(30) == ["resolved: vip is bad"]
    assert site.phases() == ["opened", "opened", "resolved"]


@pytest.mark.parametrize("is_delivered", [True, False])
def test_successor_continues_an_incident(site, is_delivered):
    site.added, site.is_down = [a_problem("host-missing", "job")], not is_delivered
    site.tell(20)

    set_hold(site.backend, HoldKind.BAN, "n2", "pager")
    site.is_down = False
    for name in site.nodes:
        site.restart(name)
    site.tell(60)
    site.added = []
    site.tell(60)

    assert site.phases() == ["opened", "resolved"]


def test_node_that_was_cut_off_does_not_report_that_after_its_return(site):
    site.cut_off = site.unreachable = {"n3"}
    site.local["n3"] = [a_problem("no-quorum", "quorum", severity="error")]
    site.backend.lose("n3")
    site.tell(int(GATHER) + 8)

    site.backend.come_back("n3")
    site.cut_off = site.unreachable = set()
    site.local["n3"] = []
    site.tell(100)

    assert site.phases() == ["opened", "resolved"]


def test_node_that_has_reported_being_cut_off_also_reports_the_end(site):
    site.cut_off = {"n3"}
    site.local["n3"] = [a_problem("no-quorum", "quorum", severity="error")]
    site.backend.lose("n3")
    site.tell(int(GATHER) + 8)

    site.backend.come_back("n3")
    site.cut_off = set()
    site.local["n3"] = []
    site.tell(100)

    assert site.phases() == ["opened", "opened", "resolved", "resolved"]
    ids = [each["incident"]["id"] for each in site.messages]
    assert sorted(ids[:2]) == sorted(ids[2:])


def test_loss_of_quorum_is_one_incident_of_the_remaining_node(site):
    site.nodes = {"n3": site.nodes["n3"]}
    site.cut_off = {"n3"}
    site.local["n3"] = [
        a_problem("lease-lost", "node n3", severity="error"),
        a_problem("no-quorum", "quorum", severity="error"),
    ]
    assert site.tell(400) == ["error: quorum is bad; also: node n3 is bad"]

    site.cut_off, site.local["n3"] = set(), []

    assert site.tell(60) == ["resolved: quorum is bad"]
