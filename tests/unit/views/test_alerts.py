"""Which alerts are sent, by which node, and in how many messages."""

import json
from dataclasses import replace
from typing import cast

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import NodeName
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import HoldKind
from clusterd.state.command import Record, SetAttributes
from clusterd.views.alerts.failovers import FailoverFinder
from clusterd.views.alerts.messages import AlertDocument
from clusterd.views.alerts.outbox import Outbox
from clusterd.views.alerts.problems import OBSERVED
from clusterd.views.alerts.repeats import RepeatFilter
from clusterd.views.alerts.senders import configured_alerts, sender
from clusterd.views.incidents import incidents
from clusterd.views.status import history_since
from tests.unit.views.alert_cluster import (
    NODES,
    PAGER,
    Cluster,
    DecidingBackend,
    a_problem,
    set_hold,
)

CONFIGURATION = """\
nodes: {n1: {}, n2: {}, n3: {}}
resources:
  vip: {agent: clusterd:Dummy, operations: {monitor: {interval: 10s}}}
  web: {agent: clusterd:Dummy}
  ready: {agent: clusterd:Check, params: {command: "true"}}
  db: {agent: clusterd:Stateful}
groups:
  site: {members: [vip, web]}
clones:
  checks: {resource: ready}
  dbs: {resource: db, promotable: true}
constraints:
  location: [{resource: site, prefers: n1, score: 10}, CHECK]
"""


@pytest.mark.parametrize(("node", "is_hidden"), [("n1", True), ("n3", False)])
def test_end_of_a_problem_names_the_maintenance(node: str, *, is_hidden: bool) -> None:
    cluster = Cluster()
    cluster.shared = [a_problem("resource-degraded", "pager", hosts=["n1"])]
    cluster.run()

    set_hold(cluster.backend, HoldKind.MAINTENANCE, node)
    cluster.shared = []

    assert cluster.run() == ["n2 resolved pager"]
    assert ("in maintenance" in cluster.messages[-1]["text"]) == is_hidden


def test_new_kind_is_sent_once_at_each_end_without_writes_between() -> None:
    cluster = Cluster()
    history = cluster.backend.replicated.history

    cluster.shared = [a_problem()]
    assert cluster.run(4) == ["n2 problem vip"]
    index = cluster.backend.replicated.index
    cluster.shared = [a_problem(text="vip is still bad")]
    assert (cluster.run(100), cluster.backend.replicated.index) == ([], index)
    cluster.shared = []
    assert cluster.run(4) == ["n2 resolved vip"]
    assert cluster.backend.replicated.history == history


def test_brief_and_planned_problems_and_brief_gaps_are_not_sent() -> None:
    cluster = Cluster()
    lasting = a_problem(what="db")
    cluster.shared = [lasting]
    cluster.run()

    for problems in ([a_problem()], [a_problem(planned=True), lasting]) * 3:
        cluster.shared = problems
        assert cluster.run(2) == []
    assert cluster.run() == []


def test_requested_problem_is_sent_only_if_it_lasts_or_gets_another_cause() -> None:
    cluster = Cluster()
    forgotten = a_problem(what="db", requested=True)

    cluster.shared = [forgotten, a_problem(requested=True)]
    assert cluster.run(300) == []
    cluster.shared = [forgotten, a_problem()]
    assert cluster.run(4) == ["n2 problem vip"]
    assert cluster.run(300) == ["n2 problem db"]


def test_problem_is_sent_again_only_if_it_grows() -> None:
    cluster = Cluster()
    steps: list[tuple[dict[str, object], int]] = [
        ({"nodes": ["n1"]}, 1),
        ({"nodes": ["n1", "n2"]}, 1),
        ({"nodes": ["n1"]}, 0),
        ({"nodes": ["n1", "n2"]}, 1),
        ({"severity": "error"}, 1),
        ({}, 0),
        ({"severity": "error"}, 0),
    ]

    for fields, count in steps:
        cluster.shared = [a_problem("host-new", "vip", **fields)]
        assert cluster.run() == ["n2 problem vip"] * count, fields


def test_problem_is_sent_again_once_for_a_lasting_new_reason() -> None:
    cluster = Cluster()
    steps = [
        ("it has been starting for 3 s", 8, 1),
        ("it has been starting for 11 s", 30, 0),
        ("it is recovering", 8, 0),
        ("it has been starting for 50 s", 8, 0),
        ("copy the database by hand", 30, 1),
        ("it has been starting for 3 s", 30, 0),
        ("copy the database by hand", 30, 0),
    ]

    for cause, seconds, count in steps:
        cluster.shared = [a_problem("resource-degraded", cause=cause)]
        assert cluster.run(seconds) == ["n2 problem vip"] * count, cause


def test_problems_of_a_restart_loop_end_only_after_it() -> None:
    cluster, sent = Cluster(), []
    for kind in ("earlier-failure", "resource-failed") * 5:
        loop = a_problem("restart-loop", since_wall=cluster.backend.wall)
        cluster.shared = [loop, a_problem(kind, since_wall=cluster.backend.wall)]
        sent += cluster.run()

    assert sent == ["n2 problem vip"] * 3
    cluster.shared = []
    assert cluster.run() == ["n2 resolved vip"] * 3


def test_only_the_first_failures_of_a_series_are_sent() -> None:
    repeats = RepeatFilter()
    entry = {"kind": "failed", "resource": "vip", "node": "n1", "cause": "", "text": ""}
    events = [("start", 60.0 * each) for each in range(20)]
    events += [("stop", 1200.0), ("start", 1800.0)]

    sent = [
        wall
        for operation, wall in events
        if not repeats.is_repeat({**entry, "operation": operation, "at_wall": wall})
    ]

    assert sent == [0, 60, 120, 1200, 1800]


def test_slow_failures_and_a_move_after_restarts_are_sent() -> None:
    repeats = RepeatFilter()
    entry = {"resource": "vip", "node": "n1", "cause": "", "text": ""}
    crash = {**entry, "kind": "failed", "operation": "monitor"}
    failover = {**entry, "kind": "failover", "operation": "start"}
    crashes = [{**crash, "at_wall": 130.0 * each} for each in range(5)]
    failovers = [
        {**failover, "at_wall": 10.0 * index, "subjects": ["vip", "n1", node]}
        for index, node in enumerate(["n1"] * 4 + ["n2"])
    ]

    assert not any(map(repeats.is_repeat, crashes))
    assert [*map(repeats.is_repeat, failovers)] == [False, False, False, True, False]


def test_end_of_one_kind_names_the_problem_that_replaces_it() -> None:
    cluster = Cluster()
    cluster.shared = [a_problem()]
    cluster.run()

    cluster.shared = [a_problem("host-other", text="vip has failed")]

    assert cluster.run() == ["n2 problem vip", "n2 resolved vip"]
    assert cluster.messages[-1]["text"].endswith("remaining: vip has failed")


def test_local_problems_are_sent_once_even_from_a_banned_node() -> None:
    cluster = Cluster()
    set_hold(cluster.backend, HoldKind.BAN, "n3", "pager")
    cluster.local = {name: [a_problem(what="ca")] for name in NODES}
    cluster.local["n3"].append(a_problem(what="link"))

    assert sorted(cluster.run()) == ["n2 problem ca", "n2 problem link"]
    assert cluster.messages[-1]["node"] == "n3"
    set_hold(cluster.backend, HoldKind.STANDBY, "n2")
    cluster.restart("n3")
    assert cluster.run(20) == []
    cluster.local["n3"] = []
    assert cluster.run() == ["n1 resolved link"]


@pytest.mark.parametrize("is_restarted", [False, True])
def test_end_is_sent_by_the_successor_of_a_lost_sender(*, is_restarted: bool) -> None:
    cluster = Cluster()
    cluster.shared = [a_problem(), a_problem(what="db")]
    cluster.run()

    del cluster.nodes["n2"], cluster.shared[0]
    cluster.backend.lose("n2")
    for name in cluster.nodes if is_restarted else ():
        cluster.restart(name)

    assert cluster.run() == ["n1 resolved vip"]


def test_end_is_sent_if_the_sender_fails_during_the_delivery() -> None:
    cluster = Cluster()
    cluster.is_down, cluster.shared = True, [a_problem(), a_problem(what="db")]
    cluster.run()

    del cluster.nodes["n2"], cluster.shared[0]
    cluster.run()
    cluster.backend.lose("n2")
    cluster.is_down = False

    assert cluster.run() == ["n1 problem db", "n1 resolved vip"]


def test_node_without_quorum_sends_only_its_own_problems() -> None:
    cluster = Cluster()
    cluster.shared = [a_problem()]
    cluster.run()

    cluster.cut_off = set(NODES)
    cluster.shared.append(a_problem(what="db"))
    cluster.local["n3"] = [a_problem("no-quorum", "quorum")]
    assert cluster.run() == ["n3 problem quorum"]
    cluster.restart("n3")
    assert cluster.run(100) == []
    cluster.cut_off, cluster.local["n3"] = set(), []
    assert sorted(cluster.run()) == ["n2 problem db", "n3 resolved quorum"]


def test_new_daemon_waits_a_minute_for_quorum() -> None:
    cluster = Cluster()
    cluster.restart("n1")
    cluster.cut_off, cluster.local["n1"] = {"n1"}, [a_problem("no-quorum", "quorum")]

    assert cluster.run(55) == []
    assert cluster.run(10) == ["n1 problem quorum"]


@pytest.mark.parametrize(
    "setting", ['"true"}, meta: {target-role: Stopped', '"true", events: failed']
)
def test_stopped_or_filtered_alert_sends_no_problem(setting: str) -> None:
    cluster = Cluster(PAGER.replace('"true"', setting))
    cluster.shared, cluster.cut_off = [a_problem()], {"n1"}
    cluster.local["n1"] = [a_problem("no-quorum", "quorum")]

    assert cluster.run() == []


def test_sender_may_be_in_standby() -> None:
    backend = Cluster().backend
    for name in NODES:
        set_hold(backend, HoldKind.STANDBY, name)
    state = backend.replicated
    (alert,) = configured_alerts(state.configuration)

    assert sender(state, alert) == "n1"


@pytest.mark.parametrize("log_format", [4, 5])
def test_members_that_were_reloaded_from_an_old_version_send(log_format) -> None:
    state = Cluster().backend.replicated
    members = tuple(replace(each, version="0.4.0") for each in state.members)
    (alert,) = configured_alerts(state.configuration)

    assert sender(replace(state, members=members, format=log_format), alert) == "n2"


def test_problem_does_not_end_while_planned_work_may_bring_its_subject_up() -> None:
    cluster = Cluster()
    cluster.shared = [a_problem()]
    cluster.run()

    cluster.shared = []
    for each in cluster.nodes.values():
        each.awaited = {"vip"}
    during = cluster.run()
    for each in cluster.nodes.values():
        each.awaited = ()

    assert (during, cluster.run()) == ([], ["n2 resolved vip"])


def test_problem_of_a_resource_is_sent_again_for_another_host() -> None:
    cluster = Cluster()

    for hosts in (["n1"], ["n1", "n3"]):
        cluster.shared = [a_problem(hosts=hosts)]
        assert cluster.run() == ["n2 problem vip"]

    assert cluster.messages[0]["node"] == "n1"


def test_storm_of_problems_takes_few_messages_and_an_outage_loses_none() -> None:
    cluster = Cluster()
    cluster.shared = [a_problem(what=f"r{number}") for number in range(200)]
    assert len(cluster.run()) == 1
    assert len(json.dumps(cluster.messages[0])) < 100_000

    cluster.is_down, cluster.shared = True, [a_problem()]
    cluster.run()
    cluster.shared = []
    cluster.run(300)
    cluster.is_down = False

    assert len(cluster.run(10)) == 1
    assert [each["count"] for each in cluster.messages] == [200, 202]


@pytest.mark.parametrize("value", ["[", "[1]", '{"a": 1}', '{"a": {"document": {}}}'])
def test_malformed_attribute_is_ignored(value: str) -> None:
    cluster = Cluster()
    del cluster.nodes["n3"]
    change = AttributeChange(
        node=NodeName("n3"), name=OBSERVED, kind=AttributeKind.PRIVATE, value=value
    )
    cluster.backend.commit(SetAttributes(changes=(change,)))

    assert cluster.run() == []


def _alert(kind: str) -> AlertDocument:
    return cast("AlertDocument", {"kind": kind, "text": kind})


def test_steady_stream_is_rate_limited_and_a_rejected_kind_blocks_nothing() -> None:
    outbox, messages, receipts = Outbox[int](), 0, []
    for tick in range(400):
        if tick < 200:
            outbox.add(_alert("failed" if tick else "failover"), tick, tick / 4)
        if alert := outbox.take(tick / 4):
            is_accepted = alert["kind"] == "failed"
            receipts += outbox.finish(tick / 4, is_delivered=is_accepted)
            messages += is_accepted

    assert receipts == [*range(200)]
    assert messages < 40


def test_merged_message_does_not_announce_a_problem_that_has_ended() -> None:
    outbox = Outbox[int]()
    for kind in ("coordinator", "problem", "resolved"):
        about = {} if kind == "coordinator" else {"problem": a_problem()}
        outbox.add({**_alert(kind), **about}, 0, 0)

    assert outbox.take(60)["text"] == "resolved (and 2 more)"


def test_failover_is_found_after_a_second_instance_was_stopped() -> None:
    events = ("started n2", "stopped n3", "node-lost n2", "started n1")
    common = {"resource": "app", "at_wall": 0.0, "transition": "t"}
    finder = FailoverFinder()

    *_, found = (
        finder.read({**common, "kind": kind, "node": node})
        for kind, node in map(str.split, events)
    )

    assert found["text"] == "failover: app moved from n2 to n1: n2 was lost"


def test_clone_instance_on_a_replacement_node_is_no_failover() -> None:
    events = ("started n3", "node-lost n3", "node-online n4", "started n4")
    common = {"resource": "page:2", "at_wall": 0.0, "transition": "t"}
    finder = FailoverFinder()

    assert not any(
        finder.read({**common, "kind": kind, "node": node})
        for kind, node in map(str.split, events)
    )


def test_clone_instances_that_exchange_their_numbers_have_not_moved() -> None:
    events = ("failed db:0 n1", "failed db:1 n2", "started db:0 n2", "started db:1 n1")
    common = {"at_wall": 0.0, "transition": "", "operation": "monitor", "cause": "x"}
    finder = FailoverFinder()

    found = [
        finder.read({**common, "kind": kind, "resource": name, "node": at, "text": ""})
        for kind, name, at in map(str.split, events)
    ]

    assert [each["subjects"][1:] for each in found if each] == [["n2"] * 2, ["n1"] * 2]


def test_failed_promotion_beside_a_promoted_instance_is_no_failover() -> None:
    events = ("promoted db:0 n1", "failed db:2 n3", "promoted db:1 n2")
    common = {"at_wall": 0.0, "transition": "t", "operation": "promote", "cause": "x"}
    finder = FailoverFinder()

    assert not any(
        finder.read({**common, "kind": kind, "resource": name, "node": at, "text": ""})
        for kind, name, at in map(str.split, events)
    )


def test_without_merging_an_alert_is_dropped_after_four_attempts() -> None:
    outbox = Outbox[int](merges=False)
    outbox.add(_alert("failed"), 1, 0)

    results = [
        outbox.finish(now, is_delivered=False) for now in range(60) if outbox.take(now)
    ]

    assert results == [[], [], [], [1]]


class Site:
    """A group with a check and a promotable clone, all on n1."""

    def __init__(
        self, check: str = "{resource: site, check: ready}", text: str = CONFIGURATION
    ) -> None:
        text = text.replace("CHECK", check)
        self.backend = DecidingBackend.with_nodes(*NODES, text=text)
        self.check(n1=1, n2=1, n3=1)
        self.backend.rate("db", n1=10, n2=5, n3=1)
        self.first_index = self.backend.replicated.index
        self.backend.wall += 100

    def check(self, **values: int) -> None:
        """Publish results of the check."""
        kind = AttributeKind.TRANSIENT
        changes = tuple(
            AttributeChange(node=NodeName(k), name="ready", kind=kind, value=str(v))
            for k, v in values.items()
        )
        self.backend.commit(
            SetAttributes(changes=changes, agent="ready", author="agent ready")
        )
        self.backend.settle()

    def failovers(self, *, has_old_history: bool = True) -> list[str]:
        """Return the sorted texts of the failovers."""
        finder, since = FailoverFinder(), 0 if has_old_history else self.first_index
        entries = history_since(self.backend.replicated, limit=500)
        found = (finder.read(each) for each in entries if each["index"] > since)
        return sorted(e["text"].removeprefix("failover: ") for e in found if e)


@pytest.mark.parametrize("score", ["", ", score: 1000", ", score: -1000"])
def test_failed_check_is_a_failover_that_names_it(score: str) -> None:
    site = Site(f"{{resource: site, check: ready{score}}}")

    site.check(n1=0, n3=0)
    site.check(n1=1)

    assert site.failovers() == [
        f"{name} moved from n1 to n2: n1: check ready fails" for name in ("vip", "web")
    ]


def test_change_of_role_is_an_incident_of_its_own_but_no_failover() -> None:
    site = Site(text=CONFIGURATION.replace('"true"', '"true", other_role: 22'))
    site.check(n2=0, n3=0)
    set_hold(site.backend, HoldKind.BAN, "n3", "dbs")

    site.check(n1=0, n2=1)

    latest = incidents(history_since(site.backend.replicated, limit=500))[-1]
    assert latest["entries"][0]["text"].endswith("n1: check ready does not pass")
    assert site.failovers() == []


@pytest.mark.parametrize("has_old_history", [True, False])
def test_lost_node_is_a_failover_of_its_resources_and_roles(
    *, has_old_history: bool
) -> None:
    site = Site()

    site.backend.lose("n1")
    site.backend.come_back("n1")

    found = site.failovers(has_old_history=has_old_history)
    assert [each.partition(" moved from n1 to ")[0] for each in found] == [
        *("the promoted role of db", "vip", "web")
    ]


def test_failed_monitor_is_a_restart_of_the_resource_and_its_dependents() -> None:
    site = Site()
    history = site.backend.replicated.status.of(NodeName("n1"), "vip")  # type: ignore[arg-type]
    assert history is not None
    (monitor,) = history.recurring.values()
    result = OperationResult(
        operation_id=monitor.operation_id,
        node=monitor.node,
        instance=monitor.instance,
        operation="monitor",
        interval=monitor.interval,
        outcome=Outcome.DONE,
        code=ExitCode.NOT_RUNNING,
        finished_wall=site.backend.wall,
    )

    site.backend.commit(Record(results=(result,)))
    site.backend.settle()
    set_hold(site.backend, HoldKind.STANDBY, "n1")

    assert site.failovers() == [
        f"{name} was restarted on n1: monitor of vip failed on n1: exit 7"
        for name in ("vip", "web")
    ]


@pytest.mark.parametrize("has_old_history", [True, False])
def test_planned_work_and_the_loss_of_a_drained_node_are_no_failover(
    *, has_old_history: bool
) -> None:
    site = Site()

    set_hold(site.backend, HoldKind.STANDBY, "n1")
    site.backend.lose("n1")
    site.backend.come_back("n1")
    site.backend.rate("db", n3=50)
    set_hold(site.backend, HoldKind.BAN, "n2", "site")

    assert site.failovers(has_old_history=has_old_history) == []
