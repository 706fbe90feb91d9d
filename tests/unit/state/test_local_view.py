"""The present moment, as one node sees it."""

import pytest

from clusterd.model.names import NodeName
from clusterd.state.local_view import LocalView

N1, N2, N3 = map(NodeName, ("n1", "n2", "n3"))


@pytest.mark.parametrize(
    ("heard", "may"),
    [
        pytest.param({N2: 0.1}, True, id="an election is under way"),
        pytest.param({N2: 60.0}, False, id="alone"),
    ],
)
def test_a_change_waits_for_a_coordinator_where_a_majority_is_there(
    heard: dict[NodeName, float], *, may: bool
) -> None:
    """Whoever asks in that moment should not have to ask again."""
    live = LocalView(
        node=N1, has_quorum=False, heartbeat_ages=heard, voters=frozenset({N1, N2, N3})
    )

    assert live.has_majority is may
