"""When a node lets its guard reset the host, and what the cluster says about that."""

import pytest

from clusterd.model.guard_rule import ResetRule, ResetWaiver
from clusterd.model.membership import MemberState, Proof, ResetAbility
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import GuardAttached, GuardOverdue, ReleaseRequested
from clusterd.safety.timing import BOUNDS
from clusterd.state.command import (
    CleanUp,
    Clear,
    Finalize,
    Release,
    ReportReset,
    ReportStops,
    SetHold,
)
from clusterd.state.formats import FORMAT, FORMAT_4
from clusterd.state.held_resources import release_bound
from clusterd.state.reply import Refused
from clusterd.views.checklist import checklist_advice
from clusterd.views.protection import protection_documents
from clusterd.views.protection_text import summaries
from tests.cluster.configured import apply
from tests.cluster.fencing.site import problems
from tests.cluster.harness import N1, N2, N3, WALL, three

pytestmark = pytest.mark.variation_except_first

ROUTE = """\
cluster: {properties: {PROPERTY}}
nodes: {n3: {}}
constraints: {location: [{resource: route, node: n3, score: 100}]}
resources:
  route: {meta: {release: stop}, RESOURCE}
"""
ECHO = "agent: test:Echo, operations: {stop: {timeout: 5s}}"
READY = ResetAbility.READY


def cluster(setting=None, ability=READY, began_with=FORMAT, resource=ECHO):
    world = three(log_format=began_with)
    world.request(N1, Finalize(format=FORMAT, version="1"))
    for node in (N1, N2, N3):
        world.feed(
            node, GuardAttached(has_filter=False, forfeited=0, reset_ability=ability)
        )
    line = "" if setting is None else f"self-reset: {setting}"
    apply(world, ROUTE.replace("PROPERTY", line).replace("RESOURCE", resource))
    return world


def last_lease(world):
    return world.computers[N3].leases[-1]


def holder(world):
    return world.state(N1).member(N3)


@pytest.mark.parametrize(
    ("began_with", "setting", "ability", "cause", "warns"),
    [
        (FORMAT, None, READY, "", False),
        (FORMAT, False, READY, "`self-reset` is off", False),
        (FORMAT_4, None, READY, "`self-reset` is off", False),
        (FORMAT_4, True, READY, "", False),
        (FORMAT, None, ResetAbility.NO_OPTION, "without `--self-reset`", False),
        (FORMAT, True, ResetAbility.NO_OPTION, "without `--self-reset`", True),
        (FORMAT, None, ResetAbility.NO_CAPABILITY, "CAP_SYS_BOOT", True),
        (FORMAT_4, True, ResetAbility.OLD_GUARD, "too old", True),
    ],
)
def test_guard_gets_a_reset_rule_or_the_operator_is_told_why_not(
    began_with, setting, ability, cause, warns
):
    world = cluster(setting, ability, began_with)
    protection = protection_documents(world.state(N1), "")
    ((text, advice),) = summaries(protection)
    checks = dict(checklist_advice(world.state(N1), protection, WALL))

    rule = last_lease(world).stops["route"].reset
    assert rule is (ResetRule.NEVER if cause else ResetRule.UNLESS_STOPPED)
    assert text.endswith("it can run twice" if cause else "the node resets itself")
    assert cause in advice
    assert ("self-reset" in checks) is bool(cause)
    assert [e["kind"] for e in problems(world)] == ["self-reset-unusable"] * warns


def test_ignored_stop_failure_gets_no_reset_rule():
    world = cluster(resource=ECHO.replace("timeout: 5s", "on-fail: ignore"))

    assert last_lease(world).stops["route"].reset is ResetRule.NEVER


def test_power_cut_fails_over_after_the_time_for_a_reset():
    world = cluster()
    bound = release_bound(world.state(N1), holder(world), ReleaseClass.STOP)

    world.kill(N3)
    world.run(30.0)

    assert bound == BOUNDS.stop_startup + 5.0 + BOUNDS.process + BOUNDS.self_reset
    assert world.computers[N1].active or world.computers[N2].active
    late = ReportStops(node=N3, session=holder(world).session, is_overdue=True)
    assert isinstance(world.request(N1, late), Refused)


def with_overdue_stop():
    world = cluster()
    world.computers[N3].is_guard_frozen = True
    world.feed(N3, ReleaseRequested())
    world.run(2.0)
    assert last_lease(world).waiver is ResetWaiver.NONE
    world.feed(N3, GuardOverdue(session=holder(world).session))
    world.until(lambda: last_lease(world).waiver is ResetWaiver.FINAL)
    return world


def test_time_releases_nothing_after_the_reset_was_waived():
    world = with_overdue_stop()
    session = holder(world).session

    world.kill(N3)
    world.run(30.0)

    assert holder(world).state is MemberState.LOST
    assert not any(world.computers[each].active for each in (N1, N2))
    for command in (
        Clear(node=N3, session=session, release=ReleaseClass.STOP),
        Release(node=N3, session=session, proof=Proof.LEASE),
    ):
        assert isinstance(world.request(N1, command), Refused)
    world.request(N1, Release(node=N3, session=session, proof=Proof.CONFIRMED))
    world.until(lambda: world.computers[N1].active or world.computers[N2].active)


def test_lease_in_the_next_session_ends_the_wait_and_the_waiver():
    world = with_overdue_stop()

    world.computers[N3].is_guard_frozen = False
    world.until(lambda: not holder(world).overdue_session)

    assert holder(world).state is MemberState.ONLINE
    assert last_lease(world).session == holder(world).session
    assert last_lease(world).waiver is ResetWaiver.NONE


def test_repeated_report_of_a_reset_gives_one_history_entry():
    world = three()

    for _ in range(2):
        world.request(N3, ReportReset(node=N3, resources=("route",), wall=WALL))

    (entry,) = (e for e in world.state(N1).history if e.kind == "self-reset")
    assert entry.text.startswith("n3 reset itself: route did not stop")


def report_reset(world, wall, node=N3):
    errors = {"route": "failed with exit code 1: no gateway"}
    world.request(
        N1, ReportReset(node=node, resources=("route",), wall=wall, errors=errors)
    )
    world.run(1.0)


def places(world):
    return [name for name, each in world.computers.items() if each.active]


@pytest.mark.parametrize(
    ("apart", "is_limited"), [(100.0, True), (4000.0, False), (2.0, False)]
)
def test_second_reset_in_an_hour_ends_the_starts_until_a_cleanup(apart, is_limited):
    world = cluster()
    for node, wall in ((N1, WALL - apart), (N2, WALL)):
        report_reset(world, wall, node)

    assert places(world) == [N3]
    (found,) = problems(world)
    assert found["kind"] == "caused-reset"
    assert "no gateway" in found["cause"]
    assert (found["severity"] == "error") is is_limited
    world.request(N1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N3)))
    world.run(5.0)
    assert bool(places(world)) is not is_limited

    world.request(N1, CleanUp(resource="route"))
    world.until(lambda: places(world))
    assert "caused-reset" not in [each["kind"] for each in problems(world)]


def test_reset_for_class_fence_is_explained_and_not_counted():
    world = cluster()
    report = ReportReset(node=N3, resources=("route",), wall=WALL, is_class_fence=True)

    world.request(N3, report)

    assert "of release class `fence`" in world.state(N1).history[-1].text
    assert not world.state(N1).status.resets
