"""Apply the commands that change the timing profile; see `safety.timing_change`."""

from dataclasses import replace

from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.safety.timing import MIN_ADDRESS_LIFETIME, Timing, remote_timing
from clusterd.safety.timing_change import ClusterTiming, envelope
from clusterd.state.command import Command, ConfirmTiming, SetTiming
from clusterd.state.formats import FORMAT_2
from clusterd.state.history import accept, append_history, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply, not_safe


def cluster_timing(state: Replicated, initial: Timing) -> ClusterTiming:
    """Return the cluster's timing; `initial` applies if it was never changed."""
    return state.timing or ClusterTiming(profile=initial)


def takeover_timing(state: Replicated, member: Member, timing: Timing) -> Timing:
    """Return a member's timing with the longest lease that it may hold.

    `timing` is the cluster's. Without a packet filter, an address outlasts a lease that
    is shorter than the kernel's minimum lifetime.
    """
    if member.is_remote:
        timing = remote_timing(timing)
    if state.timing is not None:
        timing = envelope(timing, state.timing.former_of(member))
    if not member.has_filter and timing.lease < MIN_ADDRESS_LIFETIME:
        return replace(timing, lease=MIN_ADDRESS_LIFETIME)
    return timing


def unconfirmed(state: Replicated) -> tuple[NodeName, ...]:
    """Return the members for which a change of the profile is waiting.

    A member that is not online gets its next session after it has applied the change.
    """
    timing = state.timing
    if timing is None or not timing.previous:
        return ()
    return tuple(
        each.name
        for each in state.full_members
        if each.state is MemberState.ONLINE and each.raft_id not in timing.confirmed
    )


def set_timing(state: Replicated, command: SetTiming) -> tuple[Replicated, Reply]:
    """Begin a change of the profile. It supersedes one that is still in progress."""
    if state.format < FORMAT_2:
        return state, not_safe(
            "the timing profile cannot be changed until the rolling upgrade is"
            " finalized",
            hint="clusterctl cluster upgrade finalize",
        )
    old = cluster_timing(state, command.initial)
    if command.profile == old.profile:
        return state, Accepted(index=state.index)
    timing = replace(
        old,
        profile=command.profile,
        previous=tuple(dict.fromkeys((*old.previous, old.profile))),
        changed_at=state.index,
        confirmed=(),
    )
    text = f"timing profile changes from {old.profile.name} to {command.profile.name}"
    event = entry("timing", text, command.wall, author=command.author)
    return accept(replace(state, timing=timing), event)


def confirm_timing(
    state: Replicated, command: ConfirmTiming
) -> tuple[Replicated, Reply]:
    """Record a member's confirmation, unless it is for another change."""
    timing = state.timing
    if (
        timing is not None
        and timing.previous
        and timing.changed_at == command.changed_at
        and command.raft_id not in timing.confirmed
    ):
        confirmed = (*timing.confirmed, command.raft_id)
        state = replace(state, timing=replace(timing, confirmed=confirmed))
    return state, Accepted(index=state.index)


def complete_timing_change(state: Replicated, command: Command) -> Replicated:
    """End a change once each member has confirmed it, is not online or was removed."""
    timing = state.timing
    if timing is None or not timing.previous or unconfirmed(state):
        return state
    earlier = [each for m in state.members for each in timing.former_of(m)]
    done = ClusterTiming(
        profile=timing.profile,
        changed_at=timing.changed_at,
        former=envelope(timing.in_force, earlier),
        completed_at=state.index,
    )
    text = f"timing profile {timing.profile.name} is in effect"
    event = entry("timing", text, getattr(command, "wall", 0.0))
    return append_history(replace(state, timing=done), event)
