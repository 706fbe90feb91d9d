"""Apply the membership commands: bootstrap, join, node lost, node back and remove."""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.fencing import FencingState
from clusterd.model.membership import Member, MemberState, Proof, machine_boot_id
from clusterd.model.names import history_name
from clusterd.model.status import NodeHistory, history_key
from clusterd.state.activity import reset_for_probe
from clusterd.state.attributes import drop_node_attributes
from clusterd.state.command import (
    AddMember,
    Admit,
    Clear,
    Evict,
    Found,
    IssueToken,
    Release,
    RemoveMember,
    SetAddress,
    SetVote,
    TakeOver,
)
from clusterd.state.formats import FORMAT_2, LAST_FORMAT_1_VERSION
from clusterd.state.held_resources import held_resources
from clusterd.state.history import accept, append_history, entry
from clusterd.state.replicated import JoinToken, Replicated, voting
from clusterd.state.reply import (
    Accepted,
    Refusal,
    Refused,
    Reply,
    not_safe,
    unknown_node,
)

_MAY_STILL_BE_UP = (Proof.LEASE, Proof.RELEASED)
"""After these proofs the node may still be up and running unleased resources."""

_PROOF_TEXT = {
    Proof.LEASE: "its lease expired",
    Proof.RELEASED: "reported by the node",
    Proof.FENCED: "it was fenced",
    Proof.CONFIRMED: "confirmed by the operator",
}

TOKENS_KEPT = 50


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
        format=command.format,
    )
    event = entry(
        "founded",
        f"cluster {command.cluster} created on {command.node}",
        command.wall,
        node=command.node,
    )
    return accept(created, event, detail=command.raft_id)


def issue_token(state: Replicated, command: IssueToken) -> tuple[Replicated, Reply]:
    """Store a join token's digest, and drop expired tokens."""
    unexpired = [t for t in state.tokens if t.expires_wall > command.wall]
    token = JoinToken(digest=command.digest, expires_wall=command.expires_wall)
    changed = replace(state, tokens=(*unexpired, token)[-TOKENS_KEPT:])
    return changed, Accepted(index=state.index)


def add_member(state: Replicated, command: AddMember) -> tuple[Replicated, Reply]:
    """Add a node. A retry by the same node gets the same reply."""
    token = next((t for t in state.tokens if t.digest == command.token_digest), None)
    known = state.member(command.node)
    if token is None or token.expires_wall < command.wall:
        return state, _bad_token("the join token is unknown or has expired")
    if token.used_by and token.used_by != command.node:
        return state, _bad_token(f"the join token was already used by {token.used_by}")
    if known is not None:
        if token.used_by == command.node:
            return state, Accepted(index=state.index, detail=known.raft_id)
        return state, Refused(
            why=Refusal.NAME_TAKEN,
            text=f'a node named "{command.node}" ({known.address}) is already a member',
            hint="choose another name, or remove the old member: clusterctl node"
            f" remove {command.node}",
        )
    if state.format >= FORMAT_2 and command.version == LAST_FORMAT_1_VERSION:
        return state, not_safe(
            f"{command.node} runs clusterd {command.version}, which cannot read this"
            " cluster's Raft log",
            hint=f"upgrade clusterd on {command.node}; the token stays valid",
        )

    member = Member(
        name=command.node,
        raft_id=state.next_raft_id,
        address=command.address,
        since_wall=command.wall,
        version=command.version,
        is_witness=command.is_witness,
    )
    role = " as a witness" if command.is_witness else ""
    used = replace(token, used_by=command.node)
    changed = replace(
        state,
        members=(*state.members, member),
        next_raft_id=state.next_raft_id + 1,
        tokens=tuple(used if t is token else t for t in state.tokens),
    )
    event = entry(
        "joined",
        f"{command.node} joined{role} ({command.address})",
        command.wall,
        node=command.node,
    )
    return accept(changed, event, detail=member.raft_id)


def set_address(state: Replicated, command: SetAddress) -> tuple[Replicated, Reply]:
    """Change a member's address; the member listens there once it applies this."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    changed = _with_member(state, replace(member, address=command.address))
    event = entry(
        "address",
        f"address of {command.node} changed to {command.address}",
        command.wall,
        node=command.node,
        author=command.author,
    )
    return accept(changed, event)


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
    event = entry(
        "left",
        f"{command.node} left the cluster",
        command.wall,
        node=command.node,
        author=command.author,
    )
    return accept(changed, event)


def _check_removable(
    state: Replicated, member: Member, kept: tuple[Member, ...]
) -> Refused | None:
    """Refuse to remove a node that may run resources or is needed for quorum."""
    held = sorted(held_resources(state, member.name))
    if held:
        return not_safe(
            f"{member.name} may still be running {', '.join(held)}",
            hint=f"on {member.name}: clusterctl cluster leave",
        )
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
        session=member.session + 1,
        boot=command.boot,
        since_wall=command.wall,
        reason="",
        proof=None,
        cleared=(),
        version=command.version,
        has_filter=command.has_filter,
        watchdog=command.watchdog,
    )
    changed = _with_member(state, admitted)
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
    )
    state = _with_member(state, updated)
    if member.boot == command.boot:
        return state, accepted
    # After a reboot nothing is running, which is not a resource failure.
    changed = _reset_node_history(state, member, command.boot, clear_fail_counts=True)
    changed = _end_reboot_holds(changed, member, command.boot)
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
    changed = drop_node_attributes(_with_member(state, lost), member.name)
    return accept(changed, event)


def clear(state: Replicated, command: Clear) -> tuple[Replicated, Reply]:
    """Record that a lost node has released the resources of one class."""
    member = _in_session(state, command, MemberState.LOST)
    if member is None:
        return state, not_safe(f"{command.node} is not lost")
    if command.release in member.cleared:
        return state, Accepted(index=state.index)
    cleared = replace(member, cleared=(*member.cleared, command.release))
    event = entry(
        "node-cleared",
        f"resources with stop method `release: {command.release.value}` are now known"
        f" to be stopped on {member.name}",
        command.wall,
        node=member.name,
        cause="its lease ran out",
    )
    return accept(_with_member(state, cleared), event)


def release(state: Replicated, command: Release) -> tuple[Replicated, Reply]:
    """Record that a lost node has released all exclusive resources: it is offline."""
    member = _in_session(state, command, MemberState.LOST)
    if member is None:
        return state, not_safe(f"{command.node} is not lost")
    offline = replace(
        member, state=MemberState.OFFLINE, since_wall=command.wall, proof=command.proof
    )
    changed = _drop_released_history(
        _with_member(state, offline), member, command.proof
    )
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
            delegate=f"a human: {command.author}",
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


def _bad_token(text: str) -> Refused:
    return Refused(
        why=Refusal.BAD_TOKEN,
        text=text,
        hint="create a new token on a member: clusterctl cluster token",
    )


def _with_member(state: Replicated, member: Member) -> Replicated:
    members = tuple(member if m.name == member.name else m for m in state.members)
    return replace(state, members=members)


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
    if not clear_fail_counts:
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
    known = (h for h in state.status.history.values() if h.node == member.name)
    return [left for each in known if (left := reset_for_probe(each)) is not None]


def _with_history(
    state: Replicated, member: Member, histories: list[NodeHistory]
) -> Replicated:
    others = {k: h for k, h in state.status.history.items() if h.node != member.name}
    own = {history_key(h.node, history_name(h.instance)): h for h in histories}
    return replace(state, status=replace(state.status, history={**others, **own}))


def set_vote(state: Replicated, command: SetVote) -> tuple[Replicated, Reply]:
    """Grant or revoke a member's vote; the leader then changes the Raft voters."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    if member.is_witness and not command.has_vote:
        return state, not_safe(
            f"{member.name} is a witness (a node that only votes), so its vote cannot"
            " be removed"
        )
    changed = replace(member, has_vote=command.has_vote)
    members = tuple(changed if each is member else each for each in state.members)
    if member.has_vote and not command.has_vote:
        refused = check_remaining_voters(f"without the vote of {member.name}", members)
        if refused is not None:
            return state, refused
    word = "is now a voter" if command.has_vote else "is no longer a voter"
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
    if 2 * len(online) > len(voters):
        if any(not each.is_witness for each in online):
            return None
        return not_safe(
            f"{without}, all online voters would be witnesses (vote-only nodes), which"
            " cannot be the coordinator (Raft leader)",
            hint="to delete the whole cluster: clusterctl cluster destroy",
        )
    return not_safe(
        f"{without}, only {len(online)} of {len(voters)} voters would be online: no"
        " quorum",
        hint="bring the other voters back first, or remove permanently lost nodes",
    )
