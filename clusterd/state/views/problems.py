"""The errors and warnings in `clusterctl status`, each with a suggested command."""

from collections.abc import Iterator, Mapping, Sequence

from clusterd.model.configuration import NoQuorumPolicy
from clusterd.model.exclusive import release_in_force
from clusterd.model.fencing import FencingState
from clusterd.model.membership import Member, MemberState, Proof
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, Group, Release, Resource, primitives_of
from clusterd.model.result import OperationResult
from clusterd.state.documents import ProblemDocument, ResourceDocument, Severity
from clusterd.state.held_resources import (
    leased_resources,
    release_bound,
    unleased_resources,
)
from clusterd.state.local_view import REMOVED_HINT, LocalView, removed_text
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import Presence
from clusterd.state.views.bans import is_banned
from clusterd.state.views.failures import Failure, describe_failure, latest_first
from clusterd.state.views.resources import presence_by_node

_KEEP_RUNNING = (NoQuorumPolicy.FREEZE, NoQuorumPolicy.IGNORE)
LOSSY = 0.1
"""The fraction of lost heartbeats at which a link is reported."""
STALE_AFTER = 5.0
"""Seconds without contact with a leader after which the status is stale."""


Failed = Mapping[ResourceName, Sequence[Failure]]
"""The failures of each primitive, newest first."""


def problems(
    state: Replicated,
    local: LocalView,
    resources: list[ResourceDocument],
    known: Sequence[Failure],
) -> list[ProblemDocument]:
    """Return all problems, errors first. `known` is the result of `failures`."""
    if local.removal:  # Everything else that this node knows is out of date.
        text = removed_text(local.node)
        return [_problem("error", "membership", text, local.removal, REMOVED_HINT)]
    failed: dict[ResourceName, list[Failure]] = {}
    for failure in known:
        failed.setdefault(history_name(failure.count.instance), []).append(failure)
    found = [
        *_quorum_problems(state, local),
        *_unreleased(local),
        *(each for member in state.members for each in _member(member)),
        *(each for member in state.members for each in _fencing(member, state)),
        *(each for member in state.members for each in _links(member, local)),
        *_resources(state, resources, failed),
        *_refused_reloads(state),
    ]
    found += _recovered_failures(known, "\n".join(each["cause"] for each in found))
    return sorted(found, key=lambda each: each["severity"] != "error")


def _problem(
    severity: Severity,
    what: str,
    text: str,
    cause: str = "",
    hint: str = "",
    since_wall: float | None = None,
) -> ProblemDocument:
    return {
        "severity": severity,
        "what": what,
        "text": text,
        "cause": cause,
        "since_wall": since_wall,
        "next": hint,
    }


def _unreleased(local: LocalView) -> Iterator[ProblemDocument]:
    for name in local.unreleased:
        text = f"{name} may still be running on {local.node}"
        cause = "it could not be stopped after the lease ended"
        hint = f"on {local.node}: journalctl -u clusterd"
        yield _problem("error", name, text, cause, hint)


def _quorum_problems(state: Replicated, local: LocalView) -> Iterator[ProblemDocument]:
    policy = state.configuration.properties.no_quorum_policy
    if local.has_quorum:
        if local.freshness is None or local.freshness > STALE_AFTER:
            text = "this status may be stale: no recent contact with the leader"
            yield _problem("warning", "freshness", text)
        return
    yield _no_quorum(local)
    if local.lease_valid:
        return
    if policy in _KEEP_RUNNING:
        text = (
            f"{local.node} keeps its resources running (no-quorum-policy:"
            f" {policy.value}) but starts no others"
        )
        yield _problem("warning", f"node {local.node}", text)
    else:
        yield _problem("error", f"node {local.node}", _lease_ended(state, local))


def _lease_ended(state: Replicated, local: LocalView) -> str:
    if local.is_releasing:
        done = "it is stopping its exclusive resources"
    elif local.unreleased:
        done = "it could not stop all of its exclusive resources"
    else:
        done = "it has stopped its exclusive resources"
    kept = ", ".join(sorted(unleased_resources(state, local.node)))
    if kept and not leased_resources(state, local.node):
        return (
            f"the lease of {local.node} has ended; still running without a lease:"
            f" {kept}"
        )
    rest = f"; still running without a lease: {kept}" if kept else ""
    return f"the lease of {local.node} has ended: {done}{rest}"


def _no_quorum(local: LocalView) -> ProblemDocument:
    seen = local.reachable_voters()
    share = f"{len(seen)} of {len(local.voters)}"
    if local.has_majority:
        text = f"no coordinator: {share} voters are electing one"
        return _problem("warning", "coordinator", text)
    unseen = sorted(set(local.voters) - set(seen))
    text = f"no quorum: this node sees {share} votes ({', '.join(seen)})"
    cause = f"not reachable: {', '.join(unseen)}" if unseen else ""
    hint = "clusterctl node list"
    if len(local.voters) == 2 and len(unseen) == 1:  # It can continue manually.
        command = f"clusterctl node confirm-off {unseen[0]}"
        hint = f"if you are certain that it is off: {command}"
    return _problem("error", "quorum", text, cause, hint)


def _member(member: Member) -> Iterator[ProblemDocument]:
    name, since = f"node {member.name}", member.since_wall
    text, hint = (
        f"{name} is {member.state.value}",
        f"clusterctl node show {member.name}",
    )
    if member.state is MemberState.PENDING:
        yield _problem("warning", name, f"{name} has joined, but never came online")
    elif member.state is MemberState.OFFLINE and member.proof is Proof.RELEASED:
        yield _problem("warning", name, text, "it shut down cleanly", hint, since)
    elif member.state is not MemberState.ONLINE:
        yield _problem("error", name, text, member.reason, hint, since)


def _fencing(member: Member, state: Replicated) -> Iterator[ProblemDocument]:
    """Report a failed fencing or unfencing of a node that is not online."""
    ended = [
        each
        for each in state.fencings
        if (each.target, each.session) == (member.name, member.session)
        and not each.is_pending
    ]
    if member.state is MemberState.ONLINE or not ended:
        return
    last = ended[-1]
    if last.state is FencingState.FAILED:
        what = "fenced" if last.stops_resources else "unfenced"
        name, text = f"node {member.name}", f"{member.name} could not be {what}"
        hint = "clusterctl fencing status"
        yield _problem("error", name, text, last.detail, hint, last.ended_wall)


def _links(member: Member, local: LocalView) -> Iterator[ProblemDocument]:
    """Report link problems to an online node."""
    name = member.name
    if member.state is not MemberState.ONLINE or name == local.node:
        return
    if not local.has_quorum:
        return  # This node is the one that is cut off.
    hint = "clusterctl node link list"
    if not local.reaches(name):
        text = f"{local.node} receives no heartbeats from {name}, but other nodes do"
        yield _problem(
            "warning", f"node {name}", text, "check the network between them", hint
        )
        return
    for link in local.links:
        if link.peer != name or (link.state == "up" and link.loss < LOSSY):
            continue
        how = f"has {link.loss:.0%} loss" if link.state == "up" else f"is {link.state}"
        text = f"link {link.address} to {name} {how}"
        yield _problem("warning", f"link {link.address}", text, link.trouble, hint)


def _resources(
    state: Replicated, documents: list[ResourceDocument], failed: Failed
) -> Iterator[ProblemDocument]:
    by_name = {each["name"]: each for each in documents}
    short: dict[str, list[ProblemDocument]] = {}
    for resource in state.configuration.resources:
        document = by_name[resource.name]
        if document["state"] == "unmanaged":
            if document["running"] < document["expected"]:
                yield _down_in_maintenance(resource, document, state)
            continue
        yield from _multiply_active(resource, state)
        if document["running"] < document["expected"]:
            problem = _not_running(resource, document, state, failed)
            is_short = isinstance(resource, Clone) and document["running"]
            absent = _offline_hosts(resource, state) if is_short else ""
            if absent and problem["cause"] == absent:
                short.setdefault(absent, []).append(problem)
            else:
                yield problem
        elif document["state"] == "blocked":
            name, nodes = resource.name, ", ".join(document["nodes"])
            text = f"{name} is blocked on {nodes or 'a node'}"
            cause = _cause(resource, state, failed)
            yield _problem("error", name, text, cause, f"clusterctl cleanup {name}")
    for absent, alike in short.items():
        yield alike[0] if len(alike) == 1 else _merge_clone_problems(alike, absent)


def _refused_reloads(state: Replicated) -> Iterator[ProblemDocument]:
    """Report each resource whose last reload was refused, with the latest reason."""
    refused: dict[ResourceName, list[OperationResult]] = {}
    for history in state.status.history.values():
        if (result := history.refused_reload) is not None:
            refused.setdefault(history_name(history.instance), []).append(result)
    for name, results in sorted(refused.items()):
        nodes = ", ".join(sorted(each.node for each in results))
        last = max(results, key=lambda each: each.finished_wall)
        text = f"the last reload of {name} failed on {nodes}; a restart may fail too"
        cause = last.reason or f"exit {last.code.value}"
        hint = f"correct the cause, then: clusterctl resource reload {name}"
        yield _problem("warning", name, text, cause, hint, last.finished_wall)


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
    hint = f"clusterctl explain {name}"
    return _problem("warning", name, text, document["note"], hint)


def _merge_clone_problems(alike: list[ProblemDocument], absent: str) -> ProblemDocument:
    """Merge the problems of clones that lack instances because of the same nodes."""
    names = [each["what"] for each in alike]
    others = f" and {len(names) - 2} more" if len(names) > 2 else ""
    listed = f"{', '.join(names[:2])}{others}" if others else " and ".join(names)
    text = f"{listed} are missing instances"
    return _problem("error", names[0], text, absent, alike[0]["next"])


def _not_running(
    resource: Resource, document: ResourceDocument, state: Replicated, failed: Failed
) -> ProblemDocument:
    word = document["state"]
    share = f"{document['running']} of {document['expected']} instances"
    text = f"{resource.name} {word}"
    if isinstance(resource, Clone):
        text = f"{resource.name}: {share} running"
    cause = _cause(resource, state, failed)
    # Only failures prevent it from running, so suggest a cleanup.
    only_failures = cause and cause == _recorded_failures(resource, failed)
    hint = f"clusterctl {'cleanup' if only_failures else 'explain'} {resource.name}"
    severity: Severity = "warning" if word in ("starting", "stopping") else "error"
    return _problem(severity, resource.name, text, cause, hint)


def _multiply_active(
    resource: Resource, state: Replicated
) -> Iterator[ProblemDocument]:
    if isinstance(resource, Clone) and not resource.copies:
        return
    for part in primitives_of(resource):
        seen = presence_by_node(part, state)
        nodes = [each.node for each in seen if each.presence is Presence.ACTIVE]
        if len(nodes) > 1:
            text = f"{part.name} is active on {len(nodes)} nodes: {', '.join(nodes)}"
            hint = f"clusterctl explain {resource.name}"
            yield _problem("error", part.name, text, hint=hint)


def _cause(resource: Resource, state: Replicated, failed: Failed) -> str:
    """Return the first reason in the replicated state why `resource` is not running."""
    for part in primitives_of(resource):
        for each in presence_by_node(part, state):
            cause = _cause_at(part.name, each.node, each.presence, failed)
            if cause and each.presence is Presence.UNKNOWN:
                return cause + _failover_condition(state, part.name, each.node)
            if cause:
                return cause
    absent = _offline_hosts(resource, state) if isinstance(resource, Clone) else ""
    known = [each for each in (absent, _recorded_failures(resource, failed)) if each]
    if known:
        return "; ".join(known)
    if not any(m.state is MemberState.ONLINE for m in state.members):
        return "no node is online"
    return "a group member is not running" if isinstance(resource, Group) else ""


def _failover_condition(state: Replicated, name: ResourceName, node: NodeName) -> str:
    """Say what a failover waits for, if it takes more than a few seconds."""
    member = state.member(node)
    release = release_in_force(state.configuration, name, state.status.of(node, name))
    if member is None or release is None:
        return ""
    if release in (Release.KERNEL, Release.PROCESS, *member.cleared):
        return ""
    if release_bound(state, member, release) is not None:
        until = "its stop timeouts" if release is Release.STOP else "the watchdog reset"
        return f"; it fails over automatically after {until}"
    if state.configuration.has_fencing:
        return f"; it fails over when {node} is fenced"
    return (
        f"; if you are certain that {node} is off: clusterctl node confirm-off {node}"
    )


def _recorded_failures(resource: Resource, failed: Failed) -> str:
    """Describe the resource's three most recent failures."""
    found = [f for part in primitives_of(resource) for f in failed.get(part.name, ())]
    return "; ".join(describe_failure(each) for each in latest_first(found)[:3])


def _offline_hosts(clone: Resource, state: Replicated) -> str:
    away = [m for m in state.members if m.state is MemberState.OFFLINE]
    names = [m.name for m in away if not is_banned(clone, m.name, state)]
    return (
        f"{', '.join(names)} {'is' if len(names) == 1 else 'are'} offline"
        if names
        else ""
    )


def _cause_at(
    name: ResourceName, node: NodeName, presence: Presence, failed: Failed
) -> str:
    match presence:
        case Presence.UNKNOWN:
            return f"it may still be running on lost node {node}"
        case Presence.BLOCKED | Presence.FAILED:
            for failure in failed.get(name, ()):
                if failure.count.node == node:
                    return describe_failure(failure)
            return f"it failed on {node}"
        case _:
            return ""


def _recovered_failures(
    known: Sequence[Failure], reported: str
) -> Iterator[ProblemDocument]:
    """Yield recovered failures that are not already part of `reported`."""
    for failure in known:
        sentence = describe_failure(failure)
        if failure.is_current or sentence in reported:
            continue
        name = history_name(failure.count.instance)
        text, hint = f"{name}: {sentence}", f"clusterctl cleanup {name}"
        yield _problem("warning", name, text, "", hint, failure.count.last_wall)
