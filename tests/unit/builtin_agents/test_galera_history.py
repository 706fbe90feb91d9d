"""A Galera member joins only if the cluster is known to have all its commits."""

import pytest

from clusterd.builtin_agents.galera.election import Position
from clusterd.builtin_agents.galera.history import (
    BOOTSTRAPS_MAX,
    Bootstrap,
    describe_divergence,
    extend,
    format_history,
    parse_history,
)

OURS = "c92f52e7-f9e9-11f1-bf8b-2eef33ac17cd"
THEIRS = "bda8ed4a-f9e9-11f1-a9b7-631e8f39996e"
AT_10 = Bootstrap("a", OURS, 10, ("n1", "n2", "n3"))
AT_20 = Bootstrap("b", OURS, 20, ("n1", "n2"))
AT_15 = Bootstrap("c", OURS, 15, ("n3",))
AHEAD = Bootstrap("ahead", OURS, -1)


def is_refused(seqno, own, history, uuid=OURS):
    position = Position(OURS, seqno)
    return bool(describe_divergence("n3", position, own, uuid=uuid, history=history))


@pytest.mark.parametrize(
    ("own", "history", "highest"),
    [
        ([], [AT_10], 10),
        ([], [AT_10, AT_20], 10),
        ([AT_10], [AT_10, AT_20], 20),
        ([AT_10, AT_15], [AT_10, AT_20], 15),
        ([AT_10, AT_20], [AT_10], 20),
        (None, [AT_10, AT_20], 20),
    ],
)
def test_data_may_reach_to_the_first_bootstrap_that_differs(own, history, highest):
    assert not is_refused(highest, own, history)
    assert is_refused(highest + 1, own, history)


@pytest.mark.parametrize(
    ("own", "history"),
    [
        ([], []),
        ([AT_10], [AT_10]),
        ([AT_10, AT_20], [AT_20]),
        (None, [AT_10]),
        ([AT_10], []),
    ],
)
def test_data_of_the_same_history_joins_at_any_position(own, history):
    assert not is_refused(999, own, history)


def test_another_uuid_joins_only_if_the_cluster_has_continued_it():
    assert is_refused(1, [], [], THEIRS)
    assert not is_refused(10, [AT_10], [AT_10], THEIRS)
    assert is_refused(11, [AT_10], [AT_10], THEIRS)


def test_data_that_was_ahead_is_refused_even_by_older_agents():
    assert is_refused(0, [AHEAD], [], "")
    assert is_refused(0, [AHEAD], [AT_10])


def test_dropping_old_bootstraps_admits_nothing_more():
    history = [AT_10]
    for number in range(2 * BOOTSTRAPS_MAX):
        history = extend(history, Bootstrap(str(number), OURS, 100 + number))

    assert len(history) == BOOTSTRAPS_MAX
    assert is_refused(11, [], history)
    assert not is_refused(history[-1].seqno, history[:-1], history)


def test_history_round_trips_and_a_damaged_one_is_unknown():
    text = format_history([AT_10, AHEAD])

    assert format_history(parse_history(text)) == text
    assert [parse_history(each) for each in ("", None, "a:b")] == [[], None, None]
