"""Estimated action times and resource downtime."""

from dataclasses import replace

from clusterd.policy.explain.durations import Durations
from clusterd.policy.explain.timeline import interruptions, timeline
from clusterd.policy.output.locations import locations_after
from clusterd.policy.output.simulation import execute
from clusterd.policy.world.enums import Role
from tests.unit.policy.output.builders import (
    add,
    before,
    graph_of,
    online,
    primitive,
    world,
)

MEASURED = Durations({("db", "stop"): 2.0, ("db", "start"): 5.0})


def test_action_begins_when_its_predecessors_end() -> None:
    w, n1, n2 = world(), online("n1"), online("n2")
    db = primitive("db", n1)
    stop, start = add(w, db, "stop", n1), add(w, db, "start", n2)
    before(stop, start)
    execution = execute(graph_of(stop, start))
    places = {db: {n1: Role.STARTED}}

    times = timeline(execution, MEASURED)
    (found,) = interruptions(times, places, locations_after(places, [stop, start]))

    assert (times[start].begin, times[start].end) == (2.0, 7.0)
    assert (found.resource, found.seconds, found.is_known) == (db, 7.0, True)


def test_unmeasured_action_makes_later_times_lower_bounds() -> None:
    w, n1, n2 = world(), online("n1"), online("n2")
    db, disk = primitive("db", n1), primitive("disk", n1)
    unmount, start = add(w, disk, "stop", n1), add(w, db, "start", n2)
    before(unmount, start)

    times = timeline(execute(graph_of(unmount, start)), MEASURED)

    assert not times[start].is_known
    assert times[start].end == 5.0


def test_resource_that_stays_stopped_has_no_downtime_end() -> None:
    w, n1 = world(), online("n1")
    db = primitive("db", n1)
    stop = add(w, db, "stop", n1)
    places = {db: {n1: Role.STARTED}}

    times = timeline(execute(graph_of(stop)), MEASURED)
    (found,) = interruptions(times, places, locations_after(places, [stop]))

    assert found.seconds is None


def test_running_resource_is_not_interrupted_by_a_new_monitor() -> None:
    w, n1 = world(), online("n1")
    db = primitive("db", n1)
    watch = add(w, db, "monitor", n1, interval=10_000)
    places = {db: {n1: Role.STARTED}}

    times = timeline(execute(graph_of(watch)), MEASURED)

    assert list(interruptions(times, places, places)) == []


def test_resource_on_a_lost_node_counts_as_down() -> None:
    n1 = online("n1")
    n1.online, n1.unclean = False, True
    db = primitive("db", n1)
    places = {db: {n1: Role.STARTED}}

    (found,) = interruptions({}, places, places)

    assert found.seconds is None


def test_takeover_waits_for_the_lease_of_a_lost_node() -> None:
    w, n1, n2 = world(), online("n1"), online("n2")
    n1.online, n1.unclean = False, True
    db = primitive("db", n1)
    gone, start = add(w, db, "stop", n1), add(w, db, "start", n2)
    gone.pseudo = True
    before(gone, start)
    leased = replace(MEASURED, waits={("n1", "db"): 4.0})

    times = timeline(execute(graph_of(gone, start)), leased)

    assert (times[start].begin, times[start].end) == (4.0, 9.0)
    assert times[start].is_known
