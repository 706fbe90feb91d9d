"""Device delays and the priority fencing delay."""

import pytest

from clusterd.fencing.delays import delay_of, longest_delay, priority_delay
from clusterd.fencing.device import Delay
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import node, switch


@pytest.mark.parametrize(
    ("delay", "lowest", "highest"),
    [
        (Delay(), 0.0, 0.0),
        (Delay(base=5.0), 5.0, 5.0),
        (Delay(maximum=4.0), 0.0, 4.0),
        (Delay(base=2.0, maximum=5.0), 2.0, 5.0),
        (Delay(base=9.0, maximum=5.0), 5.0, 5.0),
        (Delay(base=1.0, per_node={"node1": 3.0}), 3.0, 3.0),
        (Delay(base=1.0, per_node={"node4": 3.0}), 1.0, 1.0),
    ],
)
def test_delay_is_between_base_and_maximum(
    delay: Delay, lowest: float, highest: float
) -> None:
    device = switch("a", delay=delay)

    low = delay_of(device, FenceAction.OFF, node(1), lambda sides: 0)
    high = delay_of(device, FenceAction.REBOOT, node(1), lambda sides: sides - 1)

    assert (low, high) == (lowest, highest)
    assert longest_delay(device, FenceAction.OFF, node(1)) == highest


def test_only_off_and_reboot_are_delayed() -> None:
    device = switch("a", delay=Delay(base=5.0))

    assert delay_of(device, FenceAction.ON, node(1), lambda sides: 0) == 0.0
    assert longest_delay(device, FenceAction.ON, node(1)) == 0.0


PRIORITIES = {node(1): 10, node(2): 1}


def test_highest_priority_node_is_fenced_later() -> None:
    assert priority_delay(node(1), PRIORITIES, 15.0) == 15.0
    assert priority_delay(node(2), PRIORITIES, 15.0) == 0.0


def test_priority_tie_delays_only_the_first_name() -> None:
    equal = {node(2): 3, node(1): 3}

    assert priority_delay(node(1), equal, 15.0) == 15.0
    assert priority_delay(node(2), equal, 15.0) == 0.0
