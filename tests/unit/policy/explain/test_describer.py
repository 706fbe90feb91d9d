"""Descriptions of nodes and actions from a CIB alone."""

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
def test_unavailable_node_reports_its_worst_state(
    flags: dict[str, object], said: str
) -> None:
    node = online("n1")
    for name, value in flags.items():
        setattr(node, name, value)

    found = CibDescriber().unavailable(node)

    assert found is not None
    assert found.text == said


def test_available_node_has_no_reason() -> None:
    assert CibDescriber().unavailable(online("n1")) is None


def test_only_resources_that_require_fencing_wait_for_it() -> None:
    """Rule ACT-87."""
    lost: Node = online("n1")
    lost.unclean = True
    db = primitive("db", lost)

    before = CibDescriber().awaited_fencing(db, online("n2"))
    db.requires = Requires.FENCING

    assert before is None
    assert CibDescriber().awaited_fencing(db, online("n2")) is lost


def test_recorded_scheduler_reason_is_used() -> None:
    w, db = world(), primitive("db")
    action = add(w, db, "start", online("n1"))
    action.reasons.append(("no quorum", "ACT-5", "no-quorum-policy"))

    (found,) = CibDescriber().reasons(action)

    assert (found.text, found.rule, found.source) == (
        "no quorum",
        "ACT-5",
        "no-quorum-policy",
    )


def test_stop_reports_what_prevents_the_restart() -> None:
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
    action = add(world(), primitive("db"), task, online("n1"), interval)

    (found,) = CibDescriber().reasons(action)

    assert found.rule == rule
