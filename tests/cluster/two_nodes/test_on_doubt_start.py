"""`on-doubt: start`: a node that hears no other node runs the resource."""

from dataclasses import replace

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.format_changes import MISSED_RESTART_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.status import RESTART_ASKED, Hold, HoldKind
from clusterd.node.inputs import LeadershipRequested, RaftReceived, RemovalReported
from clusterd.state.command import (
    CleanUp,
    ClearHold,
    Configure,
    Evict,
    RemoveMember,
    ReportIsolation,
    Restart,
    SetAttributes,
    SetHold,
)
from clusterd.state.formats import FORMAT
from clusterd.state.isolation import report_isolation
from clusterd.state.reply import Accepted, Refused
from clusterd.state.restart import restart
from tests.cluster.configured import loaded, running
from tests.cluster.harness import N1, N2, N3, WALL
from tests.cluster.pairs import (
    PREFERS,
    other,
    pair,
    power_off,
    problems,
    shut_down,
    status,
)

pytestmark = pytest.mark.variation_except_first

SITE = """
resources:
  vip: {agent: test:Echo, operations: {monitor: {interval: 1s}}}
  web: {agent: test:Echo}
  proxy: {agent: test:Echo}
  db: {agent: test:Echo, meta: {release: process}}
groups: {site: {members: [vip, web], meta: {on-doubt: start, stickiness: 1000}}}
clones: {proxies: {resource: proxy}}
constraints:
  order: [{first: proxies, then: site}]
  location:
    - {resource: site, prefers: %s}
    - {resource: db, prefers: n1}
    - {resource: site, when: {attribute: gateway, test: eq, value: "0"}, score: -inf}
"""
EITHER = pytest.mark.parametrize("holder", [N1, N2])


def set_gateway(world, node, value):
    kind = AttributeKind.TRANSIENT
    change = AttributeChange(node=node, name="gateway", kind=kind, value=value)
    command = SetAttributes(changes=(change,), agent="check")
    assert isinstance(world.request(node, command), Accepted)


def changes(world, node):
    runs = world.computers[node].executed
    return [f"{e.action} {e.instance}" for e in runs if e.action != "monitor"]


def forget_calls(world):
    for each in world.computers.values():
        each.executed.clear()


@EITHER
def test_survivor_starts_the_group_and_commits_nothing(holder):
    world, survivor = pair(SITE % holder), other(holder)
    index = world.state(survivor).index
    forget_calls(world)
    power_off(world, holder)
    world.until(lambda: "web" in world.computers[survivor].active, 3.5)
    assert changes(world, survivor) == ["start vip", "start web"]
    assert world.state(survivor).index == index
    document = status(world, survivor)
    assert [e["nodes"] for e in document["resources"] if e["name"] == "site"] == [
        [survivor]
    ]
    assert "isolated" in problems(world, survivor)
    world.start(holder)
    world.run(10.0)
    assert world.holders() == [survivor], "it is sticky"
    assert "start vip" not in changes(world, holder)
    assert problems(world, holder).keys() == {"no-failover"}, "of `db`"
    assert "two holders of vip, web" in status(world, holder)["notes"][0]


@EITHER
def test_loss_of_the_idle_node_changes_nothing_on_the_holder(holder):
    dependent = "  colocation: [{resource: db, with: site}]\n"
    text = (SITE % holder).replace("site}]", "site}, {first: site, then: db}]")
    world = pair(text.replace("db, prefers: n1", f"db, prefers: {holder}") + dependent)
    forget_calls(world)
    power_off(world, other(holder))
    world.run(30.0)
    world.start(other(holder))
    world.run(30.0)
    assert changes(world, holder) == []
    assert "start vip" not in changes(world, other(holder))


@pytest.mark.long_except("3.6-n1", "4.5-n2", "60.0-n1")
@EITHER
@pytest.mark.parametrize("seconds", [3.6, 4.5, 5.3, 60.0])
def test_one_holder_remains_on_contact_and_announces(holder, seconds):
    world = pair(SITE % holder)
    forget_calls(world)
    world.split = True
    world.run(seconds)
    assert world.holders() == [N1, N2]
    world.split = False
    resolved = world.until(lambda: world.holders() == [holder], 1.0)
    world.run(5.0)
    assert changes(world, holder) == []
    assert changes(world, other(holder))[2:] == ["stop web", "stop vip"]
    assert any(at >= resolved for at, _ in world.computers[holder].announced)
    assert "isolated" in {each.kind for each in world.state(N1).history}
    assert problems(world, N1).keys() == {"no-failover"}


@pytest.mark.parametrize("leader", [N1, N2])
def test_queued_heartbeat_of_a_former_leader_does_not_keep_two_holders(leader):
    world, queued = pair(SITE % N1), []
    world.feed(leader, LeadershipRequested())
    world.run(3.0)
    assert world.leader() == leader

    def hold_back(sender, _to, event):
        if sender == leader and isinstance(event, RaftReceived):
            queued.append(event)

    world.passes = hold_back
    world.run(4.5)
    assert world.holders() == [N1, N2]

    world.passes = lambda *_: True
    world.feed(other(leader), queued[0])

    world.until(lambda: world.holders() == [N1], 1.2)


@pytest.mark.parametrize("is_clean", [False, True])
def test_node_that_boots_alone_starts_the_clone_and_the_group(is_clean):
    world = pair(SITE % N1)
    if is_clean:
        shut_down(world, N2)
    for name in (N2, N1):
        power_off(world, name)
    world.start(N2)
    world.run(9.0)
    assert not world.computers[N2].active, "it first waits for its peer"
    world.run(2.0)
    running_there = {e.partition(":")[0] for e in world.computers[N2].active}
    assert running_there == {"proxy", "vip", "web"}


def test_isolated_node_restarts_a_failed_resource():
    world = pair(SITE % N1)
    power_off(world, N2)
    world.run(5.0)
    world.computers[N1].active.discard("vip")
    world.until(lambda: world.holders() == [N1], 2.0)


def test_attributes_decide_while_isolated_and_reach_the_log_afterwards():
    world = pair(SITE % N1)
    world.split = True
    world.run(5.0)
    set_gateway(world, N1, "0")
    world.until(lambda: world.holders() == [N2], 2.0)
    forget_calls(world)
    world.split = False
    world.run(5.0)
    assert changes(world, N1) == changes(world, N2) == []
    assert [e.value for e in world.state(N2).status.attributes_on(N1)] == ["0"]


def test_daemon_restart_does_not_hide_what_was_started():
    world = pair(SITE % N1)
    world.split = True
    world.run(5.0)
    world.kill(N2)
    world.split = False
    world.start(N2)
    world.until(lambda: world.holders() == [N1], 2.0)


def test_removed_node_stops_what_it_has_started():
    world = pair(SITE % N1)
    world.split = True
    world.run(5.0)
    world.feed(N2, RemovalReported(N1))
    world.run(1.0)
    assert not world.computers[N2].active


def test_one_of_three_starts_it_only_if_it_hears_nobody():
    world = running("nodes: {n1: {}, n2: {}, n3: {}}\n" + SITE % N1)
    world.passes = lambda one, two, _: {one, two} != {N1, N3}
    world.run(8.0)
    assert world.holders() == [N1]
    world.passes, world.cut = lambda *_: True, {N3}
    world.run(8.0)
    assert world.holders() == [N1, N3]
    plain = loaded("resources: {vip: {agent: test:Echo}}")
    reply = world.request(N1, Configure(text="", configuration=plain, wall=WALL))
    assert isinstance(reply, Refused)
    assert "n3 is not online" in reply.text
    world.cut = set()
    world.until(lambda: world.holders() == [N1], 3.0)


@EITHER
def test_daemon_that_exits_hands_the_resources_over(holder):
    world = pair(SITE % holder)
    shut_down(world, holder)
    world.run(0.5)
    assert world.holders() == [other(holder)]
    world.start(holder)
    world.run(5.0)
    assert not world.state(holder).status.holds


def test_isolated_daemon_that_exits_stops_the_resources():
    world = pair(SITE % N1)
    power_off(world, N2)
    world.run(5.0)
    shut_down(world, N1)
    assert not world.holders()
    world.start(N1)
    world.until(lambda: world.holders() == [N1], 11.0)


def test_daemon_restart_leaves_the_history_of_what_is_running():
    world = pair(SITE % N2)
    before = world.state(N1).status.of(N2, "vip").last
    world.kill(N2)
    world.start(N2)
    world.run(5.0)
    assert world.state(N1).status.of(N2, "vip").last == before


@pytest.mark.parametrize("is_peer_up", [True, False])
def test_node_whose_link_returns_first_listens_for_its_peer(is_peer_up):
    world = pair(SITE % N1)
    world.split = True
    world.run(5.0)
    set_gateway(world, N1, "0")
    world.run(5.0)
    if not is_peer_up:
        power_off(world, N2)
    set_gateway(world, N1, "1")
    world.run(1.0)
    assert N1 not in world.holders()
    world.split = False
    world.run(5.0)
    assert world.holders() == [N2 if is_peer_up else N1]


THREE = "nodes: {n1: {}, n2: {}, n3: {}}\n"


def evict_with_contact(world, node, *, is_guard_frozen):
    """End the node's session as a restarted guard does, and forbid two holders."""

    def check():
        assert len(world.holders()) <= 1

    world.watch = check
    world.computers[node].is_guard_frozen = is_guard_frozen
    world.release(node, world.state(node).member(node).session)
    world.until(lambda: not is_online(world, node), 1.0)


def is_online(world, node):
    return world.state(world.leader()).member(node).state is MemberState.ONLINE


@EITHER
def test_evicted_node_that_is_readmitted_keeps_the_resources(holder):
    world = pair(SITE % holder)
    forget_calls(world)
    evict_with_contact(world, holder, is_guard_frozen=False)
    world.run(15.0)
    assert is_online(world, holder)
    assert world.holders() == [holder]
    calls = {*changes(world, N1), *changes(world, N2)}
    assert calls.isdisjoint({"stop vip", "start vip", "stop web", "start web"})


@EITHER
def test_node_that_stays_evicted_stops_the_resources_before_they_move(holder):
    world = pair(SITE % holder)
    evict_with_contact(world, holder, is_guard_frozen=True)
    world.run(5.0)
    assert world.holders() == [holder]
    world.until(lambda: not world.holders(), 3.0)
    world.until(lambda: world.holders() == [other(holder)], 1.0)
    assert "it is evicted" in problems(world, holder)["isolated"]["cause"]
    world.computers[holder].is_guard_frozen = False
    world.run(10.0)
    assert is_online(world, holder)
    assert len(world.holders()) == 1
    assert problems(world, holder).keys() == {"no-failover"}


@EITHER
def test_node_that_has_given_them_up_starts_them_when_its_peer_fails(holder):
    world = pair(SITE % holder)
    evict_with_contact(world, holder, is_guard_frozen=True)
    world.until(lambda: world.holders() == [other(holder)], 9.0)
    power_off(world, other(holder))
    world.until(lambda: world.holders() == [holder], 4.0)


def test_resources_move_at_once_if_the_evicted_node_goes_silent():
    world = running(THREE + SITE % N3)
    evict_with_contact(world, N3, is_guard_frozen=True)
    power_off(world, N3)
    world.until(world.holders, world.timing.loss + world.timing.heartbeat)


def test_node_without_the_log_learns_of_its_eviction_from_the_heartbeats():
    world = running(THREE + SITE % N3)
    world.passes = lambda one, two, event: (
        not (N3 in (one, two) and isinstance(event, RaftReceived))
    )
    evict_with_contact(world, N3, is_guard_frozen=False)
    world.until(lambda: world.holders() in ([N1], [N2]), 3 * world.timing.lease)


def test_holder_is_removed_only_when_it_has_stopped_the_resources():
    world = pair(SITE % N2)
    reply = world.request(N1, RemoveMember(node=N2, wall=WALL))
    assert isinstance(reply, Refused)
    assert "may still be running vip, web" in reply.text
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))
    world.run(1.0)
    assert isinstance(world.request(N1, RemoveMember(node=N2, wall=WALL)), Accepted)
    world.run(1.0)
    assert "isolated" not in {each.kind for each in world.state(N1).history}


def test_changed_holder_is_restarted_also_while_there_is_a_second_one():
    vip = "{agent: test:Echo, params: {v: %s}, meta: {on-doubt: start}}"
    text = f"resources: {{vip: {vip}}}\n"
    world = pair(text % "old" + PREFERS % N1)
    world.computers[N2].active.add("vip")
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.MAINTENANCE)))
    world.request(N1, CleanUp())
    world.configure(
        N1, loaded("nodes: {n1: {}, n2: {}}\n" + text % "new" + PREFERS % N1)
    )
    world.run(1.0)
    forget_calls(world)

    world.request(N1, ClearHold(kind=HoldKind.MAINTENANCE))
    world.run(2.0)

    runs = [
        (e.action, e.environment["OCF_RESKEY_v"]) for e in world.computers[N1].executed
    ]
    assert [each for each in runs if each != ("monitor", "old")][:2] == [
        ("stop", "old"),
        ("start", "new"),
    ]
    assert world.holders() == [N1]


@EITHER
def test_returning_node_does_not_start_beside_a_survivor_that_is_then_evicted(holder):
    text = SITE.replace("release: process", "release: process, on-doubt: stop")
    text = text.replace("  order: [{first: proxies, then: site}]\n", "")
    world, survivor = pair(text % holder), other(holder)
    power_off(world, holder)
    world.run(15.0)
    assert world.holders() == [survivor]
    session = world.state(survivor).member(survivor).session
    forget_calls(world)

    world.computers[survivor].is_guard_frozen = True  # It delays the readmission.
    world.start(holder)
    # Submitted before the election, the eviction precedes the survivor's report.
    evict = Evict(node=survivor, session=session, reason="test", wall=WALL)
    assert isinstance(world.request(survivor, evict), Accepted)
    world.run(2.0)
    world.computers[survivor].is_guard_frozen = False
    world.run(20.0)

    assert "start vip" not in changes(world, holder)
    assert world.holders() == [survivor]


@pytest.mark.long_except("0.0-n1", "12.0-n2")
@EITHER
@pytest.mark.parametrize("runner_delay", [0.0, 2.0, 12.0])
def test_rebooted_holder_does_not_displace_the_survivor(holder, runner_delay):
    text = SITE.replace("release: process", "release: process, on-doubt: stop")
    text = text.replace("  order: [{first: proxies, then: site}]\n", "")
    world, survivor = pair(text % holder), other(holder)
    power_off(world, holder)
    world.run(15.0)
    forget_calls(world)

    world.start(holder, has_runner=False)
    world.run(runner_delay)
    world.attach_runner(holder)
    world.run(20.0)

    calls = {*changes(world, N1), *changes(world, N2)}
    assert calls.isdisjoint({"stop vip", "start vip", "stop web", "start web"})
    assert world.holders() == [survivor]


@pytest.mark.long_except("1.0-n1-n2", "10.0-n2-n1")
@pytest.mark.parametrize(("holder", "survivor"), [(N1, N2), (N2, N1)])
@pytest.mark.parametrize("holder_delay", [0.0, 1.0, 10.0])
def test_quorum_returns_before_the_former_holder(holder, survivor, holder_delay):
    world = running(THREE + SITE % holder)
    world.run(10.0)  # An earlier term of n1 must not count towards the limit.
    power_off(world, holder)
    power_off(world, N3)
    world.run(10.0)
    forget_calls(world)

    world.start(N3)
    world.run(holder_delay)
    world.start(holder)
    world.run(10.0)

    assert set(changes(world, survivor)) <= {"start db", "stop db"}
    assert world.holders() == [survivor]
    assert "proxy" in str(changes(world, N3)), "planning has resumed"


def test_wait_ends_for_a_holder_that_only_the_coordinator_does_not_hear():
    world = running(THREE + SITE % N1)
    world.cut = {N3}
    world.run(8.0)
    world.feed(N2, LeadershipRequested())
    world.passes = lambda one, two, event: (
        (one, two) != (N1, N2) or isinstance(event, RaftReceived)
    )
    world.run(world.timing.loss)
    assert world.holders() == [N1, N3]

    world.cut = set()

    world.until(lambda: world.holders() == [N1], 3 * world.timing.lease)
    assert world.leader() == N2


@pytest.mark.parametrize(("found_by", "is_open"), [("monitor", True), ("start", False)])
def test_report_ends_a_restart_request_only_after_a_new_start(found_by, is_open):
    state = pair(SITE % N1).state(N1)
    started = state.status.of(N1, "vip").started
    reported = replace(started, operation=found_by, operation_id="isolated@1.1")
    state, _ = restart(state, Restart(resource="vip"))

    report = ReportIsolation(node=N1, seconds=5.0, started=(reported,))
    state, _ = report_isolation(state, report)

    assert (state.status.of(N1, "vip").started.digest == RESTART_ASKED) == is_open


def with_two_holders(log_format=FORMAT):
    """Return a cluster whose preferred node n3 is cut off, and has started `site`."""
    text = THREE + (SITE % N3).replace("stickiness: 1000", "stickiness: 0")
    world = running(text, log_format)
    world.cut = {N3}
    world.until(lambda: len(world.holders()) == 2, 20.0)
    world.computers[N3].active.discard("vip")  # Its monitor notices that.
    forget_calls(world)
    world.run(10.0)
    assert "start vip" in changes(world, N3)
    return world


def reconnect(world):
    """End the cut; return what n3, which keeps `site`, then does to `vip`."""
    forget_calls(world)
    world.cut = set()
    world.run(15.0)
    assert world.holders() == [N3]
    return [each for each in changes(world, N3) if each.endswith("vip")]


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        (Restart(resource="vip"), ["stop vip", "start vip"]),
        (Restart(resource="site", node=N3), ["stop vip", "start vip"]),
        (Restart(resource="vip", node=N1), []),
        (Restart(resource="db"), []),
    ],
    ids=["everywhere", "group on the node", "other node", "other resource"],
)
def test_restart_reaches_what_an_isolated_node_had_started(request_, expected):
    world = with_two_holders()

    assert isinstance(world.request(N1, request_), Accepted)
    world.run(5.0)

    assert reconnect(world) == expected


def test_restart_of_an_isolated_start_waits_for_the_end_of_maintenance():
    world = with_two_holders()
    maintenance = SetHold(hold=Hold(kind=HoldKind.MAINTENANCE))
    for command in (maintenance, Restart(resource="vip")):
        assert isinstance(world.request(N1, command), Accepted)
    forget_calls(world)
    world.cut = set()
    world.run(15.0)
    assert "stop vip" not in changes(world, N3)

    world.request(N1, ClearHold(kind=HoldKind.MAINTENANCE))

    assert reconnect(world) == ["stop vip", "start vip"]


def test_restart_from_before_the_isolation_is_not_repeated():
    world = running(THREE + (SITE % N3).replace("stickiness: 1000", "stickiness: 0"))
    assert isinstance(world.request(N1, Restart(resource="vip")), Accepted)
    world.run(5.0)
    world.cut = {N3}
    world.until(lambda: len(world.holders()) == 2, 20.0)

    assert reconnect(world) == []


def test_report_has_no_log_index_before_the_upgrade_is_finalized():
    world = with_two_holders(MISSED_RESTART_FORMAT - 1)
    assert isinstance(world.request(N1, Restart(resource="vip")), Accepted)

    assert reconnect(world) == []
