"""The failover delay that `simulate` and `explain` assume for a lost node."""

from dataclasses import replace

import pytest

from clusterd.analysis.scenario import lease_waits
from clusterd.model.fencing import FenceAction, Fencing, FencingState
from clusterd.model.names import NodeName
from clusterd.state.replicated import Replicated
from tests.fakes.backend import CONFIGURATION, FakeBackend

FENCED = CONFIGURATION.replace(
    "resources:\n", "resources:\n  ipmi: {agent: 'fence:ipmilan'}\n"
)


def _wait(state: Replicated) -> float | None:
    (wait,) = (
        v for (_, name), v in lease_waits(state, "fast").items() if name == "vip"
    )
    return wait


def _after_fencing(seconds: float, text: str = FENCED) -> Replicated:
    """Return a state in which each node was fenced once, taking `seconds`."""
    state = FakeBackend.with_nodes("n1", "n2", text=text).replicated
    fencings = tuple(
        Fencing(
            number=number,
            target=NodeName(f"n{number}"),
            action=FenceAction.OFF,
            reason="silent",
            state=FencingState.SUCCEEDED,
            began_wall=50.0,
            ended_wall=50.0 + seconds,
        )
        for number in (1, 2)
    )
    return replace(state, fencings=fencings)


def test_wait_is_shorter_of_lease_and_last_fencing() -> None:
    by_lease = _wait(_after_fencing(9.0))

    assert by_lease is not None
    assert _wait(_after_fencing(0.2)) == pytest.approx(1.2)
    assert _wait(_after_fencing(0.2, CONFIGURATION)) == by_lease


def test_wait_is_unknown_for_fence_release_that_was_never_timed() -> None:
    text = FENCED.replace("release: kernel", "release: fence")

    assert _wait(FakeBackend.with_nodes("n1", "n2", text=text).replicated) is None
    assert _wait(_after_fencing(9.0, text)) == pytest.approx(10.0)
