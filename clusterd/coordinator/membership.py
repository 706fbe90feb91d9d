"""What the coordinator owes the members: evict, release, admit.

Pure questions about one moment: the machine asks them at every heartbeat and
proposes what they answer.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.membership.machine import MembershipMachine
from clusterd.model.membership import Member, MemberState, Proof, machine_boot_id
from clusterd.model.names import NodeName
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.transition import Action
from clusterd.safety.lease import Voters, has_majority, released_at
from clusterd.safety.timing import Timing
from clusterd.state.command import Admit, Clear, Command, Evict, Release, StartFencing
from clusterd.state.held_resources import (
    effective_watchdog,
    held_resources,
    release_bound,
)
from clusterd.state.replicated import Replicated


@dataclass(frozen=True, slots=True, kw_only=True)
class Context:
    """All that the duties look at. `voters` are raft ids; `now` this node's clock."""

    node: NodeName
    state: Replicated
    membership: MembershipMachine
    voters: Voters
    timing: Timing
    now: float
    wall: float
    awaiting_unfencing: frozenset[NodeName] = frozenset()
    """Nodes that a fence device keeps from something: not admitted before it ends."""


def due_commands(situation: Context) -> Iterator[Command]:
    """Yield what must be proposed now."""
    for member in situation.state.members:
        command = _due_command(situation, member)
        if command is not None:
            yield command


def _due_command(situation: Context, member: Member) -> Command | None:
    match member.state:
        case MemberState.ONLINE:
            return check_eviction(situation, member) or check_runner_restart(
                situation, member
            )
        case MemberState.LOST:
            return check_release(situation, member)
        case MemberState.PENDING | MemberState.OFFLINE:
            return check_admission(situation, member)


def check_eviction(context: Context, member: Member) -> Evict | None:
    """Evict a member that a majority of the voters has not heard for `loss`.

    The coordinator's own silence is not enough: then the path is broken, not
    the node (CONSENSUS 2.4.3). A member that had to release everything asks for
    it, since only a new session lets it hold anything again.
    """
    if _forfeited_session(context, member) >= member.session:
        return Evict(
            node=member.name,
            session=member.session,
            reason="its lease ended",
            wall=context.wall,
        )
    if member.name == context.node or not _is_silent_for_majority(context, member):
        return None
    age = context.membership.silence(member.name, context.now)[context.node]
    return Evict(
        node=member.name,
        session=member.session,
        reason=f"silent for {age:.1f} s",
        wall=context.wall,
    )


def _is_silent_for_majority(context: Context, member: Member) -> bool:
    """Tell whether a majority of the voters has not heard a member for `loss`."""
    ids = {each.name: each.raft_id for each in context.state.members}
    silence = context.membership.silence(member.name, context.now)
    silent = [
        ids[w] for w, age in silence.items() if age > context.timing.loss and w in ids
    ]
    return has_majority(context.voters, silent)


def check_release(context: Context, member: Member) -> Release | Clear | Admit | None:
    """Release a lost node when it says so or when its lease is certainly over.

    Class by class: what the kernel takes away is free before what the guard
    has to kill. Of class `fence` a guard knows nothing, so its word is not enough,
    unless the machine was started anew since: it comes back with what it runs. A
    watchdog would end that first; if it has not by its time, there was nothing.

    Class `stop` is treated alike on a node without a watchdog, where the guard reports
    the release even if a stop failed: the node is admitted again, and probes tell.
    """
    ends = release_times(context, member)
    if _released_session(context, member) >= member.session:
        held = set(held_resources(context.state, member.name).values())
        unproven = held & {ReleaseClass.FENCE}
        if not member.watchdog and ReleaseClass.STOP not in member.cleared:
            unproven |= held & {ReleaseClass.STOP}
        if not unproven or has_rebooted(context, member):
            return _release(context, member, Proof.RELEASED)
        is_reset = effective_watchdog(context.state, member)
        if not is_reset and (back := check_admission(context, member)) is not None:
            return replace(back, resumes=True)
        ends = {
            each: (ends or {}).get(each) if each in unproven else context.now
            for each in ReleaseClass
            if each in held
        }
    elif (
        ends is not None and ReleaseClass.STOP in ends and is_reachable(context, member)
    ):
        # The node is up and has not finished its stops: waiting proves nothing.
        ends[ReleaseClass.STOP] = None
    if ends is None:
        return None
    if all(end is not None and context.now >= end for end in ends.values()):
        return _release(context, member, Proof.LEASE)
    for release, end in ends.items():
        if end is not None and context.now >= end and release not in member.cleared:
            return Clear(
                node=member.name,
                session=member.session,
                release=release,
                wall=context.wall,
            )
    return None


def is_reachable(context: Context, member: Member) -> bool:
    """Tell whether a heartbeat of `member` arrived within the loss timeout."""
    if member.name == context.node:
        return True
    peer = context.membership.peers.get(member.name)
    return peer.ever_heard and context.now - peer.heard_at <= context.timing.loss


def _released_session(context: Context, member: Member) -> int:
    """Return the newest session `member` says it holds nothing of; 0 for none."""
    if member.is_witness:
        return member.session  # It has no guard to ask, and nothing to let go.
    if member.name == context.node:
        return context.membership.released
    return context.membership.peers.get(member.name).released


def has_rebooted(context: Context, member: Member) -> bool:
    """Tell whether the machine of `member` started anew since its admission."""
    own = member.name == context.node
    peer = context.membership.peers.get(member.name)
    boot = context.membership.boot if own else peer.boot
    return bool(boot) and machine_boot_id(boot) != machine_boot_id(member.boot)


def _forfeited_session(context: Context, member: Member) -> int:
    """Return the newest session that `member` says it does not use any more."""
    if member.name == context.node:
        return context.membership.forfeited
    return context.membership.peers.get(member.name).forfeited


def release_times(
    context: Context, member: Member
) -> dict[ReleaseClass, float | None] | None:
    """Return when the lost `member` certainly holds nothing, for each class.

    On this node's clock; only the classes of what may be active there, none if
    nothing exclusive can be. A class that no lease takes away has None. None as a
    whole: not enough voters have reported yet.
    """
    ids = {each.name: each.raft_id for each in context.state.members}
    acks = context.membership.last_acks(member, context.now)
    known = {ids[name]: instant for name, instant in acks.items() if name in ids}
    if released_at(context.voters, known, context.timing, 0.0) is None:
        return None
    held = set(held_resources(context.state, member.name).values())
    ends: dict[ReleaseClass, float | None] = {}
    for release in ReleaseClass:
        if release in held:
            bound = release_bound(context.state, member, release)
            ends[release] = (
                None
                if bound is None
                else released_at(context.voters, known, context.timing, bound)
            )
    return ends


def next_release_time(context: Context, member: Member) -> float | None:
    """Return the next instant at which `releasing` has something to say, or None."""
    ends = release_times(context, member) or {}
    coming = [end for end in ends.values() if end is not None and end > context.now]
    return min(coming, default=None)


def check_admission(context: Context, member: Member) -> Admit | None:
    """Admit a member that is heard steadily; one that was lost after a while.

    The while keeps a flapping link from admitting and evicting in turn. What its
    last session held must be gone by its own word: the log may have been content
    with less (a lease that ran out, an operator), and a new session would hide it.
    One that is being fenced has to wait for the end of that, and then for its access
    to whatever a fence device guards.
    """
    if (
        context.state.fencing_of(member.name) is not None
        or member.name in context.awaiting_unfencing
    ):
        return None
    if _released_session(context, member) < member.session:
        return None
    if member.name == context.node:
        return (
            _admit(context, member, context.membership.boot)
            if context.membership.boot
            else None
        )
    peer = context.membership.peers.get(member.name)
    steady = 0.0 if member.state is MemberState.PENDING else context.timing.loss
    if not is_reachable(context, member) or context.now - peer.heard_since < steady:
        return None
    if _is_silent_for_majority(context, member):
        return None  # It would be evicted at once: the others have yet to hear it.
    return _admit(context, member, peer.boot)


def check_runner_restart(context: Context, member: Member) -> Admit | None:
    """Have a node probed whose runner began anew before the node was missed.

    And note a watchdog that it had yet to hear of when it was admitted: else it would
    be let in again after the end of its lease, just before that resets it.
    """
    if member.name == context.node:
        boot = context.membership.boot
    else:
        peer = context.membership.peers.get(member.name)
        boot = peer.boot if is_reachable(context, member) else ""
    if not boot:
        return None
    admit = _admit(context, member, boot)
    if boot != member.boot:
        return admit
    if admit.watchdog and not member.watchdog:
        return replace(admit, has_filter=member.has_filter)
    return None


def fence_online_node(context: Context, action: Action) -> StartFencing | None:
    """Have a node fenced that answers; a lost one is seen to without a plan."""
    member = context.state.member(action.node)
    if member is None or member.state is not MemberState.ONLINE:
        return None
    return StartFencing(
        target=member.name,
        action=context.state.configuration.properties.default_fence_action,
        reason=action.reasons[0].text,
        author=context.node,
        wall=context.wall,
    )


def _admit(context: Context, member: Member, boot: str) -> Admit:
    own = member.name == context.node
    peer = context.membership.peers.get(member.name)
    return Admit(
        node=member.name,
        boot=boot,
        wall=context.wall,
        version=context.membership.version if own else peer.version,
        has_filter=context.membership.has_filter if own else peer.has_filter,
        watchdog=context.membership.watchdog if own else peer.watchdog,
    )


def _release(context: Context, member: Member, proof: Proof) -> Release:
    return Release(
        node=member.name, session=member.session, proof=proof, wall=context.wall
    )
