"""The checker itself: histories whose answer is known, and all small ones by force."""

from itertools import permutations

from hypothesis import given
from hypothesis import strategies as st

from clusterd.sim.linearizability import UNANSWERED, Operation, is_linearizable

Word = tuple[str, int]


def step(value: int, what: Word) -> int | None:
    """Act as a register: ("write", x) writes, ("read", x) must find x."""
    kind, number = what
    if kind == "write":
        return number
    return value if number == value else None


def op(kind: str, number: int, called: float, returned: float) -> Operation[Word]:
    """Return one operation."""
    return Operation(what=(kind, number), called=called, returned=returned)


def test_a_read_after_a_write_must_find_it() -> None:
    """Stale reads are what linearizability forbids."""
    write = op("write", 1, 0.0, 1.0)

    assert is_linearizable([write, op("read", 1, 2.0, 3.0)], 0, step)
    assert not is_linearizable([write, op("read", 0, 2.0, 3.0)], 0, step)


def test_operations_at_the_same_time_may_stand_in_any_order() -> None:
    """Nobody can say which was first."""
    write = op("write", 1, 0.0, 5.0)

    assert is_linearizable([write, op("read", 0, 1.0, 2.0)], 0, step)
    assert is_linearizable([write, op("read", 1, 1.0, 2.0)], 0, step)


def test_two_readers_cannot_see_two_orders() -> None:
    """Once somebody has seen the new value, the old one is gone."""
    history = [
        op("write", 1, 0.0, 9.0),
        op("read", 1, 1.0, 2.0),
        op("read", 0, 3.0, 4.0),
    ]

    assert not is_linearizable(history, 0, step)


def test_what_was_never_answered_may_come_late_or_never() -> None:
    """The request may still be on its way."""
    lost = op("write", 1, 0.0, UNANSWERED)
    old, new = op("read", 0, 5.0, 6.0), op("read", 1, 7.0, 8.0)

    assert is_linearizable([lost, old], 0, step)
    assert is_linearizable([lost, old, new], 0, step)
    assert not is_linearizable([new, lost, op("read", 0, 9.0, 10.0)], 0, step)


def test_it_cannot_take_effect_before_it_was_called() -> None:
    """Also what was never answered."""
    history = [op("read", 1, 0.0, 1.0), op("write", 1, 2.0, UNANSWERED)]

    assert not is_linearizable(history, 0, step)


def by_force(history: list[Operation[Word]]) -> bool:
    """Try every order of answered operations."""
    for order in permutations(history):
        value = 0
        for place, each in enumerate(order):
            if any(later.returned < each.called for later in order[place + 1 :]):
                break
            after = step(value, each.what)
            if after is None:
                break
            value = after
        else:
            return True
    return False


operations = st.builds(
    lambda kind, number, called, took: op(kind, number, called, called + took),
    st.sampled_from(["read", "write"]),
    st.integers(0, 2),
    st.integers(0, 6),
    st.integers(1, 4),
)


@given(st.lists(operations, max_size=5))
def test_it_agrees_with_trying_everything(history: list[Operation[Word]]) -> None:
    """On small histories every order can be tried."""
    assert is_linearizable(history, 0, step) == by_force(history)


def test_many_lost_writes_are_no_burden() -> None:
    """Equal ones are interchangeable; else this would take for ever."""
    lost = [op("write", 1, float(n), UNANSWERED) for n in range(60)]
    found = [op("read", 0, 100.0 + n, 100.5 + n) for n in range(40)]

    assert is_linearizable([*lost, *found], 0, step)
    assert not is_linearizable([*lost, *found, op("read", 2, 200.0, 201.0)], 0, step)
