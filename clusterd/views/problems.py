"""The errors and warnings in `clusterctl status`, each with a suggested command."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import dropwhile

from clusterd.model.backoff import is_retryable
from clusterd.model.configuration import NoQuorumPolicy
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import (
    Clone,
    Group,
    Resource,
    is_fence_device,
    primitives_of,
)
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.rollout import Rollout, describe_instances
from clusterd.state.activity import promoted_nodes
from clusterd.state.bans import Bans
from clusterd.state.documents import (
    ProblemDocument,
    ProblemKind,
    ProtectionDocument,
    ResourceDocument,
    Severity,
)
from clusterd.state.held_resources import (
    held_resources,
    is_blocked,
    leased_resources,
    unleased_resources,
)
from clusterd.state.hosts import hosts_of
from clusterd.state.local.local_view import (
    DIVERGED_CAUSE,
    DIVERGED_HINT,
    REMOVED_HINT,
    LocalView,
    diverged_text,
    removed_text,
)
from clusterd.state.name_lists import abbreviate
from clusterd.state.promotions import active_instances
from clusterd.state.removed import removed_histories
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import Presence, wants_promotion
from clusterd.views.degraded import degraded_problems
from clusterd.views.disks import disk_problems, slow_disk_problems
from clusterd.views.failover import (
    NEEDS_FENCING,
    blocked_commits,
    failover_condition,
    failover_obstacles,
)
from clusterd.views.failures import (
    Failure,
    describe_failures,
    failed_starts,
    restart_loops,
)
from clusterd.views.fencing import fencing_problems
from clusterd.views.findings import finding_problems, own_finding_problems
from clusterd.views.lease_end import observed_state, still_running
from clusterd.views.load_balancers import balancer_problems
from clusterd.views.nodes import node_problems, stall_hint
from clusterd.views.outages import blocked_title, is_down, missing_subject
from clusterd.views.pair import survivor_problems, tiebreaker_problems
from clusterd.views.planned_work import PlannedWork, marked
from clusterd.views.problem_document import problem
from clusterd.views.promotion import (
    outdated_hint,
    promotion_obstacles,
    repair_hint,
    replica_problems,
    unmonitored_problems,
)
from clusterd.views.protection import watchdog_problems
from clusterd.views.recoveries import is_unusable_node
from clusterd.views.rejoins import rejoin_problems
from clusterd.views.relations import prerequisites
from clusterd.views.resources import is_disabled, lacks_promoted, presence_by_node
from clusterd.views.self_reset import expected_resets, past_resets, self_reset_problems
from clusterd.views.stops import mistake_hint, override_hint, unclean_stop_problems

_KEEP_RUNNING = (NoQuorumPolicy.FREEZE, NoQuorumPolicy.IGNORE)
_LIST_FAILURES = ("resource-failed", "resource-not-running", "resource-not-promoted")
"""The kinds of problem whose cause includes the resource's recorded failures."""
STALE_AFTER = 5.0
"""Seconds without contact with a leader after which the status is stale."""


Failed = Mapping[ResourceName, Sequence[Failure]]
"""The failures of each primitive, newest first."""


def problems(
    state: Replicated,
    local: LocalView,
    resources: list[ResourceDocument],
    known: Sequence[Failure],
    protection: Sequence[ProtectionDocument],
    work: PlannedWork,
) -> list[ProblemDocument]:
    """Return all problems, planned ones included. `known` is the result of `failures`.

    Without a majority, the lack of quorum comes first, and problems that are read from
    the replicated state are marked as last known.
    """
    if local.removal:  # Everything else that this node knows is out of date.
        text = removed_text(local.node)
        return [
            problem(
                "node-removed", "error", "membership", text, local.removal, REMOVED_HINT
            )
        ]
    failed: dict[ResourceName, list[Failure]] = {}
    for failure in known:
        failed.setdefault(history_name(failure.count.instance), []).append(failure)
    shown = state
    if local.isolated is not None:  # Only this node can run anything for it.
        shown = replace(observed_state(state, local), members=local.isolated.members)
    found = [
        *_unconfirmed_restore(state),
        *node_problems(state, local, work),
        *past_resets(state, work.now_wall),
        *restart_loops(state),
        *_resources(shown, resources, failed, work, local),
        *removed_problems(state),
        *unclean_stop_problems(state),
        *_refused_reloads(state),
        *_failed_notifications(state),
    ]
    found += _other_failures(state, failed, [e for e in found if "planned" not in e])
    found += [
        *_rollout_problems(state, work),
        *_degraded(state, work),
        *unmonitored_problems(state),
    ]
    found += _failover_problems(state, resources, protection, work)
    found += rejoin_problems(state, work.now_wall)
    reported = {e["what"] for e in found if e["kind"] == "no-failover"}
    for each in replica_problems(state, reported):
        clone = state.configuration.top_of(ResourceName(each["what"]))
        found.append(marked(each, is_planned=bool(clone and work.awaits_scores(clone))))
    found += watchdog_problems(state, protection)
    found += [*self_reset_problems(state, protection), *expected_resets(state)]
    found += fencing_problems(state)
    found += [*balancer_problems(state, resources, work), *disk_problems(state)]
    found += finding_problems(state, local)
    if local.is_last_known:  # The suggested commands need quorum.
        found = [
            {**e, "text": f"last known: {e['text']}", "next": "", "last_known": True}
            for e in found
        ]
        for entry in found if not work.is_restarting else ():
            entry.pop("planned", None)  # Nothing progresses without quorum.
    own = [*_quorum_problems(state, local), *survivor_problems(state, local)]
    found = [
        *(marked(each, is_planned=work.interrupts_contact(each)) for each in own),
        *_unreleased(state, local),
        *own_finding_problems(local),
        *found,
        *tiebreaker_problems(state, local, work),
    ]
    return [*_split_brain(local), *found, *slow_disk_problems(local)]


def _failover_problems(
    state: Replicated,
    resources: Sequence[ResourceDocument],
    protection: Sequence[ProtectionDocument],
    work: PlannedWork,
) -> Iterator[ProblemDocument]:
    for clone, cause in blocked_commits(state):
        text, hint = f"commits of {clone.name} do not return", "bring a replica back"
        found = problem(
            "resource-commits-blocked", "error", clone.name, text, cause, hint
        )
        yield marked(found, is_planned=work.awaits_acknowledgement(clone))
    for each in failover_obstacles(state, resources, protection):
        name, text = each.resource, f"{each.resource} cannot fail over"
        found = problem("no-failover", "warning", name, text, each.cause, each.hint)
        top = state.configuration.top_of(ResourceName(name))
        has_replicas = isinstance(top, Clone) and top.promotable
        is_planned = (
            work.adds_node if top is None else has_replicas and work.awaits_replica(top)
        )
        yield marked(found, is_planned=is_planned and each.cause != NEEDS_FENCING)


def _degraded(state: Replicated, work: PlannedWork) -> Iterator[ProblemDocument]:
    for each in degraded_problems(state):
        top = state.configuration.top_of(ResourceName(each["what"]))
        awaits_replica = top is not None and work.awaits_replica(top)
        yield marked(each, is_planned=each["kind"] == "no-failover" and awaits_replica)


def _split_brain(local: LocalView) -> Iterator[ProblemDocument]:
    if local.diverged:
        text, cause = diverged_text(local.node, local.diverged), DIVERGED_CAUSE
        yield problem("split-brain", "error", "membership", text, cause, DIVERGED_HINT)


def _unconfirmed_restore(state: Replicated) -> Iterator[ProblemDocument]:
    if state.awaits_confirmation:
        text = "restored from a backup: no resource is started and no node is fenced"
        cause = "the old cluster may still run the same resources"
        hint = "once it is permanently off: clusterctl cluster confirm-restore"
        yield problem("restore-unconfirmed", "error", "restore", text, cause, hint)


def _unreleased(state: Replicated, local: LocalView) -> Iterator[ProblemDocument]:
    running = still_running(state, local) if local.unreleased else []
    hint = f"on {local.node}: journalctl -u clusterd"
    for name in local.unreleased:
        if name not in running:
            text = f"{name} was ended by force on {local.node}, and its stop failed"
            yield problem("resource-unreleased", "warning", name, text, hint=hint)
            continue
        text = f"{name} may still be running on {local.node}"
        cause = (
            "it could not be stopped when the node's lease (permission to run"
            " resources) ended"
        )
        yield problem("resource-unreleased", "error", name, text, cause, hint)


def _quorum_problems(state: Replicated, local: LocalView) -> Iterator[ProblemDocument]:
    policy = state.configuration.properties.no_quorum_policy
    if local.node in local.stalled:
        yield _stalled(local)
    elif local.is_catching_up:
        text = f"this status may be stale: {local.node} is catching up on the Raft log"
        yield problem("stale-status", "warning", "freshness", text)
        return
    elif not local.has_quorum:
        yield _no_quorum(local)
    else:
        if local.freshness is None or local.freshness > STALE_AFTER:
            text = "this status may be stale: no recent contact with the Raft leader"
            yield problem("stale-status", "warning", "freshness", text)
        return
    own = state.member(local.node)
    if local.lease_valid or (own is not None and own.is_witness):
        return
    holds_nothing = not held_resources(state, local.node)
    if holds_nothing and (local.isolated is not None or policy not in _KEEP_RUNNING):
        return
    if policy in _KEEP_RUNNING:
        text = (
            f"{local.node} keeps its resources running (no-quorum-policy:"
            f" {policy.value}) but starts no others"
        )
        yield problem("lease-lost", "warning", f"node {local.node}", text)
    else:
        text = _lease_ended(state, local)
        yield problem("lease-lost", "error", f"node {local.node}", text)


def _stalled(local: LocalView) -> ProblemDocument:
    lacks = "no current view" if local.is_remote else "no Raft log"
    text = f"this node ({local.node}) gets {lacks}, so it can run no operation"
    cause = "its heartbeats reach the other nodes, but replication has stalled"
    hint = stall_hint(local.node)
    return problem("node-stalled", "error", f"node {local.node}", text, cause, hint)


def _lease_ended(state: Replicated, local: LocalView) -> str:
    if local.is_frozen:
        done = "the node has frozen the resources that must not run twice"
    elif local.is_releasing:
        done = "the node is stopping the resources that must not run twice"
    elif still_running(state, local):
        done = "the node could not stop all resources that must not run twice"
    else:
        done = "the node has stopped the resources that must not run twice"
    kept = ", ".join(
        name
        for name in sorted(unleased_resources(state, local.node))
        if not is_blocked(state.status.of(local.node, name))
    )
    if kept and not leased_resources(state, local.node):
        return (
            f"{local.node} lost its lease (permission to run resources); still running"
            f" there: {kept}"
        )
    rest = f"; still running there: {kept}" if kept else ""
    return f"{local.node} lost its lease (permission to run resources): {done}{rest}"


def _no_quorum(local: LocalView) -> ProblemDocument:
    seen = local.reachable_voters()
    share = f"{len(seen)} of {len(local.voters)}"
    if local.has_majority and local.freshness is None:
        text = f"no coordinator (Raft leader) heard since {local.node} started"
        return problem("no-coordinator", "warning", "coordinator", text)
    if local.has_majority:
        text = (
            f"no coordinator (Raft leader): election in progress, {share} voters"
            " reachable"
        )
        cause = _failed_links(local)
        hint = "clusterctl cluster health" if cause else ""
        return problem("no-coordinator", "warning", "coordinator", text, cause, hint)
    unseen = sorted(set(local.voters) - set(seen))
    names = f" ({', '.join(seen)})" if seen else ""
    text = f"no quorum: this node sees {share} votes{names}"
    cause = f"not reachable: {', '.join(unseen)}" if unseen else ""
    hint = _quorum_hint(local, unseen)
    if local.takeover is not None:
        cause = "; ".join(filter(None, (cause, local.takeover.obstacle)))
        hint = local.takeover.hint
        if local.takeover.stall:
            text = f"no quorum: {local.takeover.stall}"
            cause = "; ".join(filter(None, (_failed_links(local), cause)))
        elif not unseen:
            text = f"{local.node} starts nothing until {local.takeover.partner} answers"
    for each in local.links:
        if each.peer in unseen and each.is_rejected:
            # The peer runs, so neither a recovery nor a confirmation may be advised.
            cause += f"; {each.peer} responds, but: {each.trouble}"
            hint = "check this node's clock and certificate: clusterctl cluster health"
            break
    return problem("no-quorum", "error", "quorum", text, cause, hint)


def _failed_links(local: LocalView) -> str:
    """Describe the failed connections to the nodes whose heartbeats do arrive."""
    return "; ".join(
        f"the link to {each.peer}: {each.trouble or f'{each.address} is {each.state}'}"
        for each in local.links
        if (each.trouble or each.state != "up") and local.reaches(each.peer)
    )


def _quorum_hint(local: LocalView, unseen: list[NodeName]) -> str:
    """Say how to regain quorum, the safest way first."""
    if not unseen:
        return "clusterctl node list"
    missing = len(local.voters) // 2 + 1 - len(local.reachable_voters())
    some = "" if missing == len(unseen) else f"{missing} of "
    back = f"start or reconnect {some}{', '.join(unseen)}"
    return f"{back}; if permanently lost: clusterctl cluster recover"


def _resources(
    state: Replicated,
    documents: list[ResourceDocument],
    failed: Failed,
    work: PlannedWork,
    local: LocalView,
) -> Iterator[ProblemDocument]:
    """Yield the problems of resources, first of those that are down."""
    by_name = {each["name"]: each for each in documents}
    short: dict[tuple[NodeName, ...], list[ProblemDocument]] = {}
    retried = failed_starts(state)
    tops = state.configuration.resources
    down = {
        each.name
        for each in tops
        if is_down(each, by_name[each.name], state, retried, work.now_wall)
    }
    for resource in sorted(tops, key=lambda each: each.name not in down):
        document = by_name[resource.name]
        yield from _multiply_active(resource, state)
        if isinstance(resource, Clone) and lacks_promoted(resource, document, state):
            found = _not_promoted(resource, document, state, failed)
            yield marked(found, is_planned=work.awaits_promotion(resource))
        if document["state"] == "unmanaged" and resource.name not in down:
            if document["running"] < document["expected"]:
                found = _down_in_maintenance(resource, document, state)
                yield marked(found, is_planned=work.is_probed_again(resource))
        elif document["running"] < document["expected"]:
            is_planned = resource.name not in retried and work.progresses(resource)
            condition = _condition(
                document,
                is_recovering=not is_planned and work.is_recovering(resource),
                is_retried=resource.name in retried,
                is_planned=is_planned,
            )
            if condition == "down" and local.is_remote:  # It may run elsewhere.
                condition = f"not running on {local.node}"
            found = _not_running(resource, by_name, state, failed, condition)
            if resource.name in retried:  # Also while it is starting or stopping.
                found["severity"] = "error"
                found["cause"] = found["cause"] or retried[resource.name]
            if is_fence_device(resource) and found["kind"] != "resource-failed":
                text = f"fence device {resource.name} is not monitored"
                cause = "no node can run it at present; it is still used for fencing"
                found |= {"severity": "warning", "text": text, "cause": cause}
            if is_planned:
                yield marked(found, is_planned=True)
            elif found["kind"] == "resource-hosts-offline" and document["running"]:
                short.setdefault(_offline_hosts(resource, state), []).append(found)
            else:
                yield found
        elif _has_blocked_part(document):
            name, text = resource.name, blocked_title(resource, state)
            kind, cause = _cause(resource, state, failed)
            if kind != "resource-on-lost-node":
                kind = "resource-failed"
            hint = _failure_hint(resource, state, failed)
            yield problem(kind, "error", name, text, cause, hint)
        elif isinstance(resource, Clone):
            yield from _failed_promotions(resource, state, failed)
    for alike in short.values():
        yield alike[0] if len(alike) == 1 else _merge_clone_problems(alike)


def _has_blocked_part(document: ResourceDocument) -> bool:
    return any(each["state"] == "blocked" for each in (document, *document["members"]))


def _on(found: ProblemDocument, results: Sequence[OperationResult]) -> ProblemDocument:
    return {**found, "hosts": sorted({each.node for each in results})}


def _refused_reloads(state: Replicated) -> Iterator[ProblemDocument]:
    """Report each resource whose last reload was refused, with the latest reason."""
    refused: dict[ResourceName, list[OperationResult]] = {}
    for history in state.status.history.values():
        if (result := history.refused_reload) is not None:
            refused.setdefault(history_name(history.instance), []).append(result)
    for name, results in sorted(refused.items()):
        nodes = abbreviate(sorted(each.node for each in results))
        last = max(results, key=lambda each: each.finished_wall)
        text = f"the last reload of {name} failed on {nodes}; a restart may fail too"
        cause = last.reason or f"exit {last.code.value}"
        hint = f"correct the cause, then: clusterctl resource reload {name}"
        since = last.finished_wall
        found = problem("reload-failed", "warning", name, text, cause, hint, since)
        yield _on(found, results)


def _failed_notifications(state: Replicated) -> Iterator[ProblemDocument]:
    """Report each clone instance whose agent failed a notification, with the latest."""
    for history in state.status.history.values():
        if not (failed := history.failed_notifications):
            continue
        name, node = history_name(history.instance), history.node
        kind, last = max(failed.items(), key=lambda each: each[1].finished_wall)
        text = f"the {kind} notification of {name} failed on {node}"
        cause = last.reason or f"exit {last.code.value}"
        hint = (
            f"check that {name} on {node} works with the other instances, then:"
            f" clusterctl cleanup {name}"
        )
        since = last.finished_wall
        found = problem(
            "notification-failed", "warning", name, text, cause, hint, since
        )
        yield _on(found, [last])


def _not_promoted(
    clone: Clone, document: ResourceDocument, state: Replicated, failed: Failed
) -> ProblemDocument:
    name, failures = clone.name, describe_failures(_failures_of(clone, failed))
    obstacles = promotion_obstacles(state, clone, active_instances(state, clone))
    cause = "; ".join(filter(None, (obstacles, failures)))
    severity: Severity = "warning" if document["state"] == "unmanaged" else "error"
    text = f"{name} has no promoted instance"
    hint = (obstacles and outdated_hint(state, clone)) or f"clusterctl explain {name}"
    return problem("resource-not-promoted", severity, name, text, cause, hint)


def _failed_promotions(
    clone: Clone, state: Replicated, failed: Failed
) -> Iterator[ProblemDocument]:
    """Report a clone that has a promoted instance, but too few because of a failure."""
    found = [
        each
        for each in _failures_of(clone, failed)
        if each.result is not None and each.result.operation == "promote"
    ]
    if not found or not wants_promotion(clone, state):
        return
    running, promoted = active_instances(state, clone), promoted_nodes(clone, state)
    wanted = min(clone.promoted_maximum or 1, len(running))
    found = [e for e in found if e.count.node in running.keys() - promoted]
    if found and 0 < len(promoted) < wanted:
        text = f"{clone.name}: {len(promoted)} of {wanted} instances promoted"
        hint = f"correct the cause, then: clusterctl cleanup {clone.name}"
        cause = describe_failures(found)
        yield problem("resource-failed", "error", clone.name, text, cause, hint)


def _down_in_maintenance(
    resource: Resource, document: ResourceDocument, state: Replicated
) -> ProblemDocument:
    name = document["name"]
    how = "is only partly running" if document["nodes"] else "is not running"
    seen = (
        each
        for part in primitives_of(resource)
        for each in presence_by_node(part, state)
    )
    if lost := next((e.node for e in seen if e.presence is Presence.UNKNOWN), None):
        how = f"last ran on {lost}, which is lost"
    text = f"{name} {how}, and the cluster will not start the resource elsewhere"
    cause, hint = document["note"], f"clusterctl explain {name}"
    return problem("resource-down-unmanaged", "warning", name, text, cause, hint)


def _merge_clone_problems(alike: list[ProblemDocument]) -> ProblemDocument:
    """Merge the problems of clones that lack instances because of the same nodes."""
    names = [each["what"] for each in alike]
    others = f" and {len(names) - 2} more" if len(names) > 2 else ""
    listed = f"{', '.join(names[:2])}{others}" if others else " and ".join(names)
    text = f"{listed} are missing instances"
    return {**alike[0], "severity": "error", "text": text, "resources": names}


def _condition(
    document: ResourceDocument,
    *,
    is_recovering: bool,
    is_retried: bool,
    is_planned: bool,
) -> str:
    """Return the end of the title for a resource that is not running."""
    word = document["state"]
    if word not in ("starting", "stopping") or is_retried:
        return "not running yet" if is_planned else "down"
    return "being recovered after a failure" if is_recovering else word


def _not_running(
    resource: Resource,
    documents: Mapping[str, ResourceDocument],
    state: Replicated,
    failed: Failed,
    condition: str,
) -> ProblemDocument:
    document = documents[resource.name]
    word = document["state"]
    share = f"{document['running']} of {document['expected']} instances"
    text = f"{resource.name}: {share} running"
    if word == "blocked":
        text = blocked_title(resource, state)
    elif subject := missing_subject(resource, state):
        text = f"{subject} {condition}"
    kind, cause = _cause(resource, state, failed)
    needed = dict.fromkeys(prerequisites(state.configuration).get(resource.name, ()))
    blockers = [each for each in needed if not documents[each]["nodes"]]
    blockers += _disabled_predecessors(resource)
    if blockers and kind == "resource-not-running":
        verb = "is" if len(blockers) == 1 else "are"
        blocked = f"it needs {abbreviate(blockers)}, which {verb} not running"
        cause = "; ".join(filter(None, (blocked, cause)))
    hint = f"clusterctl explain {resource.name}"
    if kind == "resource-failed":
        hint = _failure_hint(resource, state, failed)
    severity: Severity = "warning" if word in ("starting", "stopping") else "error"
    if (kind, word, document["running"]) == ("resource-hosts-offline", "starting", 0):
        away = abbreviate(_offline_hosts(resource, state))
        agent, severity = next(iter(primitives_of(resource))).agent, "error"
        hint = (
            f"the starts may be waiting for {away}, which must return. If that is"
            f" impossible, read the description in: clusterctl agent show {agent}"
        )
    return problem(kind, severity, resource.name, text, cause, hint)


def _disabled_predecessors(resource: Resource) -> list[ResourceName]:
    """Return the disabled members of a group that keep a later member from starting."""
    group = resource.child if isinstance(resource, Clone) else resource
    if not isinstance(group, Group) or not (group.ordered or group.collocated):
        return []
    rest = dropwhile(is_disabled, reversed(group.members))
    return [each.name for each in reversed([*rest]) if is_disabled(each)]


def _failure_hint(resource: Resource, state: Replicated, failed: Failed) -> str:
    """Say what to correct, and suggest a cleanup if the cluster waits for one."""
    cleanup = f"clusterctl cleanup {resource.name}"
    found = _failures_of(resource, failed)
    if repair := repair_hint(state, resource, [each.count.node for each in found]):
        return f"{repair}, then: {cleanup}"
    mistakes = (mistake_hint(state, part.name) for part in primitives_of(resource))
    mistake = next(filter(None, mistakes), "")
    for each in found:
        if override := override_hint(state, resource.name, each.count.node):
            first = mistake or f"correct the cause, then: {cleanup}"
            return f"{first}; {override}"
    if mistake:
        return mistake
    fatal = [f for f in found if f.result and f.result.code is ExitCode.NOT_CONFIGURED]
    if not fatal:
        return f"correct the cause, then: {cleanup}"
    if any(each.outlook for each in fatal):
        return (
            "the cluster tries again by itself; check what the agent depends on, and"
            " its parameters: clusterctl config edit"
        )
    return (
        "correct the configuration: clusterctl config edit; if you correct a file on"
        f" the nodes instead: {cleanup}"
    )


def _multiply_active(
    resource: Resource, state: Replicated
) -> Iterator[ProblemDocument]:
    if isinstance(resource, Clone) and not resource.copies:
        return
    for part in primitives_of(resource):
        seen = presence_by_node(part, state)
        nodes = [each.node for each in seen if each.presence is Presence.ACTIVE]
        if len(nodes) > 1:
            text = f"{part.name} is active on {len(nodes)} nodes: {abbreviate(nodes)}"
            hint = f"clusterctl explain {resource.name}"
            yield problem(
                "resource-multiply-active", "error", part.name, text, hint=hint
            )


def _cause(
    resource: Resource, state: Replicated, failed: Failed
) -> tuple[ProblemKind, str]:
    """Return the first reason in the replicated state why `resource` is not running."""
    failed_on, waiting = "", []
    for part in primitives_of(resource):
        seen = presence_by_node(part, state)
        if lost := [each.node for each in seen if each.presence is Presence.UNKNOWN]:
            nodes = "node" if len(lost) == 1 else "nodes"
            text = f"it may still be running on lost {nodes} {abbreviate(lost)}"
            condition = failover_condition(state, part.name, lost[0])
            if condition:
                return "resource-on-lost-node", f"{text}; {condition}"
            waiting.append(text)
        for each in seen:
            if each.presence in (Presence.BLOCKED, Presence.FAILED):
                failed_on = failed_on or f"it failed on {each.node}"
    if waiting:
        return "resource-on-lost-node", waiting[0]
    failures = describe_failures(_failures_of(resource, failed))
    held = [
        e.node for e in state.status.rejoins if e.reason and e.clone == resource.name
    ]
    recorded = (
        failures or failed_on or (held and f"{abbreviate(held)} must rejoin") or ""
    )
    if away := _offline_hosts(resource, state):
        absent = f"{abbreviate(away)} {'is' if len(away) == 1 else 'are'} offline"
        if recorded:
            return "resource-not-running", f"{absent}; {recorded}"
        return "resource-hosts-offline", absent
    if recorded:
        return "resource-failed" if failures else "resource-not-running", recorded
    if not any(m.state is MemberState.ONLINE for m in state.members):
        return "resource-not-running", "no node is online"
    bans = Bans(resource, state)
    hosts = (e for e in hosts_of(state, resource.name) if e.state is MemberState.ONLINE)
    if not isinstance(resource, Clone) and all(bans.covers(e.name) for e in hosts):
        text = "a required check, a constraint or a ban excludes every online node"
        return "resource-not-running", text
    return "resource-not-running", ""


def _failures_of(resource: Resource, failed: Failed) -> list[Failure]:
    return [f for part in primitives_of(resource) for f in failed.get(part.name, ())]


def _offline_hosts(clone: Resource, state: Replicated) -> tuple[NodeName, ...]:
    """Return the offline nodes that could run an instance, if it is a clone."""
    if not isinstance(clone, Clone):
        return ()
    away = [m for m in hosts_of(state, clone.name) if m.state is MemberState.OFFLINE]
    bans = Bans(clone, state)
    return tuple(m.name for m in away if not bans.covers(m.name))


def _other_failures(
    state: Replicated, failed: Failed, reported: Sequence[ProblemDocument]
) -> Iterator[ProblemDocument]:
    """Yield one warning for each primitive whose failures are not in `reported`."""
    named = {each["what"] for each in reported}
    explained = {e["what"] for e in reported if e["kind"] in _LIST_FAILURES}
    for name, found in failed.items():
        top = state.configuration.top_of(name)
        if name in named if top is None else top.name in explained:
            continue
        if top is not None and not _failures_of(top, failed):
            continue  # The name no longer belongs to a primitive.
        # A node on which it cannot run matters only if none is left (`failover`).
        counted = [
            e for e in found if not (e.is_current and is_unusable_node(e.result))
        ]
        if not counted:
            continue
        parts = (e for e in (primitives_of(top) if top else ()) if e.name == name)
        seen = (each for part in parts for each in presence_by_node(part, state))
        nodes = abbreviate(e.node for e in seen if e.presence is Presence.ACTIVE)
        text = f"{name} is running on {nodes}, but" if nodes else name
        yield problem(
            "earlier-failure",
            "warning",
            name,
            f"{text} failed earlier",
            describe_failures(counted),
            mistake_hint(state, name) or f"clusterctl cleanup {name}",
            counted[0].count.last_wall,
        )


def removed_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield an error for each removed primitive whose stop has failed."""
    online = {each.name for each in state.members if each.state is MemberState.ONLINE}
    failed: dict[ResourceName, list[OperationResult]] = {}
    active: set[ResourceName] = set()
    for history in removed_histories(state):
        name, failure = history_name(history.instance), history.failure
        active.add(name)
        if history.node in online and failure and failure.operation == "stop":
            failed.setdefault(name, []).append(failure)
    needs = {each.name: each.stops_before for each in state.status.removed}
    for name, results in sorted(failed.items()):
        nodes = abbreviate(sorted(each.node for each in results))
        last = max(results, key=lambda each: each.finished_wall)
        cause = f"stop failed: {last.reason or f'exit {last.code.value}'}"
        if waiting := [each for each in needs.get(name, ()) if each in active]:
            cause += f"; the stop of {abbreviate(waiting)} waits for it"
        hint = f"correct the cause, then: clusterctl cleanup {name}"
        if all(_is_retried(state, each) for each in results):
            hint = "correct the cause; the stop is retried automatically"
        if override := override_hint(state, name, last.node):
            hint += f"; {override}"
        text = f"{name} was removed, but may still be running on {nodes}"
        since = last.finished_wall
        found = problem("removed-stop-failed", "error", name, text, cause, hint, since)
        yield _on(found, results)


def _is_retried(state: Replicated, failure: OperationResult) -> bool:
    place = (failure.node, history_name(failure.instance))
    history, count = state.status.of(*place), state.status.fail_count(*place)
    view = state.view(has_quorum=True, now_wall=0.0)
    return bool(history and count and is_retryable(view, history, count))


def _rollout_problems(
    state: Replicated, work: PlannedWork
) -> Iterator[ProblemDocument]:
    """Yield an error for each halted rollout, and a warning for any other."""
    for each in state.status.rollouts:
        hint = f"clusterctl explain {each.clone}"
        if each.is_halted:
            hint = (
                f"correct the configuration{_undo_hint(each, state)};"
                f" to try again: clusterctl cleanup {each.failed}"
            )
        phase = "halted" if each.is_halted else "is not finished"
        outdated = describe_instances(each.outdated)
        if each.unlisted:
            outdated += f" and {each.unlisted} more on remote members"
        text = f"rollout of {each.clone} {phase}; old parameters: {outdated}"
        kind: ProblemKind = "rollout-halted" if each.is_halted else "rollout-unfinished"
        severity: Severity = "error" if each.is_halted else "warning"
        found = problem(kind, severity, each.clone, text, each.cause, hint)
        yield marked(found, is_planned=work.rolls_out(each))


def _undo_hint(rollout: Rollout, state: Replicated) -> str:
    base = rollout.base_version
    if all(each.version != base for each in state.versions):
        return ""  # That version is no longer stored.
    return f", or undo all changes since v{base}: clusterctl config rollback {base}"
