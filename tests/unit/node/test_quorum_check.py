"""Votes that are needed, whatever the log says of who is online."""

import pytest

from clusterd.model.membership import MemberState
from clusterd.safety.timing import FAST
from clusterd.state.command import Command, RemoveMember, SetVote
from clusterd.state.reply import Accepted, Refusal, Refused
from tests.unit.node.harness import N1, N2, N3, World, three


@pytest.mark.parametrize(
    "command", [RemoveMember(node=N2), SetVote(node=N2, has_vote=False)]
)
def test_nobody_goes_while_a_dead_voter_is_still_online(command: Command) -> None:
    """Committed before the eviction, it would leave one living voter of two."""
    world = three()
    world.passes_log = False
    world.kill(N3)
    world.run(2 * FAST.loss)
    assert {each.state for each in world.state(N1).members} == {MemberState.ONLINE}

    reply = world.request(N1, command)

    assert isinstance(reply, Refused)
    assert reply.text == "without n2, 1 of 2 voters answer: no quorum"


def test_the_dead_one_can_be_removed() -> None:
    """Both others answer."""
    world = three()
    world.kill(N3)
    world.run(5.0)

    assert isinstance(world.request(N1, RemoveMember(node=N3)), Accepted)


def test_a_founder_that_is_not_online_yet_cannot_be_removed() -> None:
    """Whoever joined later would wait for its vote for ever."""
    world = World()
    world.bootstrap(N1)

    reply = world.request(N1, RemoveMember(node=N1))

    assert isinstance(reply, Refused)
    assert reply.why is Refusal.NOT_SAFE
