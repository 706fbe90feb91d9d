"""What the sides of a split RabbitMQ cluster lose when they join."""

import pytest

from clusterd.builtin_agents.rabbitmq.sides import (
    Queue,
    Side,
    dropped_queues,
    must_give_way,
    queues_needing,
)


@pytest.mark.parametrize(
    ("nodes", "there", "is_dropped"),
    [
        pytest.param("c", "", True, id="declared-here"),
        pytest.param("c", "a", True, id="declared-on-both-sides"),
        pytest.param("c", "c", False, id="older"),
        pytest.param("a", "", False, id="deleted-at-its-home"),
        pytest.param("abc", "", False, id="deleted-by-its-majority"),
        pytest.param("ac", "", False, id="could-not-confirm-alone"),
        pytest.param("acd", "", True, id="majority-on-this-side"),
        pytest.param("d", "", True, id="on-another-node-of-this-side"),
    ],
)
def test_queue_is_dropped_if_it_could_confirm_alone(nodes, there, is_dropped):
    other = Side("ab", "abcd", [Queue("q", there)] if there else [])

    assert dropped_queues([Queue("q", nodes)], other) == (["q"] if is_dropped else [])


@pytest.mark.parametrize(
    ("running", "pauses", "dropped"),
    [("ab", True, []), ("ab", False, ["q"]), ("a", True, ["q"])],
)
def test_mirror_replaces_only_a_queue_that_was_paused(running, pauses, dropped):
    other = Side(running, "abc", [Queue("q", "a")], pauses_minority=pauses)

    assert dropped_queues([Queue("q", "c", is_mirrored=True)], other) == dropped


@pytest.mark.parametrize(("loser", "winner"), [("c", "ab"), ("b", "a"), ("bc", "ad")])
def test_exactly_one_side_gives_way(loser, winner):
    one, other = Side(loser, "abcd"), Side(winner, "abcd")

    assert must_give_way(one, other, "abcd")
    assert not must_give_way(other, one, "abcd")


def test_single_node_gives_way_to_one_with_a_new_queue():
    assert must_give_way(Side("a", "ab"), Side("b", "ab", [Queue("q", "b")]), "ab")


def test_queue_needs_a_node_unless_a_majority_runs_elsewhere():
    queues = [Queue(each, each) for each in ("a", "c", "ac", "abc")]

    assert queues_needing("c", Side("ab", "abc", queues)) == ["ac", "c"]
    assert queues_needing("c", Side("a", "abc", queues)) == ["abc", "ac", "c"]
