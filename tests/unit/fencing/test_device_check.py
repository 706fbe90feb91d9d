"""The reachability check of fence devices."""

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device_check import check_calls, check_results
from clusterd.fencing.views import preview_target
from clusterd.model.fencing import FenceAction
from tests.unit.fencing.site import DONE, OFF, REFUSED, Site, node, switch

ALIVE = frozenset({node(1), node(2), node(3)})


def test_each_device_is_checked_from_each_node_but_the_target() -> None:
    site = Site((switch("a"), switch("b", actions=("off", "monitor"))))
    registry = site.fencer.registry
    view = preview_target(registry, node(1), FenceAction.OFF)

    calls = check_calls(registry, view, ALIVE, "trial")

    told = [(each.device, each.node, each.instruction.action) for each in calls]
    assert told == [
        ("a", node(2), FenceAction.STATUS),
        ("a", node(3), FenceAction.STATUS),
        ("b", node(2), FenceAction.MONITOR),
        ("b", node(3), FenceAction.MONITOR),
    ]
    assert len({each.run for each in calls}) == 4
    assert calls[0].target == node(1)
    assert calls[2].target is None


def test_results_report_each_device_and_node() -> None:
    site = Site((switch("a"), switch("b", actions=("off", "monitor"))))
    registry = site.fencer.registry
    view = preview_target(registry, node(1), FenceAction.OFF)
    calls = check_calls(registry, view, ALIVE, "trial")
    answers: dict[str, Answer] = {
        "trial.1": OFF,
        "trial.2": REFUSED,
        "trial.3": DONE,
    }

    results = check_results(calls, answers)

    assert [(each.has_passed, each.text) for each in results] == [
        (True, "reachable, off"),
        (False, "exit code 1: refused"),
        (True, "reachable"),
        (False, "no response"),
    ]
