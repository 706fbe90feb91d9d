"""The action that completes a collective's action."""

import pytest

from clusterd.policy.order.propagate import completion_of
from clusterd.policy.world.enums import Kind
from tests.unit.policy.order.builders import (
    a_collective,
    a_primitive,
    a_world,
    an_action,
)


@pytest.mark.parametrize(
    ("task", "completed"), [("start", "running"), ("demote", "demoted")]
)
def test_collective_action_maps_to_its_completion(task: str, completed: str) -> None:
    """ORD-40."""
    w = a_world()
    clone = a_collective(w, "c", Kind.CLONE, a_primitive(w, "p"))
    action = an_action(w, clone, task)
    done = an_action(w, clone, completed)

    assert completion_of(action) is done
    assert completion_of(done) is done


def test_notifying_clone_completes_with_confirmed_post_notification() -> None:
    """ORD-40."""
    w = a_world()
    clone = a_collective(w, "c", Kind.CLONE, a_primitive(w, "p"))
    clone.notify = True
    stop = an_action(w, clone, "stop")
    an_action(w, clone, "stopped")
    told = an_action(w, clone, "confirmed-post_notify_stopped")

    assert completion_of(stop) is told


def test_action_without_completion_maps_to_itself() -> None:
    """ORD-40: a group with `notify` gets no notifications."""
    w = a_world()
    group = a_collective(w, "g", Kind.GROUP, a_primitive(w, "p"))
    group.notify = True
    start = an_action(w, group, "start")
    an_action(w, group, "running")

    assert completion_of(start) is start
