"""Promotable clones: every role is monitored, and no outdated instance is promoted."""

from dataclasses import replace

import pytest

from clusterd.api.change import Author
from clusterd.api.errors import RequestRefusedError
from clusterd.api.handlers.cib import set_constraint
from clusterd.executor.inputs import AgentExited, Noticed
from clusterd.model.membership import MemberState, Proof
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.status import Operation
from clusterd.state.command import Release
from clusterd.state.operations import rejection_reason
from tests.cluster.configured import apply, calls, loaded
from tests.cluster.databases.cluster import (
    DB,
    GROUP,
    PLAIN,
    boot,
    database,
    failed_over,
    power_off,
    primaries,
    problems,
    rate,
    refuse,
    request_move,
    status,
)
from tests.cluster.harness import N1, N2, N3, SPARSE, WALL, three

pytestmark = pytest.mark.variation_except_first


def without_a_current_instance():
    """Return a cluster in which only the former primary n1 has a score."""
    world = failed_over()
    rate(world, n3=-1000)
    power_off(world, N2, N3)
    boot(world, N1, N3)
    return world


def monitors(text):
    operations = loaded(text).primitive("db").operations
    return [
        (each.role and each.role.value, each.interval, each.enabled)
        for each in operations
        if each.name == "monitor"
    ]


@pytest.mark.parametrize(
    ("written", "expected"),
    [
        ("", [(None, 10, True), ("promoted", 11, True)]),
        ("{interval: 5s}", [(None, 5, True), ("promoted", 10, True)]),
        ("{role: promoted}", [("promoted", 10, True), ("unpromoted", 11, True)]),
        (
            "[{}, {interval: 3s, role: promoted, enabled: false}]",
            [(None, 10, True), ("promoted", 3, False)],
        ),
    ],
)
def test_each_role_gets_a_monitor_with_its_own_interval(written, expected):
    operations = f", operations: {{monitor: {written}}}" if written else ""

    assert monitors(DB.replace("OPERATIONS", operations)) == expected


def test_clone_without_roles_gets_one_monitor():
    assert monitors(PLAIN.replace(", promotable: true", "")) == [(None, 10, True)]


@pytest.mark.parametrize("text", [PLAIN, GROUP], ids=["primitive", "group"])
def test_dead_primary_is_recovered_without_configured_monitors(text):
    world = database(text, n1=10, n2=5, n3=5)
    world.computers[N1].active.clear()
    world.computers[N1].promoted.clear()

    world.run(15.0)

    assert primaries(world) == [N1]
    assert "failed earlier" in problems(world)["earlier-failure"]["text"]


UNMONITORED = "cluster: {properties: {advice: false}}\n" + PLAIN


def test_status_reports_a_role_without_a_monitor():
    found = problems(database(UNMONITORED, n1=10, n2=5, n3=5))

    assert list(found) == ["resource-unmonitored"]


@pytest.mark.parametrize("was_demoted", [False, True])
def test_process_exit_is_checked_without_a_monitor(was_demoted):
    world = database(UNMONITORED, n1=10, n2=5, n3=5)
    if was_demoted:
        rate(world, n2=20)
    computer = world.computers[N1]
    instance = computer.active.pop()
    computer.promoted.clear()

    world.feed(N1, Noticed(instance=instance, what="its last process exited"))
    world.run(2.0)

    assert computer.active == {instance}
    assert world.state(N1).status.fail_count(N1, "db").count == 1


@pytest.mark.parametrize("text", [PLAIN, GROUP], ids=["primitive", "group"])
def test_last_primary_is_promoted_after_a_power_cut_of_all_nodes(text):
    world = failed_over(text)
    power_off(world, N2, N3)
    world.computers[N1].executed.clear()

    boot(world, N1, N2, N3)

    assert primaries(world) == [N2]
    assert world.computers[N1].runs_of("promote") == []
    assert problems(world) == {}


def test_crashed_former_primary_that_cannot_be_stopped_blocks_only_itself():
    world = failed_over(PLAIN.replace("promotable", "notify: true, promotable"))
    power_off(world, N2, N3)
    refuse(world, N1, found=9)

    boot(world, N1, N2, N3)
    assert primaries(world) == [N2]
    assert problems(world)["resource-failed"]["next"].startswith("n1 is a former")

    power_off(world, N2)
    world.until(lambda: primaries(world) == [N3], within=20.0)
    (promote,) = (e for e in world.computers[N3].executed if e.action == "promote")
    active = promote.environment["OCF_RESKEY_CRM_meta_notify_active_uname"].split()
    assert (N1 in active, N3 in active) == (False, True)


INSPECTED = PLAIN.replace(", meta: {release: process}", "")
NOT_KILLED = DB.replace("OPERATIONS", ", operations: {stop: {on-fail: block}}")
TIMEOUT = "timeout"


def inspected(text=INSPECTED, evidence=ReleaseClass.PROCESS):
    """Return a cluster whose runners report evidence; n1 is the primary."""
    world = three(timing=SPARSE)
    for each in world.computers.values():
        each.evidence = evidence
    rate(world, n1=1001, n2=1000, n3=990)
    apply(world, text)
    assert primaries(world) == [N1]
    return world


def fail_primary(world, found):
    """Make n1's agent report `found` or hang, and fail to demote and stop."""
    refuse(world, N1, found)
    for action in ("monitor", "demote", "stop") if found == TIMEOUT else ():
        hung = AgentExited(run="", timed_out=True, signal=9, wall=0.0)
        world.computers[N1].faults["db", action] = hung
    rate(world, n2=2000)
    world.run(30.0)


def waits(world):
    return [each["text"] for each in status(world).get("waits", ())]


@pytest.mark.parametrize("found", [9, 8, TIMEOUT])
def test_primary_that_cannot_be_stopped_is_replaced_once_it_has_no_process(found):
    world = inspected()

    fail_primary(world, found)

    assert primaries(world) == [N2]
    assert waits(world) == []


@pytest.mark.parametrize(
    "text", [INSPECTED, NOT_KILLED], ids=["survives", "not killed"]
)
def test_primary_whose_process_is_left_is_not_replaced_and_status_says_so(text):
    world = inspected(text)
    world.computers[N1].is_unkillable = text is INSPECTED

    fail_primary(world, 9)

    assert primaries(world) == [N1]
    assert waits(world) == [
        "proof that db is not promoted on n1 (its stop left process 7 (echo))"
    ]


@pytest.mark.parametrize("notify", ["true", "false"])
def test_promotion_does_not_wait_for_the_repeated_stop_of_a_dead_primary(notify):
    world = inspected(INSPECTED.replace("promotable", f"notify: {notify}, promotable"))
    rate(world, n2=-1, n3=-1)
    dead = world.computers[N1]
    refuse(world, N1, 9)
    world.until(lambda: len(dead.runs_of("stop")) == 2, within=30.0)
    dead.hanging.add("stop")
    world.until(lambda: len(dead.runs_of("stop")) == 3, within=120.0)

    rate(world, n3=1000)

    assert primaries(world) == [N3]
    assert world.state(N3).status.of(N1, "db").pending


def test_primary_is_replaced_when_a_repeated_stop_finds_its_process_gone():
    world = inspected()
    world.computers[N1].is_unkillable = True
    fail_primary(world, 9)

    world.computers[N1].is_unkillable = False

    world.until(lambda: primaries(world) == [N2], within=120.0)


@pytest.mark.parametrize(
    ("text", "evidence"),
    [
        (INSPECTED, ReleaseClass.STOP),
        (PLAIN, ReleaseClass.STOP),
        (PLAIN.replace("release: process", "release: stop"), ReleaseClass.PROCESS),
        (PLAIN, None),
    ],
    ids=["found", "found despite the setting", "configured", "old runner"],
)
def test_primary_that_may_be_more_than_its_processes_is_not_replaced(text, evidence):
    world = inspected(text, evidence)

    fail_primary(world, 9)

    assert N2 not in primaries(world)
    assert waits(world) == ["proof that db is not promoted on n1 (its stop failed)"]


@pytest.mark.parametrize(
    ("evidence", "found", "promoted"),
    [
        (ReleaseClass.PROCESS, 9, [N2]),
        (ReleaseClass.PROCESS, TIMEOUT, []),
        (ReleaseClass.STOP, 9, []),
    ],
)
def test_primary_without_evidence_after_a_reboot_is_replaced_only_if_it_has_crashed(
    evidence, found, promoted
):
    world = inspected(evidence=evidence)
    power_off(world, N1, N2, N3)
    refuse(world, N1, 9)
    if found == TIMEOUT:  # A server that the host has started at boot may cause this.
        hung = AgentExited(run="", timed_out=True, signal=9, wall=0.0)
        world.computers[N1].faults["db", "monitor"] = hung

    boot(world, N1, N2, N3)
    rate(world, n2=2000)
    world.run(15.0)

    assert primaries(world) == promoted


def test_status_names_the_last_primary_if_neither_primary_can_start():
    world = failed_over()
    rate(world, n3=-1000)
    power_off(world, N2, N3)
    for node in (N1, N2):
        world.computers[node].failing.add("start")

    boot(world, N1, N2, N3)

    assert primaries(world) == []
    assert problems(world)["resource-failed"]["next"].startswith("n2 was promoted last")
    (clone,) = status(world)["resources"]
    assert len({each["name"] for each in clone["members"]}) == 3


@pytest.mark.parametrize("is_offline", [True, False], ids=["offline", "standby"])
def test_status_advises_no_rebuild_while_the_last_primary_is_away(is_offline):
    world = failed_over()
    rate(world, n3=-1000)
    power_off(world, N2, N3)
    world.computers[N1].failing.add("start")

    boot(world, N1, N3)
    if not is_offline:
        apply(world, attributed(n2="standby: true"))
        boot(world, N2)

    found = problems(world)
    hint = found["resource-not-promoted"]["next"]
    assert hint == "bring back the instance on n2, which was promoted last"
    if not is_offline:
        assert "keep the data on n1" in found["resource-failed"]["next"]


def test_former_primary_that_runs_as_one_and_cannot_be_stopped_blocks_promotions():
    world = failed_over()
    power_off(world, N2, N3)
    refuse(world, N1, found=8)

    boot(world, N1, N2, N3)

    assert primaries(world) == []


def test_last_primary_wins_a_tie_with_a_replica():
    world = database(n1=5, n2=5, n3=10)
    rate(world, n3=5)
    power_off(world, N1, N2, N3)

    boot(world, N1, N2, N3)

    assert primaries(world) == [N3]


def test_last_primary_is_not_promoted_against_its_agent():
    world = database(n1=10)

    rate(world, n1=-1, n2=-1)

    assert primaries(world) == []


def test_replica_of_the_last_primary_is_promoted_before_a_former_primary():
    world = failed_over()
    power_off(world, N2, N3)

    boot(world, N1, N3)

    assert primaries(world) == [N3]


def test_former_primary_waits_for_its_successor_and_status_says_so():
    world = without_a_current_instance()

    found = problems(world)["resource-not-promoted"]
    assert primaries(world) == []
    assert found["cause"] == (
        "n1: a former primary that may lack data; n3: promotion score -1000"
    )
    assert found["next"].startswith("bring back the instance on n2")
    assert found["next"].endswith("clusterctl move dbs n1 --override outdated")
    boot(world, N2)
    assert primaries(world) == [N2]


def test_confirming_that_the_successor_is_off_promotes_no_former_primary():
    world = without_a_current_instance()
    lost = world.state(N1).member(N2)

    world.request(N1, Release(node=N2, session=lost.session, proof=Proof.CONFIRMED))
    world.run(5.0)

    assert world.state(N1).member(N2).state is MemberState.OFFLINE
    assert primaries(world) == []


def test_operator_promotes_a_former_primary_only_with_an_override():
    world = without_a_current_instance()

    with pytest.raises(RequestRefusedError, match="changes that were made on n2"):
        request_move(world, N1)
    request_move(world, N1, override=("outdated",))

    assert primaries(world) == [N1]
    assert world.state(N1).status.promotion_of("dbs").outdated == (N2,)
    (move,) = (each for each in world.state(N1).history if each.kind == "move")
    assert move.text.endswith("accepting the loss of changes")


def test_override_is_not_suggested_for_a_node_that_move_would_refuse():
    world = without_a_current_instance()

    rate(world, n1=-1000)
    world.run(5.0)

    hint = problems(world)["resource-not-promoted"]["next"]
    assert "--override" not in hint
    assert "n1 cannot be promoted even with a loss of changes: promotion score" in hint


def test_log_rejects_the_promotion_of_a_former_primary():
    state = without_a_current_instance().state(N1)
    promote = Operation(
        operation_id="9.9",
        node=N1,
        session=state.member(N1).session,
        instance="db:0",
        operation="promote",
    )

    assert "former primary" in rejection_reason(state, promote)
    on_n3 = replace(promote, node=N3, session=state.member(N3).session)
    assert rejection_reason(state, on_n3) is None


def test_former_primary_that_starts_itself_as_a_primary_is_demoted():
    world = failed_over()
    rate(world, n3=-1000)
    power_off(world, N2, N3)
    instances = {f"db:{number}" for number in range(3)}
    world.computers[N1].active |= instances
    world.computers[N1].promoted |= instances

    boot(world, N1, N3)

    assert [node for node, _ in calls(world, "demote")] == [N1]
    assert world.state(N1).status.promotion_of("dbs").node == N2


def test_former_primary_may_be_promoted_after_it_has_run_as_a_replica():
    world = failed_over()
    boot(world, N1)
    assert primaries(world) == [N2]

    power_off(world, N2)

    world.until(lambda: primaries(world) == [N1], within=20.0)


def test_former_primary_that_cannot_start_stays_outdated():
    world = failed_over()
    world.computers[N1].failing.add("start")

    boot(world, N1)

    assert world.state(N1).status.promotion_of("dbs").outdated == (N1,)


@pytest.mark.parametrize("target", [N2, N3])
def test_moved_role_stays_although_the_agent_keeps_its_scores(target):
    world = database(n1=1000, n2=10, n3=1)

    request_move(world, target)
    world.run(15.0)

    assert primaries(world) == [target]
    assert [node for node, _ in calls(world, "promote")].count(N1) == 1


@pytest.mark.parametrize("scores", [{"n1": 999}, {"n2": 1}], ids=["other", "own"])
def test_scores_count_again_once_the_agent_has_updated_them(scores):
    world = database(n1=1000, n2=10, n3=1)
    request_move(world, N2)

    rate(world, **scores)

    assert primaries(world) == [N1]


@pytest.mark.parametrize(
    ("score", "why"), [(None, "no promotion score"), (-1000, "promotion score -1000")]
)
def test_move_to_an_instance_that_the_agent_rejects_is_refused(score, why):
    world = database(n1=10, n2=score, n3=5)

    with pytest.raises(RequestRefusedError, match=f"on n2: {why}"):
        request_move(world, N2)


def test_status_reports_that_no_replica_can_be_promoted():
    world = database(n1=1001, n2=-1000)

    found = problems(world)["no-failover"]
    assert found["cause"] == "n2: promotion score -1000; n3: no promotion score"
    rate(world, n3=0)
    (found,) = problems(world).values()
    assert found["text"] == "dbs runs on n2, but cannot be promoted there"
    for score in (0, "-INFINITY"):
        rate(world, n2=score)
        assert problems(world) == {}


def constrain_replicas(world, score):
    """Add a constraint for every node but n1, as DRBD's fence handler does."""
    others = {"id": "e", "attribute": "#uname", "operation": "ne", "value": "n1"}
    promoted = {"id": "r", "role": "Master", "score": score}
    rule = ["rule", promoted, [["expression", others, []]]]
    element = ["rsc_location", {"id": "outdated", "rsc": "dbs"}, [rule]]
    author = Author(name="root", wall=WALL)
    change = set_constraint(
        world.state(N1), author, name="outdated", element=element, resource=None
    )
    world.request(N1, change.commands[0])
    world.run(2.0)


def located(**scores):
    """Return a configuration with a score for the promoted role on these nodes."""
    locations = "".join(
        f"    - {{name: on-{node}, resource: dbs, role: promoted, node: {node},"
        f" score: {score}}}\n"
        for node, score in scores.items()
    )
    nodes = "nodes: {n1: {}, n2: {}, n3: {}}\n"
    return f"{PLAIN}{nodes}constraints:\n  location:\n{locations}"


@pytest.mark.parametrize(
    ("configured", "agent", "tool", "cause"),
    [
        ({}, 5, "-INFINITY", "n2, n3: excluded by constraint outdated"),
        ({}, 5, "-6", "n2, n3: excluded by constraint outdated"),
        ({}, 5, "-5", None),
        ({}, None, "1", None),
        ({"n1": 50}, None, None, "n2, n3: no promotion score"),
        ({"n1": 50}, -1000, None, "n2, n3: promotion score -1000"),
        ({"n1": 50, "n2": 10}, -11, None, "n2, n3: promotion score -11"),
        ({"n1": 50, "n2": 10}, -10, None, None),
        ({"n2": -6}, 5, None, None),
        ({"n2": -3, "n3": -3}, 5, "-2", None),
        (
            {"n2": -3, "n3": -3},
            5,
            "-3",
            "n2: excluded by constraint on-n2, outdated;"
            " n3: excluded by constraint on-n3, outdated",
        ),
    ],
)
def test_status_is_ok_exactly_if_the_scores_allow_a_failover(
    configured, agent, tool, cause
):
    text = located(**configured) if configured else PLAIN
    world = database(text, n1=10, n2=agent, n3=agent)
    if tool:
        constrain_replicas(world, tool)

    assert reported_and_real_failover(world) == (cause, cause is None)


def reported_and_real_failover(world):
    """Return the cause of `no-failover`, and whether the primary n1 is replaced."""
    assert primaries(world) == [N1]
    reported = problems(world).get("no-failover", {}).get("cause")
    power_off(world, N1)
    world.run(20.0)
    return reported, bool(primaries(world))


def colocated(score, *, as_sets=False, ip_on=None):
    """Return a configuration in which the primary follows `ip`."""
    pair = "resource: dbs, role: promoted, with: ip"
    if as_sets:
        pair = "sets: [{members: [dbs], role: promoted}, {members: [ip]}]"
    places = ", ".join(
        f"{{resource: ip, node: {node}, score: {points}}}"
        for node, points in (ip_on or {"n1": 20, "n2": 10}).items()
    )
    ip = "resources: {ip: {agent: test:Echo, meta: {release: process}}, "
    return (
        f"{PLAIN.replace('resources: {', ip)}nodes: {{n1: {{}}, n2: {{}}, n3: {{}}}}\n"
        f"constraints: {{location: [{places}],"
        f" colocation: [{{name: near, {pair}, score: {score}}}]}}\n"
    )


def attributed(**settings):
    nodes = ", ".join(f"{node}: {{{text}}}" for node, text in settings.items())
    return f"{PLAIN}nodes: {{{nodes}}}\n"


SCORE = "attributes: {master-db: '10'}"
RULED = f"rules: [{{{SCORE}}}]"
LOW = "n2, n3: promotion score -1000"
BANNED = "-INFINITY"


@pytest.mark.parametrize(
    ("text", "n2", "n3", "cause"),
    [
        (colocated(50), -1000, -1000, LOW),
        (colocated(50, as_sets=True), -1000, -1000, LOW),
        (colocated(50), -50, -50, None),
        (colocated(50, as_sets=True), None, None, None),
        (colocated(50), -1000, 0, None),
        (colocated(50), -1000, -10, "n2: promotion score -1000"),
        (colocated(50, ip_on={"n3": 500}), -1000, -10, None),
        (
            colocated(50, ip_on={"n2": 500}),
            -51,
            -10,
            "n2: promotion score -51; n3: promotion score -10",
        ),
        (
            colocated(50, ip_on={"n2": BANNED, "n3": BANNED}),
            -10,
            -10,
            "n2, n3: promotion score -10",
        ),
        (colocated("mandatory"), -1000, -1000, None),
        (colocated("mandatory"), BANNED, 5, "n2: promotion score -1000000"),
        (
            colocated(-50, ip_on={"n2": 500}),
            5,
            -1,
            "n2: excluded by constraint near; n3: promotion score -1",
        ),
        (attributed(n1=SCORE), None, None, "n2, n3: no promotion score"),
        (attributed(n2=SCORE), None, None, None),
        (attributed(n2=SCORE), -1000, -1000, LOW),
        (attributed(n2=RULED), None, None, None),
    ],
)
def test_status_counts_colocations_and_configured_attributes(text, n2, n3, cause):
    world = database(text, n1=100, n2=n2, n3=n3)

    assert reported_and_real_failover(world) == (cause, cause is None)


def test_move_to_a_replica_that_a_constraint_excludes_is_refused():
    world = database(located(n2=-100), n1=10, n2=5)

    with pytest.raises(RequestRefusedError, match="excluded by constraint on-n2"):
        request_move(world, N2)


def test_replica_that_the_operator_keeps_unpromoted_is_no_failover_target():
    ban = "{resource: dbs, role: promoted, avoids: n2, score: mandatory}"
    text = f"{PLAIN}nodes: {{n2: {{}}}}\nconstraints: {{location: [{ban}]}}\n"

    world = database(text, n1=10, n2=5)

    assert problems(world)["no-failover"]["cause"] == "n3: no promotion score"


def test_primary_without_a_replica_is_reported_although_standby_is_deliberate():
    world = database(n1=10, n2=5, n3=5)

    apply(world, attributed(n2="standby: true"))
    assert problems(world) == {}

    apply(world, attributed(n2="standby: true", n3="standby: true"))
    assert problems(world)["no-failover"]["cause"].startswith("no replica runs")


def test_scores_from_constraints_count_as_a_failover_target():
    world = database(located(n1=20, n2=10))

    assert problems(world) == {}
    request_move(world, N2)
    assert N2 in [node for node, _ in calls(world, "promote")]


def test_deleted_clone_leaves_no_record():
    world = database(n1=10)
    assert world.state(N2).status.promotion_of("dbs").node == N1

    apply(world, "resources: {}\n")

    assert world.state(N2).status.promotions == ()


def test_status_does_not_blame_the_network_for_a_node_that_has_just_lost_power():
    world = database(PLAIN, n1=1001, n2=1000, n3=990)

    power_off(world, N1)
    world.until(lambda: "node-unheard" in problems(world), within=10.0)

    found = problems(world)["node-unheard"]
    assert found["text"] == "n2 receives no heartbeats from n1"
    assert found["cause"].startswith("n1 has just stopped, or")
