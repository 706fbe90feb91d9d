"""Which actions enter the transition graph (OUT-10)."""

import pytest

from clusterd.policy.output.eligible import eligible
from clusterd.policy.world.action import Action
from tests.unit.policy.output.builders import add, online, primitive, world


def _start() -> Action:
    return add(world(), primitive("rsc"), "start", online("n1"))


def test_required_runnable_action_is_eligible() -> None:
    assert eligible(_start())


def test_unrunnable_action_is_never_eligible() -> None:
    action = _start()
    action.runnable, action.always_in_graph = False, True

    assert not eligible(action)


def test_optional_action_is_eligible_if_always_in_graph() -> None:
    action = _start()
    action.optional = True
    assert not eligible(action)

    action.always_in_graph = True

    assert eligible(action)


@pytest.mark.parametrize(
    ("task", "done"), [("monitor", True), ("start", False), ("notify", False)]
)
def test_unmanaged_resource_allows_only_monitors(task: str, *, done: bool) -> None:
    rsc = primitive("rsc")
    rsc.managed = False

    assert eligible(add(world(), rsc, task, online("n1"))) is done


@pytest.mark.parametrize(("cancelled", "done"), [("monitor", True), ("check", False)])
def test_unmanaged_resource_allows_cancel_of_monitor(
    cancelled: str, *, done: bool
) -> None:
    rsc = primitive("rsc")
    rsc.managed = False
    action = add(world(), rsc, "cancel", online("n1"), 10_000)
    action.cancel_of = cancelled

    assert eligible(action) is done


def test_action_on_offline_or_unclean_node_is_ineligible() -> None:
    offline, unclean = _start(), _start()
    assert offline.node is not None
    assert unclean.node is not None
    offline.node.online, unclean.node.unclean = False, True

    assert not eligible(offline)
    assert not eligible(unclean)


def test_fencing_and_pseudo_actions_need_no_online_node() -> None:
    away = online("n1")
    away.online = False
    fencing = add(world(), None, "stonith", away)
    pseudo = add(world(), primitive("rsc"), "start", None)
    pseudo.pseudo = True

    assert eligible(fencing)
    assert eligible(pseudo)
