"""Decide when the leader evicts a silent or stalled node, releases and readmits it.

These are pure functions of the current state and time. The coordinator evaluates them
at every heartbeat and proposes the commands that they return. For remote members it
does so less often; see `coordinator.remote_sessions`.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache

from clusterd.membership.machine import MembershipMachine
from clusterd.membership.peers import Peer
from clusterd.model.exclusive import activating_operation
from clusterd.model.format_changes import SKIPPED_SESSIONS_FORMAT
from clusterd.model.guard_rule import GuardRule
from clusterd.model.helper import Helper
from clusterd.model.membership import (
    DAEMON_STOPPED,
    LEFT_UNFINISHED,
    Member,
    MemberState,
    Proof,
    machine_boot_id,
)
from clusterd.model.names import NodeName
from clusterd.model.reason import LEASE_ENDED
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.status import is_drained_for_reboot
from clusterd.model.transition import Action
from clusterd.safety.lease import Voters, has_majority, released_at
from clusterd.safety.timing import Timing, remote_timing
from clusterd.state.activity import is_active
from clusterd.state.command import Admit, Clear, Command, Evict, Release, StartFencing
from clusterd.state.formats import FORMAT_3
from clusterd.state.held_resources import (
    effective_watchdog,
    guard_rules,
    held_resources,
    release_bound,
)
from clusterd.state.replicated import Replicated
from clusterd.state.timing import takeover_timing

_SKIPPED_SESSIONS_MAX = 2**32
"""Keeps a member's false report from overflowing the session number on the wire."""

_remote_timing = cache(remote_timing)


@dataclass(frozen=True, slots=True, kw_only=True)
class Context:
    """The coordinator's inputs. `voters` are Raft ids; `now` is this node's clock."""

    node: NodeName
    state: Replicated
    membership: MembershipMachine
    voters: Voters
    timing: Timing
    now: float
    wall: float
    awaiting_unfencing: frozenset[NodeName] = frozenset()
    """Nodes that cannot be admitted until they have been unfenced."""

    @property
    def remote_timing(self) -> Timing:
        """The timing of the remote members."""
        return _remote_timing(self.timing)

    def timing_of(self, member: Member) -> Timing:
        """Return the timing of the heartbeats and the lease of `member`."""
        return self.remote_timing if member.is_remote else self.timing


def due_commands(context: Context) -> Iterator[Command]:
    """Yield the membership commands that should be proposed now for full members."""
    for member in context.state.full_members:
        command = due_command(context, member)
        if command is not None:
            yield command


def due_command(context: Context, member: Member) -> Command | None:
    """Return the membership command that should be proposed now for one member."""
    match member.state:
        case MemberState.ONLINE:
            return check_eviction(context, member) or check_runner_restart(
                context, member
            )
        case MemberState.LOST:
            return check_release(context, member)
        case MemberState.PENDING | MemberState.OFFLINE:
            return check_admission(context, member)


def check_eviction(context: Context, member: Member) -> Evict | None:
    """Evict a member that has been silent towards a majority of voters for too long.

    Silence towards the coordinator alone indicates a broken link, not a failed node. A
    member whose lease ended asks to be evicted, because it needs a new session before
    it can run anything again. One that gets no log is evicted too, as soon as an
    operation or a result waits for that.
    """
    if _forfeited_session(context, member) >= member.session:
        return Evict(
            node=member.name,
            session=member.session,
            reason=LEASE_ENDED,
            wall=context.wall,
        )
    if member.name == context.node:
        return None
    limit = context.timing_of(member).evicts_after
    if not _is_silent_for_majority(context, member, limit):
        return _check_stall(context, member)
    age = context.membership.silence(member.name, context.now)[context.node]
    reason = f"heartbeat timeout after {age:.1f} s of silence"
    if age <= limit:
        reason = f"heartbeat timeout of {limit:.1f} s on a majority of the voters"
    is_exiting = context.membership.peers.get(member.name).is_exiting
    is_leaving = is_exiting or is_drained_for_reboot(context.state.status, member.name)
    if is_leaving and _has_unfinished_stop(context.state, member):
        reason = LEFT_UNFINISHED
    elif is_exiting:
        reason = DAEMON_STOPPED
    return Evict(
        node=member.name, session=member.session, reason=reason, wall=context.wall
    )


def _has_unfinished_stop(state: Replicated, member: Member) -> bool:
    """Tell whether the log lacks a stop that the lease's end cannot replace."""
    return any(
        rule not in (GuardRule.KERNEL, GuardRule.PROCESS, GuardRule.SUSPENDED)
        and (history := state.status.of(member.name, name)) is not None
        and (activating_operation(history) is not None or is_active(history))
        for name, rule in guard_rules(state, member.name).items()
    )


def _check_stall(context: Context, member: Member) -> Evict | None:
    timeout = context.timing_of(member).stall_timeout
    if _stall(context, member) <= timeout or _needs_no_log(context, member):
        return None
    what = "no current view" if member.is_remote else "no Raft log replication"
    reason = f"{what} for {timeout:.0f} s, although it sends heartbeats"
    return Evict(
        node=member.name, session=member.session, reason=reason, wall=context.wall
    )


def _needs_no_log(context: Context, member: Member) -> bool:
    """Tell whether a stalled member's resources are healthy, and are not to change.

    A member of an earlier version never says so, and neither does a remote one.
    """
    if any(each.pending for each in context.state.status.histories_on(member.name)):
        return False
    timeout = context.timing.stall_timeout
    return any(
        _stall(context, each) <= timeout
        for name in context.membership.confirming_idle(member.name, context.now)
        if (each := context.state.member(name)) is not None
    )


def _stall(context: Context, member: Member) -> float:
    """Return for how many seconds this leader has seen `member` get no log or view."""
    progress = context.membership.log_progress
    if not member.is_remote:
        return 0.0 if member.name == context.node else progress.stall(member.raft_id)
    # Without a leader, no remote member has a relay.
    stale_for = context.membership.peers.get(member.name).stale_for
    return min(stale_for, progress.watched_for)


def _follows_log(context: Context, member: Member) -> bool:
    """Tell whether another member knows of its last eviction, and keeps up."""
    if member.is_remote:
        return context.membership.peers.get(member.name).stale_since is None
    since = context.now - context.timing.loss
    progress = context.membership.log_progress
    return progress.has_reached(member.raft_id, member.evicted_at, since)


def stalled_members(context: Context) -> tuple[NodeName, ...]:
    """Return the full members with heartbeats but no log for half the stall timeout."""
    limit, peers = context.timing.stall_timeout / 2, context.membership.peers
    return tuple(
        each.name
        for each in context.state.full_members
        if _stall(context, each) > limit
        and is_reachable(context, each)
        and context.now - peers.get(each.name).heard_since > limit
    )


def better_leaders(context: Context) -> list[Member]:
    """Return the members that should lead instead, to spare a stalled one its eviction.

    That is the case if this leader has a broken link to an online member, and they have
    none. Attempts end at the stall timeout, because a transfer blocks all proposals.
    """
    timeout = context.timing.stall_timeout
    online = [e for e in context.state.full_members if e.state is MemberState.ONLINE]
    if not timeout / 2 < max((_stall(context, e) for e in online), default=0) < timeout:
        return []
    names = {each.name for each in online}
    broken: set[NodeName] = set()
    for subject in names:
        silence = context.membership.silence(subject, context.now)
        for observer in (names - {subject}) & silence.keys():
            if silence[observer] > context.timing.loss:
                broken |= {subject, observer}
    return [e for e in online if e.name not in broken] if context.node in broken else []


def _is_silent_for_majority(context: Context, member: Member, limit: float) -> bool:
    """Tell whether a majority of the voters has had no heartbeat for `limit`."""
    ids = {each.name: each.raft_id for each in context.state.full_members}
    silence = context.membership.silence(member.name, context.now)
    silent = [ids[w] for w, age in silence.items() if age > limit and w in ids]
    return has_majority(context.voters, silent)


def check_release(context: Context, member: Member) -> Release | Clear | Admit | None:
    """Release a lost node when it reports the release or its lease has expired.

    Release classes are cleared one by one, so an address is free before the guard has
    killed the processes.

    The guard cannot stop resources of class `fence`, so its report is not enough unless
    the machine has rebooted. Otherwise the node is admitted again with its resources.
    If it has a watchdog, the coordinator waits for the reset instead; a node that is
    still up by then was running nothing.

    Class `stop` is treated the same way on a node without a watchdog, because there the
    guard reports the release even if a stop failed. The node is admitted and probed.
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
        ends is not None and ReleaseClass.STOP in ends and _will_report(context, member)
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


def _will_report(context: Context, member: Member) -> bool:
    """Tell whether a lost member is up, and will report the end of its stops.

    It does so when its lease ends or it applies its eviction. A stalled member that had
    no lease in this session sees neither.
    """
    return is_reachable(context, member) and (
        _forfeited_session(context, member) >= member.session
        or _stall(context, member) <= context.timing_of(member).stall_timeout
    )


def is_reachable(context: Context, member: Member) -> bool:
    """Tell whether a heartbeat of `member` arrived within the loss timeout."""
    if member.name == context.node:
        return True
    peer = context.membership.peers.get(member.name)
    loss = context.timing_of(member).loss
    return peer.ever_heard and context.now - peer.heard_at <= loss


def _released_session(context: Context, member: Member) -> int:
    """Return the newest session that `member` reports as released; 0 for none."""
    if member.is_witness:
        return member.session  # A witness has no guard and no resources.
    return report_of(context, member).released


def has_rebooted(context: Context, member: Member) -> bool:
    """Tell whether `member` has rebooted since its admission."""
    boot = report_of(context, member).boot
    return bool(boot) and machine_boot_id(boot) != machine_boot_id(member.boot)


def _forfeited_session(context: Context, member: Member) -> int:
    """Return the newest session that `member` reports as given up."""
    return report_of(context, member).forfeited


def release_times(
    context: Context, member: Member
) -> dict[ReleaseClass, float | None] | None:
    """Return, for each release class, when the lost `member` has released it.

    Times are on this node's clock. Only the classes of resources that may be active
    there appear; a class that lease expiry does not release maps to None. The result is
    None until a majority of the voters has reported.
    """
    ids = {each.name: each.raft_id for each in context.state.full_members}
    acks = context.membership.last_acks(member, context.now)
    known = {ids[name]: instant for name, instant in acks.items() if name in ids}
    timing = takeover_timing(context.state, member, context.timing)
    if released_at(context.voters, known, timing, 0.0) is None:
        return None
    held = set(held_resources(context.state, member.name).values())
    ends: dict[ReleaseClass, float | None] = {}
    for release in ReleaseClass:
        if release in held:
            bound = release_bound(context.state, member, release)
            ends[release] = (
                None
                if bound is None
                else released_at(context.voters, known, timing, bound)
            )
    return ends


def next_release_time(context: Context, member: Member) -> float | None:
    """Return the next time at which `check_release` may return a command."""
    ends = release_times(context, member) or {}
    coming = [end for end in ends.values() if end is not None and end > context.now]
    return min(coming, default=None)


def check_admission(context: Context, member: Member) -> Admit | None:
    """Admit a reachable member; one that was lost must stay reachable for `loss`.

    The delay keeps a flapping link from causing repeated admissions and evictions. The
    member must itself report its last session as released: the log may have accepted
    weaker proof (lease expiry, manual confirmation), and a new session would hide any
    leftover resources. A member that is being fenced waits for that, and for unfencing.
    One that gets no log or has no runner could not answer its probes.
    """
    if (
        context.state.fencing_of(member.name) is not None
        or member.name in context.awaiting_unfencing
    ):
        return None
    if _released_session(context, member) < member.session:
        return None
    own, membership = member.name == context.node, context.membership
    if (
        Helper.RUNNER
        in (membership if own else membership.peers.get(member.name)).overdue
    ):
        return None
    if own:
        is_due = membership.boot and not _are_others_returning(context)
        return _admit(context, member, membership.boot) if is_due else None
    peer = context.membership.peers.get(member.name)
    is_new = member.state is MemberState.PENDING
    steady = 0.0 if is_new else context.timing_of(member).loss
    if not is_reachable(context, member) or context.now - peer.heard_since < steady:
        return None
    if _is_silent_for_majority(context, member, context.timing_of(member).loss):
        return None  # The other voters cannot reach it yet, and would evict it.
    if not is_new and _is_eviction_near(context):
        return None
    return _admit(context, member, peer.boot) if _follows_log(context, member) else None


def _are_others_returning(context: Context) -> bool:
    """Tell whether another member will be admitted within the loss timeout.

    After a gap on all links, the coordinator would otherwise be alone for a moment,
    and get every resource and promoted role.
    """
    peers, loss = context.membership.peers, context.timing.loss
    return any(
        is_reachable(context, each)
        and context.now - peers.get(each.name).heard_since < loss
        for each in context.state.full_members
        if each.state in (MemberState.LOST, MemberState.OFFLINE)
        and each.name != context.node
    )


def _is_eviction_near(context: Context) -> bool:
    """Tell whether a member that the log shows as online has probably failed.

    Admissions wait for that: a former primary that starts now would count as having
    followed a successor that is already dead.
    """
    return any(
        _is_silent_for_majority(context, each, context.timing.loss / 2)
        for each in context.state.full_members
        if each.state is MemberState.ONLINE and each.name != context.node
    )


def check_runner_restart(context: Context, member: Member) -> Admit | None:
    """Readmit an online member whose runner restarted, so that it is probed.

    Also record a watchdog that was not yet known at admission. Otherwise the node could
    be admitted after its lease ended, just before the watchdog resets it. The same goes
    for its caveat, which is unknown after an upgrade.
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
    if not has_unrecorded_watchdog(context, member):
        return None
    watchdog = member.watchdog or admit.watchdog
    return replace(admit, has_filter=member.has_filter, watchdog=watchdog)


def has_unrecorded_watchdog(context: Context, member: Member) -> bool:
    """Tell whether a member reports more about its watchdog than the log has."""
    report = report_of(context, member)
    if bool(report.watchdog) != bool(member.watchdog):
        return bool(report.watchdog)  # One that loses its watchdog ends its session.
    is_new = report.watchdog_caveat is not None and member.watchdog_caveat is None
    return is_new and context.state.format >= FORMAT_3


def report_of(context: Context, member: Member) -> MembershipMachine | Peer:
    """Return what a member last reported about itself."""
    membership = context.membership
    own = member.name == context.node
    return membership if own else membership.peers.get(member.name)


def fence_online_node(context: Context, action: Action) -> StartFencing | None:
    """Request fencing of an online node; lost nodes are fenced without a plan."""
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
    report = report_of(context, member)
    has_caveats = context.state.format >= FORMAT_3
    skips = (
        context.state.format >= SKIPPED_SESSIONS_FORMAT
        and report.forfeited < _SKIPPED_SESSIONS_MAX
    )
    return Admit(
        node=member.name,
        boot=boot,
        wall=context.wall,
        version=report.version,
        has_filter=report.has_filter,
        watchdog=report.watchdog,
        watchdog_caveat=report.watchdog_caveat if has_caveats else None,
        forfeited=report.forfeited if skips else 0,
    )


def _release(context: Context, member: Member, proof: Proof) -> Release:
    return Release(
        node=member.name, session=member.session, proof=proof, wall=context.wall
    )
