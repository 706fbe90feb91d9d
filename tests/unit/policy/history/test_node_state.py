"""Online, pending and unclean states of cluster nodes (INP-30 to INP-37)."""

import pytest

from clusterd.model.score import INFINITY
from tests.unit.policy.history.builders import NOW, node, read, state

LOST = "peer is no longer part of the cluster"
GONE = "peer process is no longer available"


@pytest.mark.parametrize(
    ("given", "online", "unclean"),
    [
        ({}, True, False),
        ({"in_ccm": "false", "crmd": "offline"}, False, True),
        ({"crmd": "offline"}, True, True),
        ({"crmd": "0"}, True, True),
        ({"join": "banned"}, True, True),
        ({"join": "strange"}, True, True),
        ({"join": "pending"}, True, False),
        ({"expected": "down"}, True, False),
        ({"expected": "down", "in_ccm": "0", "crmd": "0"}, False, False),
        ({"in_ccm": "1700000000", "crmd": "1700000001"}, True, False),
        ({"in_ccm": "never"}, False, True),
    ],
)
def test_with_fencing_unexpected_state_makes_node_unclean(
    given: dict[str, str], *, online: bool, unclean: bool
) -> None:
    """INP-34."""
    w = read([], [state("one", given=given), state("two")])

    assert (node(w, "one").online, node(w, "one").unclean) == (online, unclean)


@pytest.mark.parametrize("given", [{"join": "pending"}, {"expected": "down"}])
def test_joining_node_is_pending_and_unavailable(given: dict[str, str]) -> None:
    """INP-34."""
    w = read([], [state("one", given=given), state("two")])

    assert node(w, "one").pending
    assert not node(w, "one").avail


def test_only_lost_membership_has_priority_delay() -> None:
    """INP-34: the other partition may be fencing us at the same time."""
    w = read(
        [], [state("one", in_ccm="false", crmd="offline"), state("two", crmd="offline")]
    )

    assert (node(w, "one").lost_membership, node(w, "one").fenced_reason) == (
        True,
        LOST,
    )
    assert (node(w, "two").lost_membership, node(w, "two").fenced_reason) == (
        False,
        GONE,
    )


@pytest.mark.parametrize(("crmd", "online"), [("online", True), ("offline", False)])
def test_node_that_shuts_down_is_online_while_controller_is(
    crmd: str, *, online: bool
) -> None:
    """INP-34: it is never fenced for leaving."""
    leaving = state("one", transient={"shutdown": "99"}, in_ccm="false", crmd=crmd)

    w = read([], [leaving, state("two")])

    assert node(w, "one").online is online
    assert node(w, "one").shutdown
    assert not node(w, "one").unclean
    assert node(w, "one").score == -INFINITY


@pytest.mark.parametrize(
    ("given", "online", "unclean"),
    [
        ({}, True, False),
        ({"in_ccm": "false", "crmd": "offline"}, False, False),
        ({"crmd": "offline"}, False, True),
        ({"crmd": "offline", "expected": "down"}, False, False),
        ({"join": "pending"}, False, False),
    ],
)
def test_without_fencing_only_full_member_is_online(
    given: dict[str, str], *, online: bool, unclean: bool
) -> None:
    """INP-33."""
    w = read([], [state("one", given=given), state("two")], stonith_enabled="false")

    assert (node(w, "one").online, node(w, "one").unclean) == (online, unclean)


@pytest.mark.parametrize(("timeout", "unclean"), [("40s", True), ("60s", False)])
def test_pending_node_is_fenced_after_timeout(timeout: str, *, unclean: bool) -> None:
    """INP-35: a future deadline sets the recheck time."""
    joining = state("one", in_ccm=str(NOW - 50), crmd="0", expected="down")

    w = read([], [joining, state("two")], node_pending_timeout=timeout)

    assert node(w, "one").unclean is unclean
    assert w.recheck == (None if unclean else NOW + 10)


@pytest.mark.parametrize(
    ("terminate", "given", "unclean"),
    [
        ("true", {}, True),
        ("17", {}, True),
        ("false", {}, False),
        ("true", {"in_ccm": "0", "crmd": "0", "join": "down"}, False),
    ],
)
def test_terminate_attribute_fences_node_unless_already_down(
    terminate: str, given: dict[str, str], *, unclean: bool
) -> None:
    """INP-25, INP-34."""
    doomed = state("one", transient={"terminate": terminate}, given=given)

    w = read([], [doomed, state("two")])

    assert node(w, "one").unclean is unclean


@pytest.mark.parametrize(("quorate", "unclean"), [(True, False), (False, True)])
def test_no_quorum_policy_fence_makes_nodes_unclean(
    *, quorate: bool, unclean: bool
) -> None:
    """HIS-1, INP-36: it needs a cluster that has had quorum."""
    w = read(
        [],
        [state("one"), state("two")],
        quorate=quorate,
        panic=True,
        no_quorum_policy="fence",
    )

    assert node(w, "one").unclean is unclean
