"""Instance names and the primitive names behind them."""

import pytest

from clusterd.model.names import (
    InstanceName,
    ResourceName,
    history_name,
    instance_name,
)

HAPROXY = ResourceName("haproxy")


def test_uncloned_instance_has_no_number() -> None:
    assert instance_name(HAPROXY, None) == "haproxy"


def test_clone_instances_are_numbered_from_zero() -> None:
    assert instance_name(HAPROXY, 0) == "haproxy:0"
    assert instance_name(HAPROXY, 12) == "haproxy:12"


@pytest.mark.parametrize("number", [None, 0, 1, 12])
def test_history_name_strips_the_instance_number(number: int | None) -> None:
    assert history_name(instance_name(HAPROXY, number)) == HAPROXY


def test_history_name_keeps_other_punctuation() -> None:
    assert history_name(InstanceName("db-1.main")) == "db-1.main"
