"""Cluster options."""

import pytest

from clusterd.policy.world.enums import QuorumPolicy
from tests.unit.policy.unpack.builders import unpacked


def test_an_option_has_a_legacy_name() -> None:
    """INP-19: the new name wins."""
    old = unpacked(options={"stonith-enabled": "false"})
    both = unpacked(options={"stonith-enabled": "false", "fencing-enabled": "true"})

    assert not old.options.fencing_enabled
    assert both.options.fencing_enabled


def test_an_invalid_value_is_the_default() -> None:
    """INP-19: and said."""
    w = unpacked(options={"symmetric-cluster": "perhaps"})

    assert w.options.symmetric
    assert w.notices == [
        "option symmetric-cluster: `perhaps` is invalid; using the default"
    ]


def test_nothing_is_fenced_at_startup_where_nothing_is_fenced() -> None:
    """INP-30."""
    assert not unpacked(options={"fencing-enabled": "false"}).options.startup_fencing


def test_fencing_everyone_needs_fencing() -> None:
    """INP-36: without it, the policy is stop."""
    fence = {"no-quorum-policy": "suicide"}

    assert unpacked(options=fence).options.no_quorum_policy is QuorumPolicy.FENCE
    assert (
        unpacked(options={**fence, "fencing-enabled": "0"}).options.no_quorum_policy
        is QuorumPolicy.STOP
    )


@pytest.mark.parametrize("name", ["node-pending-timeout", "priority-fencing-delay"])
def test_durations_are_milliseconds(name: str) -> None:
    """INP-13."""
    options = unpacked(options={name: "2m"}).options

    assert getattr(options, name.replace("-", "_")) == 120_000
