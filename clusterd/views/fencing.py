"""Report unusable fence devices, and nodes that stayed off after a fencing."""

from collections.abc import Iterator

from clusterd.model.fence_checks import device_faults
from clusterd.model.fencing import FencingState
from clusterd.model.membership import MemberState
from clusterd.state.documents import ProblemDocument
from clusterd.state.replicated import Replicated
from clusterd.views.problem_document import problem


def fencing_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each such device and node."""
    for fault in device_faults(state.configuration):
        name, text = fault.device, f"fence device {fault.device} is not used"
        yield problem(
            "fence-device-unusable", "warning", name, text, fault.cause, fault.hint
        )
    latest = {each.target: each for each in state.fencings if each.stops_resources}
    for node, each in latest.items():
        if (each.state, each.power_on) != (FencingState.SUCCEEDED, FencingState.FAILED):
            continue
        member = state.member(node)
        is_away = member is not None and member.state is not MemberState.ONLINE
        if member is not None and is_away and member.session == each.session:
            yield problem(
                "power-on-failed",
                "warning",
                f"node {node}",
                f"{node} was fenced, but could not be switched on again",
                each.detail,
                "check the machine and switch it on",
                each.ended_wall,
            )
