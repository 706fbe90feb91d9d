"""A guard that answers only after its node was admitted."""

from clusterd.node.inputs import GuardAttached
from tests.unit.node.pretend import N1, N2, three


def test_the_log_learns_of_the_watchdog_within_the_session() -> None:
    """Others must wait for the reset, and not let the node in again just before it."""
    world = three()

    world.feed(N2, GuardAttached(has_filter=False, forfeited=0, watchdog=5.0))
    world.run(1.0)

    member = world.state(N1).member(N2)
    assert member is not None
    assert (member.session, member.watchdog) == (1, 5.0)
