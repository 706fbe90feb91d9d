"""`Freezer`: callbacks are deferred while frozen."""

from clusterd.sim.freezer import Freezer


def test_deferred_callbacks_run_in_order_on_thaw() -> None:
    freezer, done = Freezer(), list[int]()
    freezer.freeze()
    for number in (1, 2, 3):
        freezer.do(lambda number=number: done.append(number))  # type: ignore[misc]
    before = list(done)

    freezer.thaw()

    assert before == []
    assert done == [1, 2, 3]


def test_nested_freezes_need_as_many_thaws() -> None:
    freezer, done = Freezer(), list[int]()
    freezer.freeze()
    freezer.freeze()
    freezer.do(lambda: done.append(1))
    freezer.thaw()
    between = list(done)

    freezer.thaw()

    assert between == []
    assert done == [1]


def test_killed_freezer_runs_nothing() -> None:
    freezer, done = Freezer(), list[int]()
    freezer.freeze()
    freezer.do(lambda: done.append(1))

    freezer.kill()
    freezer.thaw()
    freezer.do(lambda: done.append(2))

    assert done == []
