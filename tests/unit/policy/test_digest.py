"""Parameter digests of the live cluster."""

from dataclasses import replace

from clusterd.model.agent import AgentName
from clusterd.policy.digest import digest_of
from tests.unit.policy.cluster import monitor, primitive


def test_order_of_parameters_does_not_matter() -> None:
    """HIS-105."""
    one, other = primitive("a", ip="1", nic="2"), primitive("a", nic="2", ip="1")

    assert digest_of(one) == digest_of(other)


def test_digest_is_stable_across_releases() -> None:
    """The log stores it, so a change would restart every resource."""
    assert digest_of(primitive("a", ip="10.0.0.1")) == STABLE


def test_agent_and_parameters_change_digest() -> None:
    one = primitive("a", ip="1")

    assert digest_of(one) != digest_of(primitive("a", ip="2"))
    assert digest_of(one) != digest_of(
        replace(one, agent=AgentName("ocf", "test", "Other"))
    )


def test_timeout_changes_digest_of_recurring_operation_only() -> None:
    one = primitive("a", monitor(timeout=5))

    assert digest_of(one, monitor(timeout=5)) != digest_of(one, monitor(timeout=6))
    assert digest_of(one) == digest_of(primitive("a", monitor(timeout=6)))


def test_parameter_boundaries_are_unambiguous() -> None:
    assert digest_of(primitive("a", a="1\0b=2")) != digest_of(
        primitive("a", a="1", b="2")
    )


STABLE = "ea84b091bb4c70f5cb13095228ee9449"
