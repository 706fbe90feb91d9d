"""Cluster options."""

import pytest

from clusterd.policy.world.enums import QuorumPolicy
from tests.unit.policy.unpack.builders import unpacked


def test_current_name_overrides_legacy_name() -> None:
    """INP-19."""
    old = unpacked(options={"stonith-enabled": "false"})
    both = unpacked(options={"stonith-enabled": "false", "fencing-enabled": "true"})

    assert not old.options.fencing_enabled
    assert both.options.fencing_enabled


def test_invalid_value_gives_default_and_notice() -> None:
    """INP-19."""
    w = unpacked(options={"symmetric-cluster": "perhaps"})

    assert w.options.symmetric
    assert w.notices == [
        "option symmetric-cluster: `perhaps` is invalid; using the default"
    ]


def test_startup_fencing_is_off_without_fencing() -> None:
    """INP-30."""
    assert not unpacked(options={"fencing-enabled": "false"}).options.startup_fencing


def test_no_quorum_policy_fence_needs_fencing() -> None:
    """INP-36."""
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
