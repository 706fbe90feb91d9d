"""API methods for the cluster lifecycle, secrets and upgrades."""

import asyncio
from dataclasses import replace
from typing import Literal

from clusterd.api.arguments import Name, Texts, known_member
from clusterd.api.backend import BootstrapOptions, ClusterMembership, JoinOptions
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    from_refusal,
    no_quorum,
    not_safe,
    request_error,
    require_accepted,
    waiting_error,
)
from clusterd.api.handlers.config import reload_agent_metadata
from clusterd.api.last_home import require_other_home
from clusterd.api.peers import ask, collect_vitals, store_secret
from clusterd.api.preconditions import (
    require_quorum_after_leave,
)
from clusterd.api.protocol import Exit
from clusterd.api.registry import MethodGroup, Remote
from clusterd.api.responses import (
    DestructionDocument,
    FinalizedDocument,
    HandOverDocument,
    LeaveDocument,
    ListedSecretDocument,
    MembershipDocument,
    RecoveryDocument,
    SecretDocument,
    UpgradeAnswer,
)
from clusterd.api.secret_changes import (
    adopt_secrets,
    commit_secret,
    compare_secrets,
    repeated_stamp,
)
from clusterd.api.secret_checks import check_secret
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.user import Role
from clusterd.state.command import Audit, Finalize
from clusterd.state.destroy import destroy_refusal
from clusterd.state.enrolment import is_restricted_witness
from clusterd.state.formats import FORMAT, FORMAT_2, FORMAT_3
from clusterd.state.local.local_view import DIVERGED_HINT, diverged_text
from clusterd.state.membership import check_remaining_voters
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby
from clusterd.wire.peer_calls import CAMPAIGN

methods = MethodGroup("Cluster")

_BEHIND_LISTED = 10
_POLL_INTERVAL = 0.05


@methods.add("cluster-init", Role.ADMIN, has_dry_run=True)
async def bootstrap(
    context: RequestContext,
    *,
    name: Name = "",
    cluster: Name = "",
    address: str = "",
    timing: str = "",
) -> MembershipDocument:
    """Bootstrap a new cluster with this node as its first member."""
    _require_no_cluster(context)
    options = BootstrapOptions(
        node=NodeName(name) if name else None,
        cluster=cluster or "cluster",
        address=address,
        timing=timing,
        author=context.request.author,
    )
    creating = context.backend.cluster_init(options)
    return _membership_response(await context.await_change(creating, has_checks=True))


@methods.add("cluster-join", Role.ADMIN, remote=Remote.SERVED, has_dry_run=True)
async def join(
    context: RequestContext,
    *,
    token: str,
    name: Name = "",
    address: str = "",
    witness: bool = False,
) -> MembershipDocument:
    """Join the cluster that issued the token.

    On a remote member or witness, with a token of the same cluster for that kind of
    member, get a new certificate instead. This is the way back after a missed CA
    rotation, or after the certificate has expired.
    """
    if not _may_join_again(context):
        _require_no_cluster(context)
    options = JoinOptions(
        token=token.strip(),
        node=NodeName(name) if name else None,
        address=address,
        author=context.request.author,
        is_witness=witness,
    )
    joining = context.backend.cluster_join(options)
    membership = await context.await_change(joining, has_checks=True)
    joined, warnings = _membership_response(membership), [membership.warning]
    if (waiting := context.backend.live().waiting) is not None:
        warnings += (waiting.text, waiting.hint)
    if warning := "; ".join(filter(None, warnings)):
        joined["warning"] = warning
    return joined


@methods.add("cluster-leave", Role.ADMIN, remote=Remote.SERVED, has_dry_run=True)
async def leave(context: RequestContext, *, override: Texts = ()) -> LeaveDocument:
    """Remove this node from the cluster and delete its cluster data.

    Refused if the cluster would lose quorum or a resource its last eligible node,
    unless `override` lists `quorum` or `last-home`. A node that was already removed
    only deletes its local data. So does, with `quorum`, one whose daemon is waiting.
    `kept_secrets` are not deleted, because no other node may have them.
    """
    await _wait_for_election(context)
    live = context.backend.live()
    if live.waiting is not None and "quorum" not in override:
        raise waiting_error(live.waiting, may_abandon=True)
    state = _state_to_abandon(context)
    if "quorum" not in override and not live.removal:
        if live.diverged:
            raise not_safe(diverged_text(live.node, live.diverged), DIVERGED_HINT)
        if live.is_remote and not live.has_majority:
            hint = "to leave without notifying the cluster, use --override quorum"
            raise RequestRefusedError(replace(no_quorum(live).fault, hint=hint))
        context.require_quorum()
        require_quorum_after_leave(live)
    is_alone = not live.has_majority or bool(live.diverged)
    left = [each for each in state.full_members if each.name != live.node]
    if not (is_alone or live.is_remote):
        # The removal would be refused only after the resources have stopped.
        refusal = check_remaining_voters(f"without {live.node}", left)
        if refusal is not None:
            raise from_refusal(refusal)
    if "last-home" not in override and not is_alone:
        await require_other_home(context, frozenset({live.node}))
    leaving = context.backend.cluster_leave(context.request.author, is_alone=is_alone)
    reply = require_accepted(await context.await_change(leaving))
    return {
        "index": reply.index,
        "node": live.node,
        "cluster": state.cluster,
        "alone": is_alone and not live.removal,
        "kept_secrets": list(context.backend.secret_names()),
    }


@methods.add("cluster-recover", Role.ADMIN, has_dry_run=True)
async def recover(context: RequestContext) -> RecoveryDocument:
    """Remove all other members after a permanent loss of quorum.

    Refused on a witness, and while any other member is reachable.
    """
    state, live = context.state(), context.backend.live()
    others = [each.name for each in state.full_members if each.name != live.node]
    if live.removal:  # The cluster still exists: resources would run twice.
        raise no_quorum(live)
    if live.has_quorum:
        text = "the cluster has quorum and needs no recovery"
        raise not_safe(text, "to remove a dead node: clusterctl node remove NAME")
    if is_restricted_witness(state, live.node):
        text = f"{live.node} is a witness: it lacks the CA key, and could admit no node"
        raise not_safe(
            text,
            "run this on a full member; if none is left, create a new cluster and"
            " restore a backup, or apply the output of `clusterctl config show`",
        )
    reachable = [each for each in others if live.reaches(each)]
    if reachable:
        are = "is" if len(reachable) == 1 else "are"
        text = (
            f"{', '.join(reachable)} {are} still reachable; `cluster recover` requires"
            " all other nodes to be permanently down"
        )
        raise not_safe(
            text,
            "first run on each reachable node: clusterctl cluster leave --override"
            " quorum",
        )
    recovery = context.backend.cluster_recover(context.request.author)
    reply = require_accepted(await context.await_change(recovery))
    return {"index": reply.index, "node": live.node, "removed": [*map(str, others)]}


@methods.add("cluster-destroy", Role.ADMIN, has_dry_run=True)
async def destroy(context: RequestContext) -> DestructionDocument:
    """Destroy the cluster; requires quorum and that all resources are stopped.

    `missed` lists the members that did not confirm. A waiting daemon can destroy a
    cluster of which it is the only member, and leaves its clone instances running.
    """
    await _wait_for_election(context)
    state = _state_to_abandon(context)
    is_waiting = context.backend.live().waiting is not None
    if not is_waiting:
        context.require_quorum()
        if (refusal := destroy_refusal(state)) is not None:
            raise from_refusal(refusal)
    missed = await context.await_change(
        context.backend.cluster_destroy(context.request.author), has_checks=is_waiting
    )
    return {"cluster": state.cluster, "missed": [str(each) for each in missed]}


@methods.add(
    "secret-set", Role.ADMIN, witness_may_not="set or delete a secret", has_dry_run=True
)
async def set_secret(
    context: RequestContext, *, name: Name, value: str | None = None
) -> SecretDocument:
    """Store the value of `secret:NAME` on every full member; a null value deletes it.

    Requires quorum. `missed` lists the members that did not confirm. With
    `will_catch_up` they get it by themselves; before the upgrade is finalized, they do
    not. A secret that a load balancer uses cannot be deleted, and HAProxy must be able
    to load it. Remote members (`has_remotes`) receive it later, if they need it.
    `replaced`: the secret had another value.
    """
    warnings = await check_secret(context, name, value)
    replaces = (
        value is not None
        and name in context.backend.secret_names()
        and await repeated_stamp(context, name, value) is None
    )
    has_revisions = context.state().format >= FORMAT_3
    if has_revisions:
        await _wait_for_election(context)
        missed = await commit_secret(context, name, value)
    else:
        await audit(context, f"secret {'delete' if value is None else 'set'} {name}")
        missed = await context.await_change(store_secret(context.backend, name, value))
    result: SecretDocument = {"name": name, "missed": [str(each) for each in missed]}
    if replaces:
        result["replaced"] = True
    if missed and has_revisions:
        result["will_catch_up"] = True
    if context.state().remotes:
        result["has_remotes"] = True
    return {**result, "warnings": warnings} if warnings else result


@methods.add("secrets", Role.ADMIN, witness_may_not="list the secrets")
async def list_secrets(
    context: RequestContext,
) -> dict[Literal["secrets"], list[ListedSecretDocument]]:
    """List the secrets without their values, and compare them between the members."""
    return {"secrets": await compare_secrets(context)}


@methods.add("hand-over", Role.OPERATE, has_dry_run=True)
async def hand_over(
    context: RequestContext, *, node: NodeName | None = None
) -> HandOverDocument:
    """Transfer the coordinator role and wait until the transfer is complete.

    Without `node`, another online node is chosen, preferably one not in standby.
    """
    state = context.state()
    context.require_quorum()
    before = state.coordinator
    chosen = _choose_coordinator(node, state)
    await context.retry_until(
        lambda: ask(context.backend, CAMPAIGN, chosen, ""),
        lambda state: state.coordinator == chosen,
        f"{chosen} did not become the coordinator (Raft leader)",
    )
    return {
        "index": context.state().index,
        "changed": before != chosen,
        "coordinator": chosen,
        "before": before,
    }


def _choose_coordinator(wanted: NodeName | None, state: Replicated) -> NodeName:
    """Return the requested or best new coordinator. Raises RequestRefusedError."""
    eligible = [
        each.name
        for each in state.hosts
        if each.state is MemberState.ONLINE and not each.is_remote
    ]
    if wanted is None:
        others = [each for each in eligible if each != state.coordinator]
        if not others:
            raise request_error(
                "E-NODE",
                "cannot transfer the coordinator (Raft leader) role: no other node is"
                " online",
                "clusterctl node list",
            )
        return min(others, key=lambda node: in_standby(node, state))
    if wanted not in eligible:
        member = known_member(wanted, state)
        role = "remote member" if member.is_remote else "witness (vote-only node)"
        why = f"a {role} and cannot be the coordinator (Raft leader)"
        if member.state is not MemberState.ONLINE:
            why = member.state.value
        raise request_error(
            "E-NODE", f"{wanted} is {why}", f"clusterctl node show {wanted}"
        )
    return wanted


@methods.add("upgrade", Role.READ)
async def get_upgrade_status(context: RequestContext) -> UpgradeAnswer:
    """Return the version of each member and whether the upgrade is finalized."""
    versions, own = await _member_versions(context), context.backend.live().version
    return {
        "version": own,
        "finalized": context.state().format >= FORMAT,
        "behind": [node for node, version in versions.items() if version != own],
        "nodes": [{"name": n, "version": version} for n, version in versions.items()],
    }


@methods.add("upgrade-finalize", Role.ADMIN, has_dry_run=True)
async def finalize_upgrade(context: RequestContext) -> FinalizedDocument:
    """Switch the log to the current format; older versions can no longer read it.

    Every member must run this version, except remote members that do not respond. Then
    the agent metadata is reloaded, and secrets in use that are equal on all members get
    a revision. A repeated request runs those steps again.
    """
    versions, own = await _member_versions(context), context.backend.live().version
    remotes = {each.name for each in context.state().remotes}
    behind = [
        f"{node} {f'runs {version}' if version else 'does not respond'}"
        for node, version in versions.items()
        if version != own and (version or node not in remotes)
    ]
    if behind:
        if len(behind) > _BEHIND_LISTED + 1:
            behind[_BEHIND_LISTED:] = [f"and {len(behind) - _BEHIND_LISTED} more"]
        hint = "upgrade these nodes; to remove a dead one: clusterctl node remove NAME"
        text = f"not every member runs clusterd {own}: {', '.join(behind)}"
        raise request_error("E-VERSIONS", text, hint, Exit.NOT_SAFE)
    member = context.state().member(context.backend.live().node)
    is_witness = member is not None and member.is_witness
    if context.state().format >= FORMAT:
        if not is_witness and context.backend.live().has_quorum:
            await _complete_upgrade(context, own)
        return {"changed": False, "version": own}
    if member is not None and is_witness and context.state().versions:
        # Once the upgrade is finalized, it could not reload the agent metadata.
        text = f"{member.name} is a witness and may not finalize an upgrade"
        raise not_safe(text, "run the command on another node")
    author, wall = context.request.author, context.backend.now_wall()
    await context.commit(
        Finalize(
            format=FORMAT,
            version=own,
            author=author,
            wall=wall,
            excludes_format_2=True,
            excludes_format_3=True,
            excludes_format_4=True,
            excludes_format_5=True,
            excludes_format_6=True,
        )
    )
    await _complete_upgrade(context, own)
    return {"changed": True, "version": own}


async def _complete_upgrade(context: RequestContext, version: str) -> None:
    """Run the steps that follow the change of the format, unless they are done."""
    # The request ID belongs to that change.
    context = replace(context, request=replace(context.request, args={}))
    for step, run in (
        ("reloading the agent metadata", reload_agent_metadata),
        ("giving the secrets a revision", adopt_secrets),
    ):
        try:
            await run(context)
        except RequestRefusedError as error:
            text = (
                f"the upgrade to {version} is finalized and cannot be undone, but"
                f" {step} failed: {error.fault.text}"
            )
            hint = "to run the remaining steps: clusterctl cluster upgrade finalize"
            fault = replace(error.fault, text=text, hint=hint)
            raise RequestRefusedError(fault) from None


async def _member_versions(context: RequestContext) -> dict[str, str]:
    """Return each member's version, or "" if it does not respond."""
    context.state()
    found = await context.await_read(
        collect_vitals(context.backend),
        "the nodes did not report their clusterd versions",
    )
    return {str(e.node): e.vitals.version if e.vitals else "" for e in found}


async def audit(context: RequestContext, action: str) -> None:
    """Require a quorum for an operation outside the log, and record it in the log.

    Older daemons cannot read the entry, so before format 2 only journals record it.
    """
    await _wait_for_election(context)
    context.require_quorum()
    if context.state().format >= FORMAT_2:
        node, wall = context.backend.live().node, context.backend.now_wall()
        author = context.request.author
        await context.commit(Audit(action=action, node=node, author=author, wall=wall))


async def _wait_for_election(context: RequestContext) -> None:
    """Wait until this node either knows a leader or knows that it has no quorum.

    Just after its start a node counts all voters as reachable. That is harmless for a
    proposal, but not for an operation that takes effect without a commit.
    """

    async def wait() -> None:
        while (live := context.backend.live()).has_majority and not live.has_quorum:  # noqa: ASYNC110
            await asyncio.sleep(_POLL_INTERVAL)

    await context.await_read(wait(), "no coordinator was elected")


def _state_to_abandon(context: RequestContext) -> Replicated:
    """Return the cluster state, or only the cluster's name while the daemon waits."""
    waiting = context.backend.live().waiting
    return context.state() if waiting is None else Replicated(cluster=waiting.cluster)


def _may_join_again(context: RequestContext) -> bool:
    """Tell whether this member has no CA key, or its conversion may have broken off."""
    if context.backend.remote_name() is not None:
        return True
    state, live = context.backend.state(), context.backend.live()
    own = state.member(live.node)
    if own is not None and own.is_witness:
        return state.format >= FORMAT_2
    is_non_voter = own is not None and not own.has_vote
    return is_non_voter and state.format >= FORMAT_2 and not live.has_quorum


def _require_no_cluster(context: RequestContext) -> None:
    state = context.backend.state()
    if state.cluster:
        text = f'this node is already a member of cluster "{state.cluster}"'
        raise request_error(
            "E-IN-CLUSTER", text, "clusterctl cluster leave", Exit.CONFLICT
        )


def _membership_response(membership: ClusterMembership) -> MembershipDocument:
    found: MembershipDocument = {
        "cluster": membership.cluster,
        "node": membership.node,
        "fingerprint": membership.fingerprint,
        "members": [str(each) for each in membership.members],
    }
    return {**found, "remote": True} if membership.is_remote else found
