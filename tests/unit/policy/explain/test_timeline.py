"""When steps begin, and who does not serve meanwhile."""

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


def test_a_step_begins_when_what_it_waits_for_has_ended() -> None:
    """Stop here, start there: seven seconds without it."""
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


def test_what_was_never_measured_makes_a_guess_of_all_after_it() -> None:
    """It takes at least as long as the rest."""
    w, n1, n2 = world(), online("n1"), online("n2")
    db, disk = primitive("db", n1), primitive("disk", n1)
    unmount, start = add(w, disk, "stop", n1), add(w, db, "start", n2)
    before(unmount, start)

    times = timeline(execute(graph_of(unmount, start)), MEASURED)

    assert not times[start].is_known
    assert times[start].end == 5.0


def test_what_does_not_come_back_has_no_end() -> None:
    """`None` is not zero seconds."""
    w, n1 = world(), online("n1")
    db = primitive("db", n1)
    stop = add(w, db, "stop", n1)
    places = {db: {n1: Role.STARTED}}

    times = timeline(execute(graph_of(stop)), MEASURED)
    (found,) = interruptions(times, places, locations_after(places, [stop]))

    assert found.seconds is None


def test_whoever_goes_on_is_not_interrupted() -> None:
    """A monitor that begins anew is no reason."""
    w, n1 = world(), online("n1")
    db = primitive("db", n1)
    watch = add(w, db, "monitor", n1, interval=10_000)
    places = {db: {n1: Role.STARTED}}

    times = timeline(execute(graph_of(watch)), MEASURED)

    assert list(interruptions(times, places, places)) == []


def test_on_a_lost_node_nothing_serves() -> None:
    """Although nobody knows whether it runs."""
    n1 = online("n1")
    n1.online, n1.unclean = False, True
    db = primitive("db", n1)
    places = {db: {n1: Role.STARTED}}

    (found,) = interruptions({}, places, places)

    assert found.seconds is None


def test_nobody_takes_over_before_the_lease_of_a_lost_node_is_over() -> None:
    """Without a fence device that is what the outage mostly consists of."""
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
