"""How long a lost node keeps what it ran."""

from dataclasses import replace

import pytest

from clusterd.cli.leases import lease_waits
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
    """Return a cluster whose nodes were all fenced before, each so quickly."""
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


def test_a_node_is_free_of_it_when_its_lease_ends_or_it_was_fenced() -> None:
    """Whatever is first; a device that is no longer configured fences nobody."""
    by_lease = _wait(_after_fencing(9.0))

    assert by_lease is not None
    assert _wait(_after_fencing(0.2)) == pytest.approx(0.8)
    assert _wait(_after_fencing(0.2, CONFIGURATION)) == by_lease


def test_nobody_knows_how_long_a_fencing_takes_that_never_was() -> None:
    """Where no lease frees the resource."""
    text = FENCED.replace("release: kernel", "release: fence")

    assert _wait(FakeBackend.with_nodes("n1", "n2", text=text).replicated) is None
    assert _wait(_after_fencing(9.0, text)) == pytest.approx(9.6)
