"""`ConfHistory`: the configuration at each log index."""

from clusterd.raft.entry import ConfState
from clusterd.raft.snapshot import ConfHistory

FIRST = ConfState(voters=(1,))
SECOND = ConfState(voters=(1, 2))
THIRD = ConfState(voters=(1, 2, 3))


def history() -> ConfHistory:
    """Return configurations from the indexes 1, 5 and 9 on."""
    states = ConfHistory(1, FIRST)
    states.add(5, SECOND)
    states.add(9, THIRD)
    return states


def test_configuration_applies_until_the_next_change() -> None:
    states = history()

    assert [states.at(index) for index in (1, 4, 5, 8, 9, 99)] == [
        FIRST,
        FIRST,
        SECOND,
        SECOND,
        THIRD,
        THIRD,
    ]


def test_forget_before_keeps_the_configuration_at_that_index() -> None:
    states = history()

    states.forget_before(7)

    assert states.at(7) == SECOND
    assert states.at(9) == THIRD
