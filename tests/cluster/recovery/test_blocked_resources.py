"""A resource that an error blocks is waited for, and causes no reset or fencing."""

import pytest

from clusterd.executor.inputs import AgentExited
from clusterd.model.drain import SERVICE_STOP
from clusterd.model.guard_rule import GuardRule, ResetRule
from clusterd.model.membership import MemberState, Proof, ResetAbility
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import GuardAttached
from clusterd.state.command import CleanUp, Finalize, Forget, Release, SetHold
from clusterd.state.formats import FORMAT, FORMAT_5
from clusterd.state.held_resources import release_bound, unfreezable_resources
from tests.cluster.configured import apply, loaded
from tests.cluster.databases.cluster import rate
from tests.cluster.harness import N1, N2, N3, WALL, three
from tests.cluster.pairs import power_off, problems, shut_down, status

pytestmark = pytest.mark.variation_except_first

NODES = (N1, N2, N3)
ECHO = "agent: test:Echo, operations: {stop: {timeout: 5s}}"
MISTAKES = {"probe": ("monitor", "stop"), "start": ("start", "stop")}


def site(*lines, on_n3=(), more=""):
    places = ", ".join(f"{{resource: {e}, node: n3, score: 100}}" for e in on_n3)
    return (
        f"nodes: {{n3: {{}}}}\nconstraints: {{location: [{places}]}}\n"
        f"resources: {{{', '.join(lines)}}}\n{more}"
    )


def cluster(log_format=FORMAT, watchdog=0.0, ability=ResetAbility.READY):
    world = three(log_format=log_format)
    for node in NODES:
        guard = GuardAttached(
            has_filter=False,
            forfeited=0,
            watchdog=watchdog,
            reset_ability=ability,
        )
        world.feed(node, guard)
    world.run(1.0)
    return world


def break_agent(world, name, actions, nodes=NODES, code=6):
    for node in nodes:
        for action in actions:
            world.computers[node].faults[name, action] = AgentExited(
                run="", status=code
            )


def rule(world, node, name):
    return world.computers[node].leases[-1].exclusive.get(name)


def runs_on(world, name):
    return [e for e in (N1, N2) if name in world.computers[e].active]


TYPO = f"typo: {{{ECHO}}}"
APP = f"app: {{{ECHO}, meta: {{release: stop}}}}"
SWITCH = "switch: {agent: 'fence:fence_x', params: {pcmk_host_list: n1 n2 n3}}"


@pytest.mark.parametrize("mistake", MISTAKES)
def test_mistake_is_out_of_the_lease_and_goes_with_its_configuration(mistake):
    world = cluster()
    break_agent(world, "typo", MISTAKES[mistake])

    apply(world, site(TYPO, on_n3=["typo"]))

    assert rule(world, N3, "typo") == GuardRule.SUSPENDED
    assert {rule(world, e, "typo") for e in NODES} <= {GuardRule.SUSPENDED, None}
    assert not unfreezable_resources(world.state(N1), N3)
    assert problems(world, N1)

    apply(world, site())

    assert not world.state(N1).status.history
    assert not problems(world, N1)


@pytest.mark.variation
@pytest.mark.parametrize("mistake", MISTAKES)
def test_time_releases_everything_on_a_lost_node_but_the_mistake(mistake):
    world = cluster()
    break_agent(world, "typo", MISTAKES[mistake], [N3])
    database = "clones: {dbs: {resource: db, promotable: true, notify: true}}"
    lines = (TYPO, APP, f"db: {{{ECHO}, meta: {{release: process}}}}")
    rate(world, n1=200, n2=100, n3=300)
    apply(world, site(*lines, on_n3=["typo", "app"], more=database))
    assert world.computers[N3].promoted

    world.kill(N3)
    world.run(60.0)

    assert runs_on(world, "app")
    assert world.computers[N1].promoted
    assert not runs_on(world, "typo")
    session = world.state(N1).member(N3).session
    world.request(N1, Release(node=N3, session=session, proof=Proof.CONFIRMED))
    world.until(lambda: runs_on(world, "typo"))


@pytest.mark.variation
@pytest.mark.parametrize("mistake", MISTAKES)
def test_lost_node_is_not_fenced_for_a_mistake_or_for_its_removal(mistake):
    world = cluster()
    break_agent(world, "typo", MISTAKES[mistake])
    apply(world, site(TYPO, SWITCH, on_n3=["typo"]))

    world.kill(N3)
    world.run(30.0)
    assert world.state(N1).member(N3).state is MemberState.LOST
    world.configure(N1, loaded(site(SWITCH)))
    world.run(30.0)

    # An attempted start is remembered, since it may return under another name.
    is_lost = world.state(N1).member(N3).state is MemberState.LOST
    assert is_lost is (mistake == "start")
    assert not world.state(N1).fencings
    world.start(N3)
    world.until(lambda: not problems(world, N1), 30.0)


def with_failed_stop(log_format=FORMAT):
    world = cluster(log_format)
    apply(world, site(APP, on_n3=["app"]))
    break_agent(world, "app", ["stop"], [N3])
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N3)))
    world.run(0.5)
    return world


def test_recorded_failed_stop_is_waited_for_instead_of_a_reset():
    world = with_failed_stop()
    assert rule(world, N3, "app") == GuardRule.SUSPENDED

    world.kill(N3)
    world.run(60.0)

    assert not runs_on(world, "app")


def test_removed_resource_that_has_run_still_needs_its_stop():
    world = with_failed_stop()
    break_agent(world, "app", ["monitor"], [N3])
    for _ in range(2):  # The second cleanup gives up the parameters of the start.
        world.request(N1, CleanUp())
        world.run(0.5)

    apply(world, site())

    assert world.state(N1).status.of(N3, "app") is not None
    assert problems(world, N1)


def test_probe_that_finds_it_running_restores_the_reset_before_the_bound():
    world = with_failed_stop()
    world.computers[N3].hanging.add("monitor")
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.PIN, node=N3, resource="app")))

    world.request(N1, CleanUp())
    world.run(0.5)

    probe = world.computers[N3].runs_of("monitor")[-1]
    assert world.computers[N3].lease_at[probe].stops["app"].reset
    world.kill(N3)
    world.run(60.0)
    assert not runs_on(world, "app")


def test_format_5_resets_and_status_says_so():
    world = with_failed_stop(FORMAT_5)

    lease = world.computers[N3].leases[-1]
    assert lease.stops["app"].reset is ResetRule.UNLESS_STOPPED
    assert problems(world, N1)["reset-expected"]["hosts"] == [N3]
    assert "reset-expected" not in problems(with_failed_stop(), N1)


@pytest.mark.parametrize("has_mount", [False, True])
def test_watchdog_covers_a_mistake_only_if_something_else_starves_it(has_mount):
    world = cluster(watchdog=5.0)
    break_agent(world, "typo", MISTAKES["probe"])
    lines = [f"{e}: {{{ECHO}, meta: {{release: fence}}}}" for e in ("typo", "mount")]

    apply(world, site(*lines[: 1 + has_mount], on_n3=["mount"] * has_mount))

    state = world.state(N1)
    assert rule(world, N3, "typo") == GuardRule.SUSPENDED
    bound = release_bound(state, state.member(N3), ReleaseClass.FENCE)
    assert (bound is not None) is has_mount


def fencings(world):
    return [each.target for each in world.state(N1).fencings]


@pytest.mark.variation
@pytest.mark.parametrize("mistake", MISTAKES)
def test_group_fails_over_up_to_its_mistaken_member(mistake):
    world = cluster()
    db = f"db: {{{ECHO}, meta: {{release: process}}}}"
    apply(world, site(db, on_n3=["g"], more="groups: {g: {members: [db]}}"))
    break_agent(world, "typo", MISTAKES[mistake])
    apply(world, site(db, TYPO, on_n3=["g"], more="groups: {g: {members: [db, typo]}}"))
    assert "db" in world.computers[N3].active

    world.kill(N3)
    world.run(60.0)

    assert runs_on(world, "db")
    assert not runs_on(world, "typo")


def with_half_start():
    """`app` has failed to start and to stop on n3, which is then cut off."""
    world = cluster()
    break_agent(world, "app", MISTAKES["start"], [N3], code=1)
    apply(world, site(APP, on_n3=["app"]))
    world.cut.add(N3)
    return world


@pytest.mark.variation
@pytest.mark.parametrize("command", [CleanUp(), Forget(node=N3, instance="app")])
def test_forgotten_failure_stays_blocked_until_the_node_has_probed(command):
    world = with_half_start()

    world.request(N1, command)
    world.run(60.0)

    assert rule(world, N3, "app") == GuardRule.SUSPENDED
    assert not runs_on(world, "app")


@pytest.mark.variation
def test_renamed_resource_waits_for_the_failed_start_of_its_old_name():
    world = with_half_start()
    world.run(3.0)

    world.configure(N1, loaded(site(APP.replace("app", "other"))))
    world.run(60.0)

    assert not runs_on(world, "other")
    assert status(world, N1)["activity"] == "recovering"


@pytest.mark.variation
def test_removed_failed_start_on_a_lost_node_keeps_nothing_recovering():
    world = with_half_start()
    world.run(30.0)
    assert status(world, N1)["activity"] == "recovering"

    world.configure(N1, loaded(site()))
    world.run(30.0)

    assert [status(world, e)["activity"] for e in (N1, N2)] == ["stable"] * 2
    assert problems(world, N1)["node-down"]["text"] == "node n3 is lost"

    world.configure(N1, loaded(site(APP.replace("app", "other"))))
    world.run(30.0)

    assert not runs_on(world, "other")
    assert status(world, N1)["activity"] == "recovering"


def test_removed_resource_that_has_run_on_a_lost_node_is_still_waited_for():
    world = cluster()
    apply(world, site(APP.replace("release: stop", "release: fence"), on_n3=["app"]))
    world.kill(N3)
    world.run(30.0)

    world.configure(N1, loaded(site()))
    world.run(30.0)

    assert status(world, N1)["activity"] == "recovering"


@pytest.mark.variation
@pytest.mark.parametrize("event", ["cleanup", "reboot", "maintenance"])
def test_mistake_is_still_no_reason_to_fence_after(event):
    world = cluster()
    break_agent(world, "typo", MISTAKES["probe"], code=1)
    if event == "maintenance":
        on = "cluster: {properties: {maintenance: true}}"
        apply(world, site(TYPO, SWITCH, more=on))
    apply(world, site(TYPO, SWITCH))
    if event == "cleanup":
        world.request(N1, CleanUp())
    if event == "reboot":
        power_off(world, N3)
        world.run(5.0)
        world.start(N3)
    world.run(20.0)
    assert rule(world, N3, "typo") == GuardRule.SUSPENDED

    world.kill(N3)
    world.run(30.0)

    assert not fencings(world)


def test_finalize_takes_an_earlier_mistake_out_of_the_lease():
    world = cluster(FORMAT_5)
    break_agent(world, "typo", MISTAKES["probe"])
    apply(world, site(TYPO))
    assert rule(world, N3, "typo") != GuardRule.SUSPENDED

    world.request(N1, Finalize(format=FORMAT, version="0.6.0", wall=WALL))
    world.run(1.0)

    assert rule(world, N3, "typo") == GuardRule.SUSPENDED
    apply(world, site())
    assert not world.state(N1).status.history


def test_removal_releases_a_node_that_was_lost_during_the_stop_of_a_mistake():
    world = cluster()
    break_agent(world, "typo", MISTAKES["probe"])
    apply(world, site(TYPO))
    world.computers[N3].hanging.add("stop")
    del world.computers[N3].faults["typo", "stop"]
    world.until(lambda: world.state(N1).status.of(N3, "typo").pending, 30.0)
    world.kill(N3)
    world.run(30.0)

    world.configure(N1, loaded(site()))
    world.run(5.0)

    assert world.state(N1).member(N3).state is MemberState.OFFLINE


def test_watchdog_covers_a_mistake_beside_a_mount_that_the_node_has_found():
    world = cluster(watchdog=5.0)
    for node in NODES:
        world.computers[node].evidence = ReleaseClass.FENCE
    mount = f"mount: {{{ECHO}}}"
    apply(world, site(mount, on_n3=["mount"]))
    break_agent(world, "typo", MISTAKES["probe"])
    apply(world, site(mount, TYPO, on_n3=["mount"]))

    world.kill(N3)

    world.until(lambda: runs_on(world, "mount"), 90.0)


@pytest.mark.parametrize(
    ("release", "ability", "is_fenced"),
    [
        ("stop", ResetAbility.READY, False),
        ("fence", ResetAbility.READY, False),
        ("stop", ResetAbility.NO_OPTION, True),
    ],
)
def test_service_stop_is_fenced_only_if_nothing_enforces_the_stop(
    release, ability, is_fenced
):
    world = cluster(ability=ability)
    app = f"app: {{{ECHO}, meta: {{release: {release}}}}}"
    apply(world, site(app, SWITCH, on_n3=["app"]))
    world.computers[N3].hanging.add("stop")
    drain = Hold(
        kind=HoldKind.STANDBY, node=N3, message=SERVICE_STOP, until_reboot=True
    )
    world.request(N1, SetHold(hold=drain))

    shut_down(world, N3)
    world.run(5.0)

    assert bool(fencings(world)) is is_fenced
