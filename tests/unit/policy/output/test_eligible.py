"""What enters the graph (OUT-10)."""

import pytest

from clusterd.policy.output.eligible import eligible
from clusterd.policy.world.action import Action
from tests.unit.policy.output.builders import add, online, primitive, world


def _start() -> Action:
    return add(world(), primitive("rsc"), "start", online("n1"))


def test_a_required_runnable_action_is_done() -> None:
    """The plain case."""
    assert eligible(_start())


def test_an_unrunnable_action_is_never_done() -> None:
    """Not even one that always shall be in the graph."""
    action = _start()
    action.runnable, action.always_in_graph = False, True

    assert not eligible(action)


def test_an_optional_action_is_done_if_it_always_is() -> None:
    """A start that is pending already is waited for."""
    action = _start()
    action.optional = True
    assert not eligible(action)

    action.always_in_graph = True

    assert eligible(action)


@pytest.mark.parametrize(
    ("task", "done"), [("monitor", True), ("start", False), ("notify", False)]
)
def test_unmanaged_resources_are_only_watched(task: str, *, done: bool) -> None:
    """Hands off, eyes on."""
    rsc = primitive("rsc")
    rsc.managed = False

    assert eligible(add(world(), rsc, task, online("n1"))) is done


@pytest.mark.parametrize(("cancelled", "done"), [("monitor", True), ("check", False)])
def test_watching_an_unmanaged_resource_can_end(cancelled: str, *, done: bool) -> None:
    """A cancel counts as what it cancels."""
    rsc = primitive("rsc")
    rsc.managed = False
    action = add(world(), rsc, "cancel", online("n1"), 10_000)
    action.cancel_of = cancelled

    assert eligible(action) is done


def test_nothing_is_asked_of_a_node_that_is_offline_or_unclean() -> None:
    """Nobody would answer."""
    offline, unclean = _start(), _start()
    assert offline.node is not None
    assert unclean.node is not None
    offline.node.online, unclean.node.unclean = False, True

    assert not eligible(offline)
    assert not eligible(unclean)


def test_fencing_and_joints_need_no_node_that_answers() -> None:
    """They happen elsewhere, or nowhere."""
    away = online("n1")
    away.online = False
    fencing = add(world(), None, "stonith", away)
    pseudo = add(world(), primitive("rsc"), "start", None)
    pseudo.pseudo = True

    assert eligible(fencing)
    assert eligible(pseudo)
