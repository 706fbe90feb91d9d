"""Printed names of actions and resources (OUT-12, OUT-13, OUT-56)."""

import pytest

from clusterd.policy.output.naming import display_name, printed_id
from tests.unit.policy.output.builders import add, online, primitive, world

NODE = online("n1")


def test_keys_are_built_from_the_history_name() -> None:
    rsc = primitive("rsc:0")
    rsc.history_id = "rsc"

    assert display_name(add(world(), rsc, "stop", NODE)) == "rsc_stop_0 n1"
    notify = add(world(), rsc, "notify", NODE)
    notify.meta = {"notify_key_type": "post", "notify_key_operation": "stopped"}
    assert display_name(notify) == "rsc_post_notify_stopped_0 n1"


def test_a_recurring_operation_called_notify_is_no_notification() -> None:
    rsc = primitive("rsc:0")
    rsc.history_id = "rsc"

    action = add(world(), rsc, "notify", NODE, 10_000)

    assert display_name(action) == "rsc_notify_10000 n1"


@pytest.mark.parametrize(
    ("task", "name"),
    [("stonith", "stonith 'off' n1"), ("do_shutdown", "do_shutdown n1")],
)
def test_node_actions_have_their_own_format(task: str, name: str) -> None:
    action = add(world(), None, task, NODE)
    action.fence_mode = "off"

    assert display_name(action) == name


def test_cancel_is_named_after_cancelled_operation() -> None:
    """ACT-58."""
    cancel = add(world(), primitive("rsc"), "cancel", NODE, 10_000)
    cancel.key, cancel.cancel_of = "rsc_monitor_10000", "monitor"

    assert display_name(cancel) == "Cancel rsc_monitor_10000 n1"


def test_anonymous_instances_share_a_name() -> None:
    """So do the instances of a removed clone."""
    instance, gone, unique = primitive("a:1"), primitive("b:0"), primitive("c:2")
    instance.unique, instance.base_id = False, "a"
    gone.removed = True

    assert [printed_id(each) for each in (instance, gone, unique)] == ["a", "b", "c:2"]
