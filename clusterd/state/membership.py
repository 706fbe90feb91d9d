"""Apply the membership commands: bootstrap, node lost, node back and remove."""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.fencing import CONFIRMED_BY, FencingState
from clusterd.model.format_changes import (
    INCIDENT_HISTORY_FORMAT,
    MEMBER_VERSION_FORMAT,
    SELF_RESET_FORMAT,
)
from clusterd.model.membership import Member, MemberState, Proof, machine_boot_id
from clusterd.model.status import NodeHistory
from clusterd.state.absences import absence_periods
from clusterd.state.activity import reset_for_probe
from clusterd.state.attributes import drop_node_attributes
from clusterd.state.command import (
    Admit,
    Clear,
    Evict,
    Found,
    Release,
    RemoveMember,
    ReportQuorumLoss,
    ReportThaw,
    SetAddress,
    SetVote,
    TakeOver,
)
from clusterd.state.formats import FORMAT_2, FORMAT_3, with_format
from clusterd.state.held_resources import (
    held_resources,
    is_stop_awaited,
    started_without_quorum_on,
)
from clusterd.state.history import accept, append_history, entry
from clusterd.state.join_claims import check_remote_address
from clusterd.state.kills import record_session_kills, with_killed
from clusterd.state.replicated import Replicated, voting
from clusterd.state.reply import (
    Accepted,
    Refused,
    Reply,
    not_safe,
    unknown_node,
)

DESTROY_HINT = "to delete the whole cluster: clusterctl cluster destroy"
_MAY_STILL_BE_UP = (Proof.LEASE, Proof.RELEASED)
"""After these proofs the node may still be up and running unleased resources."""

_PROOF_TEXT = {
    Proof.LEASE: "its lease expired",
    Proof.RELEASED: "reported by the node",
    Proof.FENCED: "it was fenced",
    Proof.CONFIRMED: "confirmed by the operator",
}


def bootstrap(state: Replicated, command: Found) -> tuple[Replicated, Reply]:
    """Create a cluster with one member."""
    member = Member(
        name=command.node,
        raft_id=command.raft_id,
        address=command.address,
        since_wall=command.wall,
    )
    created = replace(
        state,
        cluster=command.cluster,
        members=(member,),
        next_raft_id=command.raft_id + 1,
        resets_by_default=command.format >= SELF_RESET_FORMAT,
    )
    event = entry(
        "founded",
        f"{_titled(command.cluster)} created on {command.node}",
        command.wall,
        node=command.node,
    )
    return accept(with_format(created, command.format), event, detail=command.raft_id)


def _titled(cluster: str) -> str:
    return "the cluster was" if cluster == "cluster" else f"cluster {cluster}"


def set_address(state: Replicated, command: SetAddress) -> tuple[Replicated, Reply]:
    """Change a member's address; the member listens there once it applies this."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    if member.is_remote and (
        refused := check_remote_address(state, member.name, command.address)
    ):
        return state, refused
    changed = state.with_member(replace(member, address=command.address))
    event = entry(
        "address",
        f"address of {command.node} changed to {command.address}",
        command.wall,
        node=command.node,
        author=command.author,
    )
    return accept(changed, event)


def has_no_links(member: Member) -> Refused:
    """Refuse to change the links of a remote member."""
    return not_safe(
        f"{member.name} is a remote member: it connects to the voters and has no links"
        " of its own",
        hint=f"to change its address: clusterctl node address {member.name}=IP",
    )


def remove_member(state: Replicated, command: RemoveMember) -> tuple[Replicated, Reply]:
    """Remove a member with its history, holds, moves and attributes."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    if member.state is MemberState.LOST:
        return state, not_safe(
            f"{member.name} is lost and may still be running resources",
            hint=f"clusterctl node confirm-off {member.name}",
        )
    kept = tuple(m for m in state.members if m.name != command.node)
    if member.state is MemberState.ONLINE:
        refused = _check_removable(state, member, kept)
        if refused is not None:
            return state, refused
    forgotten = _reset_node_history(
        replace(state, members=kept), member, "", clear_fail_counts=True
    )
    status = forgotten.status
    holds = tuple(h for h in status.holds if h.node != command.node)
    moves = tuple(m for m in status.moves if command.node not in (m.node, m.source))
    changed = replace(forgotten, status=replace(status, holds=holds, moves=moves))
    changed = drop_node_attributes(changed, command.node, permanent=True)
    changed = with_killed(changed, command.node, ())
    event = entry(
        "left",
        f"{command.node} left the cluster",
        command.wall,
        node=command.node,
        author=command.author,
    )
    return accept(changed, replace(event, is_remote=member.is_remote))


def _check_removable(
    state: Replicated, member: Member, kept: tuple[Member, ...]
) -> Refused | None:
    """Refuse to remove a node that may run resources or is needed for quorum."""
    name = member.name
    held = sorted(
        {*held_resources(state, name), *started_without_quorum_on(state, name)}
    )
    if held:
        return not_safe(
            f"{member.name} may still be running {', '.join(held)}",
            hint=f"on {member.name}: clusterctl cluster leave",
        )
    if member.is_remote:
        return None
    return check_remaining_voters(f"without {member.name}", kept)


def admit(state: Replicated, command: Admit) -> tuple[Replicated, Reply]:
    """Open a new session; the node's resources must be probed again."""
    member = state.member(command.node)
    if member is None or (member.state is MemberState.LOST and not command.resumes):
        return state, not_safe(
            f"{command.node} cannot come online now: it is lost or not a member"
        )
    if member.state is MemberState.ONLINE:
        return _readmit_online(state, member, command)
    rebooted = member.boot != command.boot
    admitted = replace(
        member,
        state=MemberState.ONLINE,
        session=max(member.session, command.forfeited) + 1,
        boot=command.boot,
        since_wall=command.wall,
        reason="",
        proof=None,
        cleared=(),
        version=command.version,
        has_filter=command.has_filter,
        watchdog=command.watchdog,
        watchdog_caveat=command.watchdog_caveat,
    )
    was_off = machine_boot_id(member.boot) != machine_boot_id(command.boot)
    changed = record_session_kills(state, member.name, was_off=was_off)
    changed = changed.with_member(admitted)
    changed = _reset_node_history(
        changed, member, command.boot, clear_fail_counts=rebooted
    )
    changed = _end_reboot_holds(changed, member, command.boot)
    changed = drop_node_attributes(changed, member.name)
    event = entry(
        "node-online", f"{member.name} is online", command.wall, node=member.name
    )
    return accept(changed, event, detail=admitted.session)


def _readmit_online(
    state: Replicated, member: Member, command: Admit
) -> tuple[Replicated, Reply]:
    """Reset the history of an online node whose runner restarted, to probe it.

    The session continues: nothing was reported as released, and if only the runner
    died, the guard still protects the node's resources.
    """
    accepted = Accepted(index=state.index, detail=member.session)
    updated = replace(
        member,
        boot=command.boot,
        has_filter=command.has_filter,
        watchdog=command.watchdog,
        watchdog_caveat=command.watchdog_caveat,
    )
    if state.format >= MEMBER_VERSION_FORMAT:
        updated = replace(updated, version=command.version)
    state = state.with_member(updated)
    if member.boot == command.boot:
        return state, accepted
    # Without a reboot the resources still run, and their fail counts and promotion
    # scores still hold.
    has_rebooted = machine_boot_id(member.boot) != machine_boot_id(command.boot)
    forgets = has_rebooted or state.format < FORMAT_3
    if has_rebooted:
        state = record_session_kills(state, member.name, was_off=True)
    changed = _reset_node_history(
        state, member, command.boot, clear_fail_counts=forgets
    )
    changed = _end_reboot_holds(changed, member, command.boot)
    if forgets:
        changed = drop_node_attributes(changed, member.name)
    event = entry(
        "runner-anew",
        f"the process that runs resource agents on {member.name} restarted",
        command.wall,
        node=member.name,
    )
    return append_history(changed, event), accepted


def _in_session(
    state: Replicated, command: Evict | Clear | Release, wanted: MemberState
) -> Member | None:
    """Return the command's member if its session matches and is in state `wanted`."""
    member = state.member(command.node)
    if member is None or member.state is not wanted:
        return None
    return member if member.session == command.session else None


def evict(state: Replicated, command: Evict) -> tuple[Replicated, Reply]:
    """Close a session: the node is lost, and unclean until it is released."""
    member = _in_session(state, command, MemberState.ONLINE)
    if member is None:
        return state, not_safe(
            f"{command.node} is not online, or has rejoined the cluster in the"
            f" meantime (membership session {command.session} has ended)"
        )
    lost = replace(
        member,
        state=MemberState.LOST,
        evicted_at=state.index,
        cleared=(),
        since_wall=command.wall,
        reason=command.reason,
    )
    event = entry(
        "node-lost",
        f"{member.name} is lost: {command.reason}",
        command.wall,
        node=member.name,
        cause=command.reason,
    )
    changed = drop_node_attributes(state.with_member(lost), member.name)
    if state.format >= INCIDENT_HISTORY_FORMAT:
        until = max(map(sum, absence_periods(changed, lost)), default=0.0)
        if until > command.wall:
            text = f"{member.name} has shut down as planned"
            event = replace(event, text=text, planned_until_wall=until)
    return accept(changed, event)


def report_quorum_loss(
    state: Replicated, command: ReportQuorumLoss
) -> tuple[Replicated, Reply]:
    """Record in the history a period in which a node could commit nothing."""
    text = f"{command.node} has quorum again"
    event = entry("quorum-regained", text, command.wall, node=command.node)
    return accept(state, replace(event, duration=command.seconds))


def report_thaw(state: Replicated, command: ReportThaw) -> tuple[Replicated, Reply]:
    """Record in the history an outage after which the node's session continued."""
    text = f"resources on {command.node} were frozen for {command.seconds:.1f} s"
    cause = "no majority responded to its heartbeats"
    event = entry("thawed", text, command.wall, node=command.node, cause=cause)
    return accept(state, event)


def clear(state: Replicated, command: Clear) -> tuple[Replicated, Reply]:
    """Record that a lost node has released the resources of one class."""
    member = _in_session(state, command, MemberState.LOST)
    if member is None:
        return state, not_safe(f"{command.node} is not lost")
    if command.release in member.cleared:
        return state, Accepted(index=state.index)
    if is_stop_awaited(member, command.release):
        return state, _overdue_stop(member)
    cleared = replace(member, cleared=(*member.cleared, command.release))
    event = entry(
        "node-cleared",
        f"resources with stop method `release: {command.release.value}` are now known"
        f" to be stopped on {member.name}",
        command.wall,
        node=member.name,
        cause="its lease ran out",
    )
    return accept(state.with_member(cleared), event)


def _overdue_stop(member: Member) -> Refused:
    return not_safe(f"{member.name} has reported a stop that has not succeeded")


def is_releasable(state: Replicated, member: Member, proof: Proof) -> bool:
    """Tell whether the node is lost, or offline and only now proven to be off."""
    if member.state is MemberState.OFFLINE and state.format >= FORMAT_2:
        return member.proof in _MAY_STILL_BE_UP and proof not in _MAY_STILL_BE_UP
    return member.state is MemberState.LOST


def release(state: Replicated, command: Release) -> tuple[Replicated, Reply]:
    """Record that a lost node has released all exclusive resources: it is offline."""
    member = state.member(command.node)
    if (
        member is None
        or member.session != command.session
        or not is_releasable(state, member, command.proof)
    ):
        return state, not_safe(f"{command.node} is not lost")
    if command.proof is Proof.LEASE and member.overdue_session:
        held = held_resources(state, member.name).values()
        if any(is_stop_awaited(member, each) for each in held):
            return state, _overdue_stop(member)
    offline = replace(
        member,
        state=MemberState.OFFLINE,
        since_wall=command.wall,
        proof=command.proof,
        overdue_session=0,
    )
    was_off = command.proof not in _MAY_STILL_BE_UP
    changed = record_session_kills(state, member.name, was_off=was_off)
    changed = changed.with_member(offline)
    changed = _drop_released_history(changed, member, command.proof)
    if command.proof is Proof.CONFIRMED:
        changed = _confirm_pending_fencings(changed, command)
    event = entry(
        "node-released",
        f"{member.name} has released its resources ({_PROOF_TEXT[command.proof]})",
        command.wall,
        node=member.name,
        author=command.author,
        cause=command.proof.value,
    )
    return accept(changed, event)


def _confirm_pending_fencings(state: Replicated, command: Release) -> Replicated:
    """Complete the pending fencings of a node that an operator confirmed as off."""
    fencings = tuple(
        replace(
            each,
            state=FencingState.SUCCEEDED,
            ended_wall=command.wall,
            delegate=CONFIRMED_BY + command.author,
        )
        if each.target == command.node and each.is_pending and each.stops_resources
        else each
        for each in state.fencings
    )
    return replace(state, fencings=fencings)


def take_over(state: Replicated, command: TakeOver) -> tuple[Replicated, Reply]:
    """Record the new coordinator."""
    changed = replace(state, coordinator=command.node, term=command.term)
    event = entry(
        "coordinator",
        f"{command.node} is now the coordinator (Raft leader, term {command.term})",
        command.wall,
        node=command.node,
    )
    return accept(changed, event)


def _end_reboot_holds(state: Replicated, before: Member, boot: str) -> Replicated:
    """Clear the node's until-reboot holds if it has rebooted."""
    if machine_boot_id(before.boot) == machine_boot_id(boot):
        return state
    status, node = state.status, before.name
    kept = tuple(e for e in status.holds if not (e.until_reboot and e.node == node))
    return replace(state, status=replace(status, holds=kept))


def _reset_node_history(
    state: Replicated, before: Member, boot: str, *, clear_fail_counts: bool
) -> Replicated:
    """Reset a node's operation history so that it is probed again.

    Unless the node has rebooted, its resources may still be running, so their start
    operations are kept.
    """
    runs_on = machine_boot_id(before.boot) == machine_boot_id(boot)
    left = [each for each in _histories_to_probe(state, before) if runs_on]
    forgotten = _with_history(state, before, left)
    if not clear_fail_counts or not state.status.fail_counts_on(before.name):
        return forgotten
    status = forgotten.status
    counts = tuple(each for each in status.fail_counts if each.node != before.name)
    return replace(forgotten, status=replace(status, fail_counts=counts))


def _drop_released_history(
    state: Replicated, before: Member, proof: Proof
) -> Replicated:
    """Drop a released node's history, except for resources that need no lease."""
    unleased = [
        each
        for each in _histories_to_probe(state, before)
        if proof in _MAY_STILL_BE_UP
        and each.started is not None
        and not each.started.exclusive
    ]
    return _with_history(state, before, unleased)


def _histories_to_probe(state: Replicated, member: Member) -> list[NodeHistory]:
    """Return what is kept of a node's histories until it has been probed."""
    known = state.status.histories_on(member.name)
    return [
        left for each in known if (left := reset_for_probe(state, each)) is not None
    ]


def _with_history(
    state: Replicated, member: Member, histories: list[NodeHistory]
) -> Replicated:
    return replace(state, status=state.status.with_histories_on(member.name, histories))


def set_vote(state: Replicated, command: SetVote) -> tuple[Replicated, Reply]:
    """Grant or revoke a member's vote; the leader then changes the Raft voters."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    if member.is_remote and command.has_vote:
        return state, not_safe(
            f"{member.name} is a remote member, which has no Raft log and cannot vote",
            hint=f"let {member.name} leave the cluster, then join it with a token from"
            " `clusterctl cluster token`",
        )
    if member.is_witness and not command.has_vote:
        return state, not_safe(
            f"{member.name} is a witness (a node that only votes), so its vote cannot"
            " be removed"
        )
    if command.is_temporary and not (
        member.is_vote_suspended if command.has_vote else member.has_vote
    ):
        return state, Accepted(index=state.index)  # An operator has set it meanwhile.
    changed = replace(
        member,
        has_vote=command.has_vote,
        is_vote_suspended=command.is_temporary and not command.has_vote,
    )
    members = tuple(changed if each is member else each for each in state.members)
    if member.has_vote and not command.has_vote:
        refused = check_remaining_voters(f"without the vote of {member.name}", members)
        if refused is not None:
            return state, refused
    word = "is now a voter" if command.has_vote else "is no longer a voter"
    if command.is_temporary:
        word = "votes again" if command.has_vote else "has no vote until it returns"
    event = entry(
        "vote",
        f"{member.name} {word}",
        command.wall,
        node=member.name,
        author=command.author,
    )
    return accept(replace(state, members=members), event)


def check_remaining_voters(without: str, members: Iterable[Member]) -> Refused | None:
    """Refuse a change that would leave no quorum or no possible coordinator."""
    voters = voting(members)
    online = [each for each in voters if each.state is MemberState.ONLINE]
    if not voters:
        return not_safe(f"{without}, no voter would remain", hint=DESTROY_HINT)
    if 2 * len(online) > len(voters):
        if any(not each.is_witness for each in online):
            return None
        return not_safe(
            f"{without}, all online voters would be witnesses (vote-only nodes), which"
            " cannot be the coordinator (Raft leader)",
            hint=DESTROY_HINT,
        )
    return not_safe(
        f"{without}, only {len(online)} of {len(voters)} voters would be online: no"
        " quorum",
        hint="bring the other voters back first, or remove permanently lost nodes",
    )
