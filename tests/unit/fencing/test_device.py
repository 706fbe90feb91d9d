"""`Device`: action fallbacks, aliases and retries."""

import pytest

from clusterd.fencing.device import Device
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName
from tests.unit.fencing.site import node, switch


@pytest.mark.parametrize(
    ("device", "done"),
    [
        (switch("a"), FenceAction.OFF),
        (switch("a", actions=("off", "on")), FenceAction.OFF),
        (switch("a", action_overrides={FenceAction.REBOOT: "off"}), FenceAction.OFF),
        (
            switch(
                "a",
                actions=("off", "cycle"),
                action_overrides={FenceAction.REBOOT: "cycle"},
            ),
            FenceAction.REBOOT,
        ),
    ],
)
def test_effective_reboot_depends_on_the_agents_actions(
    device: Device, done: FenceAction
) -> None:
    assert device.effective_action(FenceAction.REBOOT) is done


def test_host_map_lookup_ignores_case() -> None:
    device = switch("a", host_map={"node1": "7"})

    assert device.alias(NodeName("NODE1")) == "7"
    assert device.alias(node(2)) == "node2"
    assert device.lists(NodeName("Node1"))
    assert not device.lists(node(2))


def test_every_action_is_tried_at_least_once() -> None:
    device = switch("a", tries={FenceAction.OFF: 0})

    assert device.tries_of(FenceAction.OFF) == 1
    assert device.tries_of(FenceAction.ON) == 2
