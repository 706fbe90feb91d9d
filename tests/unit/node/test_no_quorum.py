"""What a node does that is cut off from the majority, by `no-quorum-policy`."""

from dataclasses import replace

import pytest

from clusterd.model.configuration import NoQuorumPolicy, Properties
from clusterd.model.membership import MemberState
from tests.unit.node.harness import N1, World, one_vip, three
from tests.unit.node.test_fencing import SWITCH


def _cut_off(policy: NoQuorumPolicy, *, has_switch: bool = False) -> World:
    """Return a cluster whose VIP's node has been cut off for a while."""
    world = three()
    plain = one_vip()
    devices = (SWITCH,) if has_switch else ()
    wanted = replace(
        plain,
        properties=Properties(no_quorum_policy=policy),
        resources=(*plain.resources, *devices),
    )
    world.configure(N1, wanted)
    world.settle()
    (holder,) = world.holders()
    world.cut.add(holder)
    world.run(10.0)
    return world


def _mend(world: World) -> None:
    world.cut.clear()
    world.run(5.0)
    world.settle()


@pytest.mark.parametrize("policy", [NoQuorumPolicy.STOP, NoQuorumPolicy.DEMOTE])
def test_what_must_exist_once_ends_with_the_lease(policy: NoQuorumPolicy) -> None:
    """The others know by when, and take over."""
    world = _cut_off(policy)
    (lost,) = world.cut

    (taker,) = world.holders()

    assert taker != lost


def test_frozen_it_goes_on_and_nobody_takes_it() -> None:
    """Whoever has it keeps it, also when all hear each other again."""
    world = _cut_off(NoQuorumPolicy.FREEZE)
    (lost,) = world.cut
    meanwhile = world.holders()
    starts = len(world.computers[lost].runs_of("start"))

    _mend(world)

    assert meanwhile == world.holders() == [lost]
    assert len(world.computers[lost].runs_of("start")) == starts, "never interrupted"
    assert _states(world) == {MemberState.ONLINE}


def test_frozen_it_moves_when_its_node_was_fenced() -> None:
    """That is the proof the others wait for."""
    world = _cut_off(NoQuorumPolicy.FREEZE, has_switch=True)
    (lost,) = world.cut

    (taker,) = world.holders()

    assert taker != lost
    assert world.computers[lost].machine is None


def test_ignored_there_may_be_two_for_a_while() -> None:
    """Rather two than none; afterwards one is left."""
    world = _cut_off(NoQuorumPolicy.IGNORE)
    both = world.holders()

    _mend(world)

    assert len(both) == 2
    assert len(world.holders()) == 1


def test_a_node_that_shall_be_fenced_is_waited_for() -> None:
    """Its guard feeds no watchdog any more; without one, a device has to do it."""
    world = _cut_off(NoQuorumPolicy.FENCE)
    (lost,) = world.cut

    told = world.computers[lost].leases[-1].exclusive

    assert list(told.values()) == ["fence"]
    assert world.holders() == [lost]


def test_another_policy_restarts_what_runs() -> None:
    """Its node would do with it what was right when it began."""
    world = _cut_off(NoQuorumPolicy.FREEZE)
    _mend(world)
    (holder,) = world.holders()
    starts = _starts(world)

    world.configure(N1, one_vip())
    world.settle()
    world.cut.add(holder)
    world.run(10.0)

    assert _starts(world) == starts + 2, "by a lease; then elsewhere"
    assert world.holders() != [holder]
    assert len(world.holders()) == 1


def _starts(world: World) -> int:
    return sum(len(each.runs_of("start")) for each in world.computers.values())


def _states(world: World) -> set[MemberState]:
    return {each.state for each in world.state(N1).members}
