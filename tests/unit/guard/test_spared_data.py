"""A lost lease kills no replica, and no server whose data is in memory."""

from dataclasses import replace

import pytest

from clusterd.guard.release import POLL_INTERVAL, REPLICA_STOP_MAX
from clusterd.host.helpers.guard_protocol import (
    Lease,
    parse_stops,
    stops_object,
)
from clusterd.model.guard_rule import StopStep
from tests.unit.guard.fake_kernel import (
    FakeKernel,
    after,
    events,
    make_enforcer,
    restarted,
)

PRIMARY = StopStep(stop_timeout=5.0, within=5.0)
REPLICA = replace(PRIMARY, is_replica=True)
IN_MEMORY = replace(PRIMARY, has_data_in_memory=True)


def renewal(step, until=101.0, rule="process", **more):
    return Lease(
        until=until, session=1, exclusive={"db": rule}, stops={"db": step}, **more
    )


def lease_ended(step, kernel=None, **more):
    kernel = kernel or FakeKernel()
    kernel.records = {"db": 1}
    enforcer = make_enforcer(kernel)
    enforcer.handle(renewal(step, **more))
    after(1.0, kernel, enforcer)
    return kernel, enforcer


def actions(kernel):
    verbs = ("kill", "teardown", "disconnect", "thaw")
    return [each.split()[0] for each in kernel.log if each.startswith(verbs)]


@pytest.mark.parametrize(
    ("step", "first"), [(REPLICA, []), (IN_MEMORY, ["disconnect"])]
)
def test_stop_gets_its_time_before_the_kill(step, first):
    kernel, enforcer = lease_ended(step)

    after(5.9, kernel, enforcer)
    assert actions(kernel) == [*first, "teardown"]

    after(0.2, kernel, enforcer)
    assert actions(kernel) == [*first, "teardown", "kill"]


@pytest.mark.parametrize("step", [REPLICA, IN_MEMORY])
def test_what_the_stop_has_left_is_killed_before_the_release(step):
    kernel, enforcer = lease_ended(step)
    assert events(enforcer) == []

    kernel.end_teardown()
    after(POLL_INTERVAL, kernel, enforcer)

    assert (actions(kernel)[-1], events(enforcer)) == ("kill", ["released"])


def test_server_that_cannot_be_disconnected_is_killed_at_once():
    kernel, _ = lease_ended(IN_MEMORY, FakeKernel(can_disconnect=False))

    assert actions(kernel) == ["kill", "teardown"]


def test_failed_disconnection_does_not_end_another_replica():
    kernel = FakeKernel(can_disconnect=False, records={"db": 1, "other": 1})
    enforcer = make_enforcer(kernel)
    stops = {"db": IN_MEMORY, "other": REPLICA}
    rules = dict.fromkeys(stops, "process")
    enforcer.handle(Lease(until=101.0, session=1, exclusive=rules, stops=stops))

    after(1.0, kernel, enforcer)

    assert [each for each in kernel.log if each.startswith("kill")] == ["kill db"]


@pytest.mark.parametrize("has_data_in_memory", [False, True])
def test_only_data_in_memory_delays_the_release_for_long(has_data_in_memory):
    step = replace(REPLICA, within=100.0, has_data_in_memory=has_data_in_memory)
    kernel, enforcer = lease_ended(step)

    after(REPLICA_STOP_MAX + 1.1, kernel, enforcer)

    assert ("kill" in actions(kernel)) is not has_data_in_memory


def test_frozen_primary_is_thawed_only_after_it_is_disconnected():
    kernel, enforcer = lease_ended(IN_MEMORY, freeze_until=103.0)
    assert (kernel.frozen, actions(kernel)) == ({"db"}, [])

    after(2.0, kernel, enforcer)

    assert actions(kernel) == ["disconnect", "thaw", "teardown"]


def test_release_query_without_a_history_spares_the_replica():
    kernel, enforcer = lease_ended(REPLICA)

    enforcer.handle(renewal(PRIMARY, until=100.0, sent=101.0, asked=101.0))

    assert actions(kernel) == ["teardown"]


@pytest.mark.parametrize(
    ("step", "force"), [(PRIMARY, "kill"), (IN_MEMORY, "disconnect")]
)
def test_late_lease_that_allowed_a_promotion_ends_the_former_replica(step, force):
    kernel, enforcer = lease_ended(replace(step, is_replica=True))

    enforcer.handle(renewal(step, until=103.0, sent=100.9))

    assert actions(kernel) == ["teardown", force]


def test_superseded_lease_that_allowed_a_promotion_counts():
    kernel = FakeKernel(records={"db": 1})
    enforcer = make_enforcer(kernel)
    enforcer.handle(renewal(REPLICA))
    kernel.now = 105.0  # The guard was frozen.

    enforcer.track_lease(renewal(PRIMARY, until=103.0, sent=100.5))
    enforcer.handle(renewal(PRIMARY, until=103.0, sent=104.0))

    assert actions(kernel) == ["kill", "teardown"]


def test_restarted_guard_keeps_the_data_in_memory():
    kernel, _ = lease_ended(IN_MEMORY)

    restarted(kernel)

    assert "kill" not in actions(kernel)


def test_prerequisite_is_disconnected_when_its_deferral_ends():
    kernel, enforcer = lease_ended(replace(IN_MEMORY, deferral=2.0, within=7.0))
    assert actions(kernel) == ["teardown"]

    after(3.1, kernel, enforcer)

    assert actions(kernel) == ["teardown", "disconnect"]


@pytest.mark.parametrize("step", [REPLICA, IN_MEMORY])
def test_steps_survive_their_encoding(step):
    assert parse_stops(stops_object({"db": step})) == {"db": step}
