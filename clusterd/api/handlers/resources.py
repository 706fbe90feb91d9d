"""API methods for resources: move, ban, pin, restart, cleanup and agents."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from typing import Literal, cast

from clusterd.api.arguments import (
    AnyText,
    Deferred,
    Texts,
    expiry,
    known_member,
    known_node,
    known_resource,
    one_line,
)
from clusterd.api.authorization import PARAMETER_ROLE, require_role
from clusterd.api.change import Author, Change
from clusterd.api.context import RequestContext
from clusterd.api.dry_run import stop_if_dry_run
from clusterd.api.errors import (
    RequestRefusedError,
    not_finalized,
    not_safe,
    request_error,
    usage_error,
)
from clusterd.api.handover import handover_obstacle, lagging_replicas
from clusterd.api.last_home import unready_successors
from clusterd.api.peers import ask
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup, Remote, Web
from clusterd.api.resource_settings import Settings, effective_settings
from clusterd.api.responses import CancelDocument
from clusterd.model.agent import AgentMetadata
from clusterd.model.backoff import configured_on_fail
from clusterd.model.configuration import Configuration
from clusterd.model.data_loss import DataRefusal, data_refusals
from clusterd.model.format_changes import FAILED_STOP_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, OnFail
from clusterd.model.result import NOTICED, ExitCode, OperationResult
from clusterd.model.status import Hold, HoldKind, Move, Operation
from clusterd.model.user import Role
from clusterd.state.activity import is_active, promoted_nodes
from clusterd.state.command import (
    Audit,
    CleanUp,
    ClearHold,
    Record,
    Restart,
    SetHold,
    StartMove,
)
from clusterd.state.documents import RelationDocument
from clusterd.state.failed_stops import overridable_stop, unconfirmed_stops
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.state.load_balancers.waits import DrainWaits
from clusterd.state.removed import removed_histories
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby, parts_of
from clusterd.state.restart import can_reload, is_single_unit
from clusterd.state.unready import describe_unready
from clusterd.views.agents import agent_document
from clusterd.views.load_balancers import describe_wait
from clusterd.views.promotion import score_obstacle
from clusterd.views.relations import relation_documents
from clusterd.views.resources import resource_document
from clusterd.wire.peer_calls import KILL_AGENT

methods = MethodGroup("Resources")

_HOLD_PHRASES = {HoldKind.BAN: "banned from", HoldKind.PIN: "pinned to"}
_CLEARED_KINDS = {
    HoldKind.BAN: {HoldKind.BAN},
    HoldKind.PIN: {HoldKind.PIN, HoldKind.WAIT},
}
"""The holds that `unban` and `unpin` clear; a shutdown lock (WAIT) is a kind of pin."""
_STOP_WITHOUT_FENCING = (OnFail.BLOCK, OnFail.IGNORE)


@methods.add("settings", PARAMETER_ROLE, remote=Remote.SERVED, is_agent_read=True)
async def get_settings(context: RequestContext, *, resource: ResourceName) -> Settings:
    """Return the effective settings of a resource, including inherited values."""
    return effective_settings(resource, context.view(context.state()))


@methods.add("agents", Role.READ)
async def list_agents(context: RequestContext) -> dict[Literal["agents"], list[Json]]:
    """Return the metadata of the agents installed on this node."""
    found = await context.await_read(
        context.backend.agents(),
        "the installed agents did not return their metadata",
    )
    ordered = sorted(found, key=lambda each: str(each.name))
    return {"agents": [_agent_document(each) for each in ordered]}


def _agent_document(metadata: AgentMetadata) -> Json:
    document = agent_document(metadata)
    for each in document["parameters"]:
        each["default"] = None if each["private"] else each["default"]
    return cast("Json", {**document, "private": list(metadata.secret_parameters)})


@methods.add("relations", Role.READ, web=Web.CLUSTER)
async def list_relations(
    context: RequestContext,
) -> dict[Literal["relations"], list[RelationDocument]]:
    """List the orders and colocations between top-level resources.

    Tags and resource sets are expanded into pairs, at most 5,000.
    """
    return {"relations": relation_documents(context.state().configuration)}


@methods.add("move", Role.OPERATE, web=Web.CLUSTER)
def move(
    state: Replicated,
    by: Author,
    *,
    resource: AnyText,
    node: str | None = None,
    message: str = "",
    override: Texts = (),
) -> Change:
    """Move a resource, or the promoted role of a clone, without leaving a constraint.

    Refused with `E-NOT-STAY` if the scheduler would move it back, and with `E-NOT-SAFE`
    if the instance on `node` may lack data, unless `override` lists `outdated`. Refused
    with `E-LAST-HOME` if a resource would move to a node that fails its readiness test,
    unless `override` lists `last-home`.
    """
    name = known_resource(resource, state)
    target = None if node is None else known_node(node, state)
    top = state.configuration.top_of(name)
    assert top is not None, "known_resource found it"
    if isinstance(top, Clone):
        top = next((each for each in top.copies if each.name == name), top)
    if isinstance(top, Clone) and top.promotable:
        return _move_promoted_role(state, by, top, target, message, override)
    if isinstance(top, Clone):
        raise _not_movable(
            f"{name} is a clone: it runs on every eligible node and cannot be moved",
            "to move all resources off a node: clusterctl standby NODE",
        )
    if top.name != name:
        raise _not_movable(
            f"{name} is a member of group {top.name} and moves only with it",
            f"clusterctl move {top.name}",
        )
    document = resource_document(top, state)
    if not document["nodes"]:
        raise _not_movable(
            f"{name} is {document['state']} and cannot be moved",
            f"clusterctl explain {name}",
        )
    source = NodeName(document["nodes"][0])
    if target is not None and document["nodes"] == [target]:
        return Change(summary=(f"{name} is already on {target}",))
    if target is not None:
        _require_available(target, state)
    _require_unpinned(name, state)
    started = StartMove(
        move=Move(
            resource=name,
            node=target,
            source=source,
            author=by.name,
            message=one_line(message),
            since_wall=by.wall,
        )
    )
    summary = f"{name}  {source} → {target or 'elsewhere'}"
    return _move_change(state, started, summary, override)


def _move_change(
    state: Replicated, started: StartMove, summary: str, override: Texts
) -> Change:
    if "last-home" not in override:
        return Change(commands=(started,), summary=(summary,))
    move = started.move
    sources = frozenset([move.source] if move.source else [])
    top_of = state.configuration.top_of
    unready = (
        each
        for each in unready_successors(sources, state)
        if move.node in (None, each.node)
        and top_of(each.resource) is top_of(move.resource)
    )
    warnings = (f"warning: {each}" for each in describe_unready(unready))
    return Change(
        commands=(started,), summary=(summary, *warnings), accepts_unready=True
    )


def _move_promoted_role(
    state: Replicated,
    by: Author,
    clone: Clone,
    target: NodeName | None,
    message: str,
    override: Texts,
) -> Change:
    promoted = promoted_nodes(clone, state)
    last = state.status.promotion_of(clone.name)
    refusal = target and data_refusals(state, clone, [target]).get(target)
    if target is None and (obstacle := handover_obstacle(state, clone, promoted)):
        raise not_safe(*obstacle)
    if not refusal and target in lagging_replicas(state, clone):
        refusal = DataRefusal(reason="not known to keep up with the primary")
    is_outdated = bool(refusal)
    if last is not None and target is not None and refusal:
        if "outdated" not in override:
            if target not in last.outdated:  # Do not advise an override in vain.
                _require_candidate(clone, target, state)
            hint = "to promote it and lose those changes, add --override outdated"
            if promoted:  # It can still get them.
                hint = f"wait until it has caught up with {promoted[0]}; {hint}"
            raise not_safe(
                f"{target} is {refusal.reason}: changes that were made on {last.node}"
                " could be lost",
                hint,
            )
        promoted = [each for each in promoted if each != target]
    elif target in promoted:
        return Change(summary=(f"{clone.name} is already promoted on {target}",))
    if len(promoted) > 1 or not (promoted or is_outdated):
        where = ", ".join(promoted) or "no node"
        raise _not_movable(
            f"cannot move {clone.name}: exactly one instance must be promoted, but it"
            f" is promoted on {where}",
            f"clusterctl explain {clone.name}",
        )
    if target is not None:
        _require_candidate(clone, target, state)
    source = next(iter(promoted), None)
    started = Move(
        resource=clone.name,
        node=target,
        source=source,
        is_promotion=True,
        accepts_outdated=is_outdated,
        author=by.name,
        message=one_line(message),
        since_wall=by.wall,
    )
    summary = (
        f"{clone.name}  promoted on {source or 'no node'} → {target or 'elsewhere'}"
    )
    return _move_change(state, StartMove(move=started), summary, override)


def _require_candidate(clone: Clone, node: NodeName, state: Replicated) -> None:
    _require_available(node, state)
    if why := score_obstacle(state, clone, node):
        text = f"{clone.name} cannot be promoted on {node}: {why}"
        raise request_error("E-NO-TARGET", text, f"clusterctl explain {clone.name}")


def _require_unpinned(name: ResourceName, state: Replicated) -> None:
    for hold in state.status.holds:
        if hold.kind is HoldKind.PIN and hold.resource == name:
            by = f" by {hold.author}" if hold.author else ""
            text = f"{name} is pinned to {hold.node}{by}"
            hint = f"clusterctl resource unpin {name}"
            raise request_error("E-NOT-STAY", text, hint)


def _require_available(node: NodeName, state: Replicated) -> None:
    member = known_member(node, state)
    if member.state is not MemberState.ONLINE:
        text = f"{node} is {member.state.value} and cannot run resources"
        raise request_error("E-NODE", text, f"clusterctl node show {node}")
    if in_standby(node, state):
        text = f"{node} is in standby and cannot run resources"
        raise request_error("E-NODE", text, f"clusterctl online {node}")


def _not_movable(text: str, hint: str) -> RequestRefusedError:
    return request_error("E-NOT-MOVABLE", text, hint)


@methods.add("cleanup", Role.OPERATE, web=Web.CLUSTER)
def cleanup(
    state: Replicated,
    by: Author,
    *,
    resource: str | None = None,
    node: NodeName | None = None,
    override: Texts = (),
) -> Change:
    """Clear failures, so that resources are probed again and retried.

    A failed stop of release class `stop` or `fence` is repeated, unless `override`
    lists `failed-stop`. That needs `resource` and `node`.
    """
    removed = {history_name(each.instance) for each in removed_histories(state)}
    name = None if resource is None else ResourceName(resource)
    if name is not None and name not in removed:
        known_resource(name, state)
    clean = CleanUp(resource=name, node=node, author=by.name, wall=by.wall)
    if "failed-stop" in override:
        _check_stop_override(state, name, node)
        clean = replace(clean, waives_stops=True)
    what = resource or "all resources"
    where = f" on {node}" if node else ""
    summary = f"failures of {what}{where} cleared"
    if clean.waives_stops:
        summary += "; its failed stop is overridden"
    return Change(commands=(clean,), summary=(summary,))


def _check_stop_override(
    state: Replicated, name: ResourceName | None, node: NodeName | None
) -> None:
    if name is None or node is None:
        raise usage_error("--override failed-stop needs a resource and --node")
    if state.format < FAILED_STOP_FORMAT:
        raise not_finalized()
    if known_member(node, state).state is not MemberState.ONLINE:
        hint = f"if it is powered off: clusterctl node confirm-off {node}"
        raise not_safe(f"{node} is not online, so it cannot probe {name}", hint)
    failed = unconfirmed_stops(state, name, node)
    if not failed:
        text = f"{name} has no failed stop on {node}"
        raise usage_error(
            text, "after a cleanup, wait until status shows it as blocked"
        )
    if any(each.pending and not overridable_stop(state, each) for each in failed):
        text = f"the stop of {name} on {node} is being repeated"
        raise not_safe(text, "try again when that stop has ended")


@methods.add("fail", Role.ADMIN)
def fail(
    state: Replicated, by: Author, *, resource: ResourceName, node: NodeName
) -> Change:
    """Record a monitor failure of a running primitive, which triggers its recovery."""
    name, member = resource, known_member(node, state)
    if parts_of(name, state) != {name}:
        raise usage_error(
            f"{name} is not a primitive resource; name one of the primitives in it"
        )
    history = state.status.of(member.name, name)
    start = history.last_start if history and is_active(history) else None
    if start is None or member.state is not MemberState.ONLINE:
        text = f"cannot mark {name} as failed: it is not running on {member.name}"
        raise request_error("E-NOT-RUNNING", text, f"clusterctl explain {name}")
    result = OperationResult(
        # The form in which a node reports a failure between two monitors.
        operation_id=f"{start.operation_id}@{NOTICED}",
        node=member.name,
        instance=start.instance,
        operation="monitor",
        code=ExitCode.GENERIC_ERROR,
        reason=f"marked as failed by {by.name}",
        finished_wall=by.wall,
        digest=start.digest,
    )
    summary = f"{name} is marked as failed on {member.name}"
    return Change(commands=(Record(results=(result,)),), summary=(summary,))


@methods.add("ban", Role.OPERATE)
def ban(
    state: Replicated,
    by: Author,
    *,
    node: NodeName,
    resource: ResourceName,
    message: str = "",
    until_wall: float | None = None,
    promoted: bool = False,
) -> Change:
    """Keep a resource, or with `promoted` only its promoted role, off a node."""
    if promoted:
        _require_promotable(resource, state)
    hold = Hold(kind=HoldKind.BAN, node=node, resource=resource, is_promotion=promoted)
    return _set_hold(state, by, hold, message, until_wall)


@methods.add("unban", Role.OPERATE)
def unban(
    state: Replicated,
    by: Author,
    *,
    node: NodeName | None = None,
    resource: ResourceName,
    promoted: Deferred[bool],
) -> Change:
    """Remove the ban of a resource from one node or from all nodes.

    With `promoted`, only bans of the promoted role are removed.
    """
    return _clear_holds(state, by, HoldKind.BAN, resource, node, promoted)


@methods.add("pin", Role.OPERATE)
def pin(
    state: Replicated,
    by: Author,
    *,
    node: NodeName,
    resource: ResourceName,
    message: str = "",
    until_wall: float | None = None,
) -> Change:
    """Keep a resource on a node, replacing any other pin."""
    hold = Hold(kind=HoldKind.PIN, node=node, resource=resource)
    return _set_hold(state, by, hold, message, until_wall)


@methods.add("unpin", Role.OPERATE)
def unpin(
    state: Replicated,
    by: Author,
    *,
    node: NodeName | None = None,
    resource: ResourceName,
) -> Change:
    """Remove the pin or shutdown lock of a resource."""
    return _clear_holds(state, by, HoldKind.PIN, resource, node, lambda: False)


def _set_hold(
    state: Replicated, by: Author, hold: Hold, message: str, until_wall: float | None
) -> Change:
    """Build a ban or a pin."""
    kind, node, resource = hold.kind, hold.node, hold.resource
    subject = f"promotion of {resource}" if hold.is_promotion else resource
    wanted = replace(
        hold,
        author=by.name,
        message=one_line(message),
        since_wall=by.wall,
        until_wall=expiry(until_wall, by.wall),
    )
    summary = f"{subject} is {_HOLD_PHRASES[kind]} {node}"
    for each in state.status.holds:
        is_same = (each.kind, each.node, each.resource) == (kind, node, resource)
        is_same = is_same and each.is_promotion == hold.is_promotion
        if is_same and each.until_wall == wanted.until_wall:
            return Change(
                summary=(f"{subject} is already {_HOLD_PHRASES[kind]} {node}",)
            )
    if kind is HoldKind.BAN:
        return Change(commands=(SetHold(hold=wanted),), summary=(summary,))
    ended = [  # A resource has only one pin.
        each
        for each in state.status.holds
        if (each.kind, each.resource) == (kind, resource) and each.node != node
    ]
    before = f", and no longer pinned to {', '.join(str(e.node) for e in ended)}"
    return Change(
        commands=(*_clear_commands(ended, by), SetHold(hold=wanted)),
        summary=(f"{summary}{before * bool(ended)}",),
    )


def _require_promotable(name: ResourceName, state: Replicated) -> None:
    top = state.configuration.top_of(name)
    if not (isinstance(top, Clone) and top.promotable):
        raise usage_error(f"{name} is not promotable")
    if state.format < FORMAT_2:
        raise not_finalized()


def _clear_commands(holds: Iterable[Hold], by: Author) -> tuple[ClearHold, ...]:
    return tuple(
        ClearHold(
            kind=each.kind,
            node=each.node,
            resource=each.resource,
            author=by.name,
            wall=by.wall,
        )
        for each in holds
    )


def _clear_holds(
    state: Replicated,
    by: Author,
    kind: HoldKind,
    resource: ResourceName,
    node: NodeName | None,
    promoted: Deferred[bool],
) -> Change:
    """Build the removal of bans or pins, on one node or on all."""
    held = [
        each
        for each in state.status.holds
        if each.kind in _CLEARED_KINDS[kind]
        and each.resource == resource
        and node in (None, each.node)
        and (each.is_promotion or not promoted())
    ]
    if not held:
        where = node or "any node"
        return Change(summary=(f"{resource} is not {_HOLD_PHRASES[kind]} {where}",))
    commands = _clear_commands(held, by)
    summary = (
        f"{resource} no longer waits for node {each.node} to return and may start"
        " elsewhere"
        if each.kind is HoldKind.WAIT
        else f"{resource} is no longer {_HOLD_PHRASES[kind]} {each.node}"
        for each in held
    )
    return Change(commands=commands, summary=tuple(summary))


@methods.add("restart", Role.OPERATE, web=Web.CLUSTER)
def restart(
    state: Replicated,
    by: Author,
    *,
    node: NodeName | None = None,
    resource: ResourceName,
    message: str = "",
) -> Change:
    """Restart a resource in place, together with its dependents, in one transition."""
    return _restart_or_reload("restart", state, by, resource, node, message)


@methods.add("reload", Role.OPERATE)
def reload(
    state: Replicated,
    by: Author,
    *,
    node: NodeName | None = None,
    resource: ResourceName,
    message: str = "",
) -> Change:
    """Reload a running resource through its agent, without stopping it."""
    return _restart_or_reload("reload", state, by, resource, node, message)


def _restart_or_reload(
    verb: str,
    state: Replicated,
    by: Author,
    resource: ResourceName,
    node: NodeName | None,
    message: str,
) -> Change:
    is_reload = verb == "reload"
    nodes = [each for each in _active_nodes(resource, state) if node in (None, each)]
    if is_reload and nodes:
        _require_reloadable(resource, state)
    if not nodes:
        where = f" on {node}" if node else ""
        text = f"cannot {verb} {resource}: it is not running{where}"
        hint = f"clusterctl explain {resource}"
        raise request_error("E-NOT-RUNNING", text, hint)
    command = Restart(
        resource=resource,
        node=node,
        is_reload=is_reload,
        author=by.name,
        message=one_line(message),
        wall=by.wall,
    )
    summary = f"{verb} {resource} on {', '.join(nodes)}"
    return Change(commands=(command,), summary=(summary,))


def _require_reloadable(resource: ResourceName, state: Replicated) -> None:
    """Raise RequestRefusedError if no agent of the resource supports reload."""
    names = parts_of(resource, state)
    known = state.status.history.values()
    if is_single_unit(state, resource) or any(
        history_name(e.instance) in names and can_reload(e) for e in known
    ):
        return
    text = f"the agent of {resource} does not support reload"
    hint = f"clusterctl resource restart {resource}"
    raise request_error("E-NO-RELOAD", text, hint)


def _active_nodes(resource: ResourceName, state: Replicated) -> list[NodeName]:
    """Return the nodes where any part of a resource runs."""
    names = parts_of(resource, state)
    return [
        member.name
        for member in state.members
        if any(is_active(state.status.of(member.name, each)) for each in names)
    ]


@methods.add("operation-cancel", Role.OPERATE, has_dry_run=True)
async def cancel_operations(
    context: RequestContext, *, resource: ResourceName, node: NodeName | None = None
) -> CancelDocument:
    """Kill the running agents of a resource and wait until the results are recorded.

    A cancelled operation counts as failed. If that may get the node fenced, role
    `admin` is required.
    """
    wanted = _pending_operations(resource, node, context.state())
    if not wanted:
        text = f"no operation is in progress for {resource}"
        hint = "clusterctl operation list"
        raise request_error("E-NOT-RUNNING", text, hint)
    waits, now_wall = DrainWaits(), context.backend.now_wall()
    for each in wanted:
        if waits_for := describe_wait(waits, context.state(), each, now_wall):
            text = (
                f"{each.operation} of {each.instance} on {each.node} was not"
                " cancelled: its agent has not started yet, because the operation"
                f" waits for {waits_for}"
            )
            raise request_error("E-NOT-RUNNING", text, "clusterctl operation list")
    names = [f"{each.operation} {each.instance} on {each.node}" for each in wanted]
    for each, name in zip(wanted, names, strict=True):
        if _failure_may_fence(context.state().configuration, each):
            when = f"the failure of {name} may get the node fenced"
            require_role(context.caller, context.request.verb, Role.ADMIN, when=when)
    stop_if_dry_run()
    await _record_cancellation(context, wanted)
    ids = {each.operation_id for each in wanted}

    def left(state: Replicated) -> list[Operation]:
        pending = _pending_operations(resource, node, state)
        return [each for each in pending if each.operation_id in ids]

    async def end() -> None:
        for each in left(context.state()):
            await ask(context.backend, KILL_AGENT, each.node, each.operation_id)

    await context.retry_until(
        end,
        lambda state: not left(state),
        "the agents of the cancelled operations did not exit",
    )
    return {"cancelled": names}


async def _record_cancellation(
    context: RequestContext, wanted: list[Operation]
) -> None:
    """Name the user in the history, if the log accepts entries at present.

    Cancelling also works without quorum; only the journal has the user then.
    """
    state, live = context.state(), context.backend.live()
    if state.format < FORMAT_2 or not live.has_majority:
        return
    with suppress(RequestRefusedError, TimeoutError):
        async with asyncio.timeout(context.request.timeout / 2):
            for resource in dict.fromkeys(history_name(e.instance) for e in wanted):
                own = [e for e in wanted if history_name(e.instance) == resource]
                what = ", ".join(f"{e.operation} {e.instance} on {e.node}" for e in own)
                command = Audit(
                    action=f"cancellation of {what}",
                    node=live.node,
                    author=context.request.author,
                    wall=context.backend.now_wall(),
                    resource=resource if state.format >= FORMAT_3 else "",
                )
                await context.backend.propose(command)


def _pending_operations(
    resource: ResourceName, node: NodeName | None, state: Replicated
) -> list[Operation]:
    """Return the resource's operations in progress, on one node or on all."""
    names = parts_of(known_resource(resource, state), state)
    return [
        each
        for history in state.status.history.values()
        for each in history.pending
        if history.instance.partition(":")[0] in names and node in (None, each.node)
    ]


def _failure_may_fence(configuration: Configuration, operation: Operation) -> bool:
    """Return whether the failure of an operation may lead to fencing.

    This errs towards yes. An operation can inherit the `on-fail` of another, as a
    demote does from a monitor, and a rule can apply by the time of the failure.
    """
    if not configuration.has_fencing:
        return False
    primitive = configuration.primitive(history_name(operation.instance))
    is_stop = operation.operation == "stop"
    operations = primitive.operations if primitive else ()
    specs = [each for each in operations if (each.name == "stop") == is_stop]
    if is_stop:  # It fences by default.
        return not specs or any(e.on_fail not in _STOP_WITHOUT_FENCING for e in specs)
    return OnFail.FENCE.value in map(
        str.lower, configured_on_fail(configuration, specs)
    )
