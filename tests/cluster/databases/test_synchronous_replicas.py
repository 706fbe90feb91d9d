"""With `synchronous-replicas`, a promotion waits for an instance with every commit."""

from dataclasses import replace

import pytest

from clusterd.api.errors import RequestRefusedError
from clusterd.executor.effects import RunAgent
from clusterd.model.membership import Proof
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.policy.explain.report import explain
from clusterd.state.command import ClearHold, Release, RemoveMember, SetHold
from clusterd.state.operations import REJECTED, rejection_reason
from tests.cluster.configured import apply, calls
from tests.cluster.databases.cluster import (
    GROUP,
    PLAIN,
    boot,
    commit,
    database,
    power_off,
    primaries,
    problems,
    rate,
    request_move,
    standby,
    status,
)
from tests.cluster.harness import N1, N2, N3, SPARSE, WALL, three
from tests.unit.policy.explain.scene import described

pytestmark = pytest.mark.variation_except_first

LACKS = "a replica that may lack commits held by"


def synchronous(text=PLAIN, count=1):
    options = f"synchronous-replicas: {count}, notify: true"
    return text.replace("promotable", f"{options}, promotable")


def healthy(text=PLAIN):
    world = database(synchronous(text), n1=1001, n2=1000, n3=990)
    assert (primaries(world), problems(world)) == ([N1], {})
    return world


def five(count):
    world = three(timing=SPARSE)
    for name in ("n4", "n5"):
        world.join(name, through=N1)
        world.run(2.0)
    rate(world, n1=1001, n2=1000, n3=990, n4=980, n5=970)
    apply(world, synchronous(count=count))
    return world


def online(world, node):
    commit(world, ClearHold(node=node))


def fail(world, *nodes):
    power_off(world, *nodes)
    world.run(15.0)


def held_back():
    """Return a cluster whose primary n1 has failed while n2 was in standby."""
    world = healthy()
    standby(world, N2)
    rate(world, n2=-1000, n3=1000)
    fail(world, N1)
    return world


def promotion_waits(world):
    return [e for e in status(world).get("waits", ()) if "--override" in e["text"]]


@pytest.mark.parametrize("text", [PLAIN, GROUP], ids=["primitive", "group"])
def test_failover_among_healthy_servers_is_as_fast_as_without_the_option(text):
    def outage(world):
        began = world.now
        power_off(world, N1)
        return world.until(lambda: primaries(world) == [N2], within=20.0) - began

    notifying = text.replace("promotable", "notify: true, promotable")
    plain = database(notifying, n1=1001, n2=1000, n3=990)

    assert outage(healthy(text)) == pytest.approx(outage(plain), abs=0.01)


@pytest.mark.parametrize("kind", [HoldKind.STANDBY, HoldKind.BAN])
def test_status_reports_the_lost_margin_until_the_replica_returns(kind):
    world = healthy()
    resource = "dbs" if kind is HoldKind.BAN else None

    commit(world, SetHold(hold=Hold(kind=kind, node=N2, resource=resource)))
    found = problems(world)["no-failover"]
    assert found["cause"] == f"n3: {LACKS} n1, n2"
    assert found["next"].startswith("run a replica on n2 again")
    assert promotion_waits(world) == []

    commit(world, ClearHold(node=N2, resource=resource))
    assert problems(world) == {}


def test_status_advises_only_waiting_while_the_missing_replica_starts():
    world = healthy()
    standby(world, N2)
    world.computers[N2].hanging = {"start"}

    online(world, N2)

    assert problems(world)["no-failover"]["next"] == "wait for the start on n2"

    power_off(world, N2)
    world.until(lambda: world.state(N1).member(N2).state.name != "ONLINE", within=20.0)
    assert problems(world)["no-failover"]["next"].startswith("run a replica on n2")


def test_explain_names_the_missing_servers():
    world = held_back()
    state = world.state(N3).view(has_quorum=True, now_wall=WALL + world.now)
    decision, describer = described(state)

    found = explain(decision, "dbs", describer).instances

    parts = [part.what for each in found for part in each.promotion]
    assert parts == [f"{LACKS} n1, n2"]


def test_promotion_waits_for_the_replica_in_standby_and_status_says_so():
    world = held_back()

    found = problems(world)["resource-not-promoted"]
    assert primaries(world) == []
    assert found["cause"] == f"n3: {LACKS} n1, n2"
    assert found["next"] == (
        "bring back the instance on n1, which was promoted last, or on n2; to accept"
        " the loss of changes instead: clusterctl move dbs n3 --override outdated"
    )
    assert [(e["kind"], e["node"]) for e in promotion_waits(world)] == [
        ("confirmation", N1)
    ]
    assert REJECTED not in {each.kind for each in world.state(N3).history}


def test_returning_replica_is_compared_although_its_score_fell_while_it_was_stopped():
    world = held_back()

    online(world, N2)

    (promote,) = (e for node, e in calls(world, "promote") if node == N3)
    active = promote.environment["OCF_RESKEY_CRM_meta_notify_active_uname"].split()
    assert sorted(active) == [N2, N3]
    assert promotion_waits(world) == []


def test_last_primary_is_promoted_again_without_any_replica():
    world = held_back()
    standby(world, N3)

    boot(world, N1)

    assert primaries(world) == [N1]


def test_operator_promotes_the_remaining_replica_only_with_an_override():
    world = held_back()

    with pytest.raises(RequestRefusedError, match=f"n3 is {LACKS} n1, n2"):
        request_move(world, N3)
    with pytest.raises(RequestRefusedError, match="n2 is in standby"):
        request_move(world, N2)
    request_move(world, N3, override=("outdated",))
    world.run(15.0)

    assert primaries(world) == [N3]


def test_override_ends_with_a_failed_promotion():
    world = held_back()
    world.computers[N3].failing.add("promote")
    request_move(world, N3, override=("outdated",))
    world.computers[N3].failing.clear()

    world.run(30.0)

    assert len(world.computers[N3].runs_of("promote")) == 1
    assert len(promotion_waits(world)) == 1


@pytest.mark.parametrize("away", [None, N3])
def test_switchover_needs_only_the_primary_and_its_target(away):
    world = healthy()
    if away:
        standby(world, away)

    request_move(world, N2)

    assert primaries(world) == [N2]


@pytest.mark.parametrize(("away", "expected"), [(None, [N2]), (N3, [])])
def test_standby_of_the_primary_moves_the_role_only_beside_both_replicas(
    away, expected
):
    world = healthy()
    if away:
        standby(world, away)

    standby(world, N1)

    world.settle()
    assert (primaries(world), world.computers[N1].active) == (expected, set())
    assert REJECTED not in {each.kind for each in world.state(N3).history}


def test_first_promotion_needs_no_replica():
    world = three(timing=SPARSE)
    for node in (N2, N3):
        standby(world, node)
    rate(world, n1=1)

    apply(world, synchronous())

    assert primaries(world) == [N1]


def test_running_replica_that_the_agent_has_ruled_out_does_not_count():
    world = healthy()

    rate(world, n3=-1000)
    found = problems(world)["no-failover"]
    assert found["cause"] == f"n2: {LACKS} n1, n3; n3: promotion score -1000"
    fail(world, N1)

    assert primaries(world) == []
    assert problems(world)["resource-not-promoted"]["next"].startswith(
        "bring back the instance on n1, which was promoted last; to accept"
    )


def test_replica_that_never_ran_beside_the_last_primary_does_not_count():
    world = healthy()
    standby(world, N3)
    request_move(world, N2)
    fail(world, N2)

    online(world, N3)

    assert primaries(world) == []


def test_replica_that_may_not_be_promoted_counts():
    ban = "{resource: dbs, role: promoted, avoids: n2, score: mandatory}"
    world = healthy(f"{PLAIN}nodes: {{n2: {{}}}}\nconstraints: {{location: [{ban}]}}\n")

    fail(world, N1)

    assert primaries(world) == [N3]


def test_second_failover_waits_until_the_first_primary_has_run_as_a_replica():
    """n3 may not yet have received the commits that n2 acknowledged to n1."""
    world = healthy()
    fail(world, N1)
    rate(world, n2=1001, n3=1000, n1=990)
    assert problems(world)["no-failover"]["cause"] == f"n3: {LACKS} n1, n2"
    power_off(world, N2)
    boot(world, N1)
    assert primaries(world) == []

    boot(world, N2)
    assert (primaries(world), problems(world)) == ([N2], {})
    fail(world, N2)
    assert primaries(world) == [N3]


@pytest.mark.parametrize(("count", "expected"), [(1, []), (2, [N3])])
def test_as_many_servers_may_be_missing_as_acknowledge_a_commit(count, expected):
    world = five(count)

    fail(world, N1, N2)

    assert primaries(world) == expected


def test_removed_node_counts_until_the_option_is_set_again():
    world = five(1)
    fail(world, "n5")
    session = world.state(N1).member("n5").session
    world.request(N1, Release(node="n5", session=session, proof=Proof.CONFIRMED))
    commit(world, RemoveMember(node="n5"))
    assert "`synchronous-replicas`" in problems(world)["no-failover"]["next"]

    apply(world, PLAIN)
    apply(world, synchronous())

    assert "no-failover" not in problems(world)
    fail(world, N1)
    assert primaries(world) == [N2]


def test_replica_that_fails_after_the_plan_prevents_the_promotion():
    world = healthy()
    session = world.state(N2).member(N2).session
    promote = Operation(
        operation_id="9.9",
        node=N2,
        session=session,
        instance="db:1",
        operation="promote",
    )

    def stall_at_the_notification(node, effect):
        if node == N3 and isinstance(effect, RunAgent):
            announced = effect.environment.get("OCF_RESKEY_CRM_meta_notify_operation")
            world.computers[N3].is_holding_back |= announced == "promote"

    world.on_effect = stall_at_the_notification
    power_off(world, N1)
    world.until(lambda: world.computers[N3].is_holding_back, within=20.0)
    world.run(3.0)
    state = world.state(N2)
    assert rejection_reason(state, promote) is None
    failed = replace(state.status.of(N3, "db"), last=None)
    state = replace(state, status=state.status.with_history(failed))
    assert rejection_reason(state, promote) == f"n2 is {LACKS} n1, n3"

    boot_without_database(world, N3)

    assert primaries(world) == []


def boot_without_database(world, node):
    power_off(world, node)
    world.on_effect = lambda _node, _effect: None
    world.computers[node].is_holding_back = False
    world.computers[node].failing.add("start")
    boot(world, node)
