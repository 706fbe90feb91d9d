"""Resource locations before and after a transition."""

from clusterd.policy.output.locations import current_locations, locations_after
from clusterd.policy.world.enums import Role
from tests.unit.policy.output.builders import add, online, primitive, world


def test_migration_ends_on_target() -> None:
    w, one, two = world(), online("n1"), online("n2")
    vm = primitive("vm", one)
    steps = [
        add(w, vm, "migrate_to", one),
        add(w, vm, "migrate_from", two),
        add(w, vm, "stop", one),
    ]

    after = locations_after({vm: {one: Role.STARTED}}, steps)

    assert after == {vm: {two: Role.STARTED}}


def test_promotable_instance_is_promoted_or_unpromoted() -> None:
    w, one = world(), online("n1")
    db = primitive("db")
    db.promotable = True
    start, promote = add(w, db, "start", one), add(w, db, "promote", one)
    demote = add(w, db, "demote", one)

    assert locations_after({db: {}}, [start]) == {db: {one: Role.UNPROMOTED}}
    assert locations_after({db: {}}, [start, promote]) == {db: {one: Role.PROMOTED}}
    assert locations_after({db: {}}, [start, promote, demote]) == {
        db: {one: Role.UNPROMOTED}
    }


def test_fencing_host_clears_its_guests() -> None:
    w, host, guest = world(), online("host"), online("guest")
    vm, inside = primitive("vm", host), primitive("inside", guest)
    guest.connection = primitive("guest", host)
    guest.connection.launcher = vm
    fencing = add(w, None, "stonith", host)
    fencing.fence_mode = "reboot"

    after = locations_after(
        {vm: {host: Role.STARTED}, inside: {guest: Role.STARTED}}, [fencing]
    )

    assert after == {vm: {}, inside: {}}


def test_unfencing_stops_nothing() -> None:
    w, one = world(), online("n1")
    rsc = primitive("rsc", one)
    fencing = add(w, None, "stonith", one)
    fencing.fence_mode = "on"

    assert locations_after({rsc: {one: Role.STARTED}}, [fencing]) == {
        rsc: {one: Role.STARTED}
    }


def test_active_resource_with_stopped_role_counts_as_started() -> None:
    """ACT-121: a dangling migration source has a process but no role."""
    w, one = world(), online("n1")
    rsc = primitive("rsc", one)
    rsc.role = Role.STOPPED
    w.resources = [rsc]

    assert current_locations(w) == {rsc: {one: Role.STARTED}}
