"""Find the nodes whose reboot still lacks its last step, the power-on.

This follows from the log alone. A coordinator therefore completes the reboots of its
predecessor and of a two-node takeover, and no node is switched on before its resources
are released.
"""

from collections.abc import Iterator

from clusterd.coordinator.membership import Context, is_reachable
from clusterd.model.fencing import FenceAction, Fencing, FencingState
from clusterd.model.membership import MemberState, Proof

POWER_ON_WINDOW = 600.0
"""Seconds after a fencing in which its target is switched on.

Later, somebody may be working on the machine.
"""


def unfinished_reboots(context: Context) -> Iterator[Fencing]:
    """Yield the ended reboots whose target should be switched on now."""
    state = context.state
    if state.awaits_confirmation:
        return
    latest = {each.target: each for each in state.fencings if each.stops_resources}
    for each in latest.values():
        if (
            each.action is FenceAction.REBOOT
            and not each.is_pending
            and each.power_on is None
            and context.wall - each.ended_wall < POWER_ON_WINDOW
            and state.fencing_of(each.target) is None
            and _may_be_left_off(each, context)
        ):
            yield each


def _may_be_left_off(fencing: Fencing, context: Context) -> bool:
    member = context.state.member(fencing.target)
    if (
        member is None
        or member.name == context.node
        or member.session != fencing.session
        or member.state in (MemberState.ONLINE, MemberState.LOST)
        or member.proof is Proof.CONFIRMED
    ):
        return False
    if fencing.state is FencingState.SUCCEEDED:
        return True
    if fencing.state is FencingState.WITHDRAWN and member.proof is Proof.RELEASED:
        return False  # It may have been shut down on purpose.
    # An `off` may have worked although its result was lost or `status` failed.
    return not is_reachable(context, member)
