"""Text format of summary lines (ACT-120, ACT-125, ACT-126)."""

import pytest

from clusterd.policy.output.summary_line import NodeLine, ResourceLine, Verb, texts
from clusterd.policy.world.enums import Role

STOPPED, STARTED = Role.STOPPED, Role.STARTED
UNPROMOTED, PROMOTED = Role.UNPROMOTED, Role.PROMOTED


@pytest.mark.parametrize(
    ("places", "roles", "matters", "details"),
    [
        ((None, "n1"), (STOPPED, STARTED), False, "n1"),
        ((None, "n1"), (STOPPED, PROMOTED), True, "Stopped -> Promoted n1"),
        (("n1", None), (STARTED, STOPPED), False, "n1"),
        (("n1", None), (PROMOTED, STOPPED), True, "Promoted n1"),
        (("n1", "n1"), (STARTED, STARTED), False, "n1"),
        (("n1", "n1"), (PROMOTED, PROMOTED), True, "Promoted n1"),
        (("n1", "n2"), (STARTED, STARTED), False, "n1 -> n2"),
        (("n1", "n2"), (PROMOTED, PROMOTED), True, "n1 -> n2 Promoted"),
        (("n1", "n1"), (PROMOTED, UNPROMOTED), True, "Promoted -> Unpromoted n1"),
        (("n1", "n2"), (PROMOTED, STARTED), True, "Promoted n1 -> Started n2"),
    ],
)
def test_details_show_nodes_and_roles(
    places: tuple[str | None, str | None],
    roles: tuple[Role, Role],
    *,
    matters: bool,
    details: str,
) -> None:
    """ACT-125."""
    line = ResourceLine(
        verb=Verb.MOVE,
        resource="rsc",
        source=places[0],
        target=places[1],
        role=roles[0],
        next_role=roles[1],
        role_matters=matters,
    )

    assert line.details == details


@pytest.mark.parametrize(
    ("reason", "blocked", "because"),
    [
        ("", False, ""),
        ("", True, "blocked"),
        ("no quorum", False, "due to no quorum"),
        ("no quorum", True, "due to no quorum (blocked)"),
    ],
)
def test_because_shows_reason_and_blocked(
    reason: str, *, blocked: bool, because: str
) -> None:
    """ACT-126."""
    line = ResourceLine(
        verb=Verb.START,
        resource="rsc",
        source=None,
        target="n1",
        role=STOPPED,
        next_role=STARTED,
        role_matters=False,
        reason=reason,
        blocked=blocked,
    )

    assert line.because == because


def test_resource_lines_are_aligned_in_columns() -> None:
    start = ResourceLine(
        verb=Verb.START,
        resource="a",
        source=None,
        target="n1",
        role=STOPPED,
        next_role=STARTED,
        role_matters=False,
    )
    move = ResourceLine(
        verb=Verb.MOVE,
        resource="long",
        source="n1",
        target="n2",
        role=STARTED,
        next_role=STARTED,
        role_matters=False,
        reason="node availability",
    )
    guest = NodeLine(
        verb=Verb.FENCE,
        node="g",
        mode="reboot",
        launcher="vm",
        reason="guest is unclean",
    )

    assert texts([guest, start, move]) == [
        "Fence (reboot) g (resource: vm) 'guest is unclean'",
        "Start      a    (       n1 )",
        "Move       long ( n1 -> n2 )  due to node availability",
    ]
