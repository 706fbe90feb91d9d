"""Fail counts in node attributes (HIS-85 to HIS-90)."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.history.failcount import fail_count, last_failure
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.history.builders import (
    NOW,
    clone,
    configured,
    did,
    history,
    node,
    primitive,
    read,
    state,
)


def counted(attributes: dict[str, str], **meta: str) -> tuple[World, Resource, Node]:
    """Return world, resource `rsc` and node one with these attributes."""
    w = configured([primitive("rsc", given=meta)], [state("one")])
    node(w, "one").attributes.update(attributes)
    return w, w.by_id["rsc"], node(w, "one")


@pytest.mark.parametrize(
    ("attributes", "expected"),
    [
        ({}, 0),
        ({"fail-count-rsc#start_0": "INFINITY", "fail-count-rsc#x_5": "2"}, INFINITY),
        ({"fail-count-rsc#start_0": "3", "fail-count-rsc#monitor_500": "2"}, 5),
        ({"fail-count-rsc2#start_0": "3"}, 0),
        ({"fail-count-rsc": "3"}, 0),
        ({"fail-count-rsc:1#start_0": "3"}, 0),
        ({"fail-count-rsc#start_0": "many"}, 0),
    ],
)
def test_fail_count_is_sum_over_operations(
    attributes: dict[str, str], expected: int
) -> None:
    """HIS-85, HIS-86."""
    w, rsc, one = counted(attributes)

    assert fail_count(w, rsc, one) == expected


def test_anonymous_instance_counts_failures_of_any_number() -> None:
    """HIS-85."""
    w = configured([clone(primitive("rsc"))], [state("one")])
    one = node(w, "one")
    one.attributes |= {"fail-count-rsc:7#start_0": "1", "fail-count-rsc#start_0": "1"}

    assert fail_count(w, w.by_id["rsc:0"], one) == 2


@pytest.mark.parametrize(("age", "effective"), [(60, 4), (61, 0)])
def test_effective_count_expires_after_failure_timeout(
    age: int, effective: int
) -> None:
    """HIS-89: the last failure of any operation counts."""
    w, rsc, one = counted(
        {
            "fail-count-rsc#start_0": "4",
            "last-failure-rsc#start_0": "5",
            "last-failure-rsc#stop_0": str(NOW - age),
        },
        failure_timeout="60s",
    )

    assert last_failure(rsc, one) == NOW - age
    assert fail_count(w, rsc, one) == effective
    assert fail_count(w, rsc, one, effective=False) == 4


def test_blocking_failure_does_not_expire() -> None:
    """HIS-87, HIS-88."""
    stop = {"name": "stop", "interval": "0", "on-fail": "block"}
    rsc = primitive("rsc", ops=[stop], failure_timeout="60s")
    counts = {"fail-count-rsc#stop_0": "1", "last-failure-rsc#stop_0": "5"}

    w = read(
        [rsc],
        [
            state("one", history("rsc", did("stop", 1)), transient=counts),
            state("two", transient=counts),
        ],
    )

    assert fail_count(w, w.by_id["rsc"], node(w, "one")) == 1
    assert w.by_id["rsc"].failure_timeout == 0
