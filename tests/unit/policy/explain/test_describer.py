"""What a CIB itself says about nodes, holds and actions."""

import pytest

from clusterd.policy.explain.describer import CibDescriber
from clusterd.policy.world.enums import Requires
from clusterd.policy.world.node import Node
from tests.unit.policy.output.builders import add, online, primitive, world


@pytest.mark.parametrize(
    ("flags", "said"),
    [
        ({"online": False, "unclean": True}, "lost, and not fenced yet"),
        (
            {"unclean": True, "fenced_reason": "stop failed"},
            "to be fenced: stop failed",
        ),
        ({"online": False}, "offline"),
        ({"pending": True}, "joining"),
        ({"standby": True, "standby_onfail": True}, "in standby after a failure"),
        ({"standby": True}, "in standby"),
        ({"shutdown": True}, "shutting down"),
    ],
)
def test_a_node_that_takes_nothing_says_why(
    flags: dict[str, object], said: str
) -> None:
    """The worst first: what is lost is more than offline."""
    node = online("n1")
    for name, value in flags.items():
        setattr(node, name, value)

    found = CibDescriber().unavailable(node)

    assert found is not None
    assert found.text == said


def test_a_node_that_takes_resources_says_nothing() -> None:
    """None, not an empty reason."""
    assert CibDescriber().unavailable(online("n1")) is None


def test_only_what_needs_fencing_waits_for_it() -> None:
    """ACT-87."""
    lost: Node = online("n1")
    lost.unclean = True
    db = primitive("db", lost)

    before = CibDescriber().awaited_fencing(db, online("n2"))
    db.requires = Requires.FENCING

    assert before is None
    assert CibDescriber().awaited_fencing(db, online("n2")) is lost


def test_a_noted_reason_is_the_reason() -> None:
    """The trail of the engine, with rule and source."""
    w, db = world(), primitive("db")
    action = add(w, db, "start", online("n1"))
    action.reasons.append(("no quorum", "ACT-5", "no-quorum-policy"))

    (found,) = CibDescriber().reasons(action)

    assert (found.text, found.rule, found.source) == (
        "no quorum",
        "ACT-5",
        "no-quorum-policy",
    )


def test_a_stop_says_what_keeps_it_from_starting_again() -> None:
    """It is not "a restart" when nothing starts."""
    w, n1 = world(), online("n1")
    db = primitive("db", n1)
    db.assigned_node = n1
    stop, start = add(w, db, "stop", n1), add(w, db, "start", n1)
    start.runnable = False
    start.reasons.append(("no quorum", "ACT-5", ""))

    (found,) = CibDescriber().reasons(stop)

    assert found.text == "no quorum"


@pytest.mark.parametrize(
    ("task", "interval", "rule"),
    [
        ("start", 0, "ACT-24"),
        ("monitor", 0, "ACT-42"),
        ("monitor", 10_000, "ACT-55"),
        ("stop", 0, "PLC-32"),
        ("lrm_delete", 0, "ACT-110"),
        ("notify", 0, "ACT-100"),
    ],
)
def test_every_action_has_a_reason(task: str, interval: int, rule: str) -> None:
    """Also one nothing was noted about."""
    action = add(world(), primitive("db"), task, online("n1"), interval)

    (found,) = CibDescriber().reasons(action)

    assert found.rule == rule
