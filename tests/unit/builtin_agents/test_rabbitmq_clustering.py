"""How RabbitMQ nodes start: one cluster, no data lost."""

import json

import pytest

from clusterd.builtin_agents.rabbitmq.clustering import (
    BLANK,
    DATA,
    SERVING,
    Health,
    describe_health,
    is_minority_partition,
    parse_cluster,
    parse_status,
    plan_start,
)
from clusterd.ocf.faults import Failed

MEMBERS = ("n1", "n2", "n3")


@pytest.mark.parametrize(
    ("here", "reports", "has_lost", "join", "is_first", "wait"),
    [
        # The first start of all: one founds, the others join it.
        ("n1", {"n1": BLANK, "n2": BLANK}, False, "", False, "waits for n3"),
        ("n1", dict.fromkeys(MEMBERS, BLANK), False, "", True, ""),
        ("n2", dict.fromkeys(MEMBERS, BLANK), False, "", False, "until n1 serves"),
        ("n2", {"n1": SERVING, "n2": BLANK}, False, "n1", False, ""),
        ("n2", {"n1": SERVING, "n2": BLANK, "n3": SERVING}, False, "n1 n3", False, ""),
        # Back with its data: it finds the others by itself.
        ("n2", {"n2": DATA}, False, "", False, ""),
        ("n2", {"n1": SERVING, "n2": DATA}, False, "", False, ""),
        # A new disk in the first member while the others are down, too.
        ("n1", {"n1": BLANK, "n2": DATA, "n3": DATA}, False, "", False, "until n2"),
        # One was taken off the list: the first of the others forgets it.
        ("n1", {"n1": DATA, "n2": DATA}, True, "", False, "waits for n3"),
        ("n1", dict.fromkeys(MEMBERS, DATA), True, "", True, ""),
        ("n3", dict.fromkeys(MEMBERS, DATA), True, "", False, "until n1"),
        ("n3", {"n1": SERVING, "n3": DATA}, True, "", False, ""),
    ],
)
def test_one_cluster_comes_of_any_start(
    here: str,
    reports: dict[str, str],
    has_lost: bool,  # noqa: FBT001  # A column of the table.
    join: str,
    is_first: bool,  # noqa: FBT001  # As above.
    wait: str,
) -> None:
    """A node without data never stays alone."""
    plan = plan_start(here, MEMBERS, reports, has_lost=has_lost)

    assert (" ".join(plan.join), plan.is_first) == (join, is_first)
    assert wait in plan.wait
    assert bool(wait) == bool(plan.wait)


def test_the_list_of_its_cluster_is_a_term_of_erlang() -> None:
    """Atoms with other characters are quoted; a long name has dots."""
    text = "{[rabbit@n1,'rabbit@n-2'],['rabbit@n3.example.org',rabbit@n1]}.\n"

    assert parse_cluster(text) == ["rabbit@n1", "rabbit@n-2", "rabbit@n3.example.org"]
    assert parse_cluster("") == []


def test_the_status_of_a_node_tells_alarms_and_who_went_on_apart() -> None:
    """What is no status at all is a failure."""
    memory = {"node": "rabbit@n1", "resource": "memory", "type": "resource_limit"}
    status: dict[str, object] = {
        "alarms": [memory],
        "partitions": {"rabbit@n1": ["rabbit@n2"], "rabbit@n2": ["rabbit@n1"]},
        "running_nodes": ["rabbit@n1"],
    }

    health = parse_status(json.dumps(status), "rabbit@n1")

    assert health.alarms == ("memory on rabbit@n1",)
    assert (health.running, health.split_from) == (("rabbit@n1",), ("rabbit@n2",))
    with pytest.raises(Failed, match="no status"):
        parse_status("Error: unable to connect", "rabbit@n1")


def test_a_split_is_told_before_an_alarm() -> None:
    """And nothing where all is well."""
    assert describe_health(Health(running=["a"])) == ""
    assert describe_health(Health(alarms=["disk on a", "memory on b"])) == (
        "alarm: disk on a, memory on b"
    )
    assert "b went on apart" in describe_health(
        Health(alarms=["disk on a"], split_from=["b"])
    )


@pytest.mark.parametrize(
    ("running", "split_from", "is_smaller"),
    [
        ("a b c", "", False),
        ("c", "", False),  # The others are down: it is the last that serves.
        ("a b", "c", False),
        ("c", "a b", True),
        ("a", "b", False),
        ("b", "a", True),
        ("b c", "a d", True),
    ],
)
def test_one_part_of_a_split_cluster_starts_anew(
    running: str,
    split_from: str,
    is_smaller: bool,  # noqa: FBT001  # A column of the table.
) -> None:
    """The smaller one, and never both."""
    health = Health(running=running.split(), split_from=split_from.split())

    assert is_minority_partition(health, ["a", "b", "c", "d"]) == is_smaller
