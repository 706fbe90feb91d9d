"""API methods for resources: move, ban, pin, restart, cleanup and agents."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import cast

from clusterd.api.arguments import Arguments, known_member, known_node, known_resource
from clusterd.api.authorization import PARAMETER_ROLE, require_role
from clusterd.api.cancellation import failure_may_fence
from clusterd.api.change import Change
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    RequestRefusedError,
    not_finalized,
    request_error,
    usage_error,
)
from clusterd.api.peers import ask
from clusterd.api.protocol import Json, Request
from clusterd.api.registry import MethodGroup, Web
from clusterd.api.resource_settings import effective_settings
from clusterd.model.agent import AgentMetadata
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone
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
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.state.load_balancers.waits import DrainWaits
from clusterd.state.removed import removed_histories
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby, parts_of
from clusterd.state.restart import can_reload
from clusterd.views.load_balancers import describe_wait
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


@methods.request(
    "settings", PARAMETER_ROLE, args="resource", result="params meta utilization"
)
async def get_settings(context: RequestContext) -> Json:
    """Return the effective settings of a resource, including inherited values."""
    state = context.state()
    name = known_resource(context.arguments.text("resource"), state)
    return cast("Json", effective_settings(name, context.view(state)))


@methods.request("agents", Role.READ, result="agents")
async def list_agents(context: RequestContext) -> Json:
    """Return the metadata of the agents installed on this node."""
    found = await context.await_read(
        context.backend.agents(),
        "the installed agents did not return their metadata",
    )
    ordered = sorted(found, key=lambda each: str(each.name))
    return {"agents": [_agent_document(each) for each in ordered]}


def _agent_document(metadata: AgentMetadata) -> Json:
    return {
        "name": str(metadata.name),
        "version": metadata.version,
        "summary": metadata.summary,
        "description": metadata.description,
        "private": list(metadata.secret_parameters),
        "parameters": [
            {
                "name": each.name,
                "kind": each.kind,
                "default": None if each.private else each.default,
                "required": each.required,
                "reloadable": each.reloadable,
                "summary": each.summary,
            }
            for each in metadata.parameters
        ],
        "operations": [
            {
                "name": each.name,
                "timeout": each.timeout,
                "interval": each.interval,
                "role": each.role,
            }
            for each in metadata.operations
        ],
        "release": metadata.release,
    }


@methods.request("relations", Role.READ, result="relations", web=Web.CLUSTER)
async def list_relations(context: RequestContext) -> Json:
    """List the orders and colocations between top-level resources.

    Tags and resource sets are expanded into pairs, at most 5,000.
    """
    found = relation_documents(context.state().configuration)
    return cast("Json", {"relations": found})


@methods.change("move", Role.OPERATE, args="resource node? message?", web=Web.CLUSTER)
def move(request: Request, state: Replicated, now_wall: float) -> Change:
    """Move a resource, or the promoted role of a clone, without leaving a constraint.

    Refused with `E-NOT-STAY` if the scheduler would move it back.
    """
    arguments = Arguments(request.args)
    name = arguments.resource("resource", state)
    if name is None:
        raise usage_error("`resource` is missing")
    resource = state.configuration.top_of(name)
    assert resource is not None, "known_resource found it"
    if isinstance(resource, Clone):
        named = (each for each in resource.copies if each.name == name)
        resource = next(named, resource)
    if isinstance(resource, Clone) and resource.promotable:
        return _move_promoted_role(request, resource, state, now_wall)
    if isinstance(resource, Clone):
        raise _not_movable(
            f"{name} is a clone: it runs on every eligible node and cannot be moved",
            "to move all resources off a node: clusterctl standby NODE",
        )
    if resource.name != name:
        raise _not_movable(
            f"{name} is a member of group {resource.name} and moves only with it",
            f"clusterctl move {resource.name}",
        )
    document = resource_document(resource, state)
    if not document["nodes"]:
        raise _not_movable(
            f"{name} is {document['state']} and cannot be moved",
            f"clusterctl explain {name}",
        )
    source, target = NodeName(document["nodes"][0]), arguments.node("node", state)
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
            author=request.author,
            message=arguments.message(),
            since_wall=now_wall,
        )
    )
    summary = f"{name}  {source} → {target or 'elsewhere'}"
    return Change(commands=(started,), summary=(summary,))


def _move_promoted_role(
    request: Request, clone: Clone, state: Replicated, now_wall: float
) -> Change:
    arguments = Arguments(request.args)
    promoted, target = promoted_nodes(clone, state), arguments.node("node", state)
    if target in promoted:
        return Change(summary=(f"{clone.name} is already promoted on {target}",))
    if len(promoted) != 1:
        where = ", ".join(promoted) or "no node"
        raise _not_movable(
            f"cannot move {clone.name}: exactly one instance must be promoted, but it"
            f" is promoted on {where}",
            f"clusterctl explain {clone.name}",
        )
    if target is not None:
        _require_available(target, state)
    started = Move(
        resource=clone.name,
        node=target,
        source=promoted[0],
        is_promotion=True,
        author=request.author,
        message=arguments.message(),
        since_wall=now_wall,
    )
    summary = f"{clone.name}  promoted on {promoted[0]} → {target or 'elsewhere'}"
    return Change(commands=(StartMove(move=started),), summary=(summary,))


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


@methods.change("cleanup", Role.OPERATE, args="resource? node?", web=Web.CLUSTER)
def cleanup(request: Request, state: Replicated, now_wall: float) -> Change:
    """Clear failures, so that resources are probed again and retried."""
    arguments = Arguments(request.args)
    node = arguments.node("node", state)
    removed = {history_name(each.instance) for each in removed_histories(state)}
    name = arguments.optional_text("resource")
    resource = (
        ResourceName(name) if name in removed else arguments.resource("resource", state)
    )
    clean = CleanUp(resource=resource, node=node, author=request.author, wall=now_wall)
    what = resource or "all resources"
    where = f" on {node}" if node else ""
    return Change(commands=(clean,), summary=(f"failures of {what}{where} cleared",))


@methods.change("fail", Role.ADMIN, args="resource node")
def fail(request: Request, state: Replicated, now_wall: float) -> Change:
    """Record a monitor failure of a running primitive, which triggers its recovery."""
    arguments = Arguments(request.args)
    name = known_resource(arguments.text("resource"), state)
    member = known_member(arguments.text("node"), state)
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
        reason=f"marked as failed by {request.author}",
        finished_wall=now_wall,
        digest=start.digest,
    )
    summary = f"{name} is marked as failed on {member.name}"
    return Change(commands=(Record(results=(result,)),), summary=(summary,))


@methods.change(
    "ban", Role.OPERATE, args="resource node message? until_wall? promoted?"
)
def ban(request: Request, state: Replicated, now_wall: float) -> Change:
    """Keep a resource, or with `promoted` only its promoted role, off a node."""
    return _set_hold(HoldKind.BAN, request, state, now_wall)


@methods.change("unban", Role.OPERATE, args="resource node? promoted?")
def unban(request: Request, state: Replicated, now_wall: float) -> Change:
    """Remove the ban of a resource from one node or from all nodes.

    With `promoted`, only bans of the promoted role are removed.
    """
    return _clear_holds(HoldKind.BAN, request, state, now_wall)


@methods.change("pin", Role.OPERATE, args="resource node message? until_wall?")
def pin(request: Request, state: Replicated, now_wall: float) -> Change:
    """Keep a resource on a node, replacing any other pin."""
    return _set_hold(HoldKind.PIN, request, state, now_wall)


@methods.change("unpin", Role.OPERATE, args="resource node?")
def unpin(request: Request, state: Replicated, now_wall: float) -> Change:
    """Remove the pin or shutdown lock of a resource."""
    return _clear_holds(HoldKind.PIN, request, state, now_wall)


def _set_hold(
    kind: HoldKind, request: Request, state: Replicated, now_wall: float
) -> Change:
    """Build a ban or a pin."""
    arguments = Arguments(request.args)
    node = known_node(arguments.text("node"), state)
    resource = known_resource(arguments.text("resource"), state)
    is_promotion = kind is HoldKind.BAN and arguments.flag("promoted")
    if is_promotion:
        _require_promotable(resource, state)
    subject = f"promotion of {resource}" if is_promotion else resource
    wanted = Hold(
        is_promotion=is_promotion,
        kind=kind,
        node=node,
        resource=resource,
        author=request.author,
        message=arguments.message(),
        since_wall=now_wall,
        until_wall=arguments.expiry(now_wall),
    )
    summary = f"{subject} is {_HOLD_PHRASES[kind]} {node}"
    for each in state.status.holds:
        is_same = (each.kind, each.node, each.resource) == (kind, node, resource)
        is_same = is_same and each.is_promotion == is_promotion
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
        commands=(*_clear_commands(ended, request, now_wall), SetHold(hold=wanted)),
        summary=(f"{summary}{before * bool(ended)}",),
    )


def _require_promotable(name: ResourceName, state: Replicated) -> None:
    top = state.configuration.top_of(name)
    if not (isinstance(top, Clone) and top.promotable):
        raise usage_error(f"{name} is not promotable")
    if state.format < FORMAT_2:
        raise not_finalized()


def _clear_commands(
    holds: Iterable[Hold], request: Request, now_wall: float
) -> tuple[ClearHold, ...]:
    return tuple(
        ClearHold(
            kind=each.kind,
            node=each.node,
            resource=each.resource,
            author=request.author,
            wall=now_wall,
        )
        for each in holds
    )


def _clear_holds(
    kind: HoldKind, request: Request, state: Replicated, now_wall: float
) -> Change:
    """Build the removal of bans or pins, on one node or on all."""
    arguments = Arguments(request.args)
    node = arguments.node("node", state)
    resource = known_resource(arguments.text("resource"), state)
    held = [
        each
        for each in state.status.holds
        if each.kind in _CLEARED_KINDS[kind]
        and each.resource == resource
        and node in (None, each.node)
        and (each.is_promotion or not arguments.flag("promoted"))
    ]
    if not held:
        where = node or "any node"
        return Change(summary=(f"{resource} is not {_HOLD_PHRASES[kind]} {where}",))
    commands = _clear_commands(held, request, now_wall)
    summary = (
        f"{resource} no longer waits for node {each.node} to return and may start"
        " elsewhere"
        if each.kind is HoldKind.WAIT
        else f"{resource} is no longer {_HOLD_PHRASES[kind]} {each.node}"
        for each in held
    )
    return Change(commands=commands, summary=tuple(summary))


@methods.change("restart", Role.OPERATE, args="resource node? message?")
def restart(request: Request, state: Replicated, now_wall: float) -> Change:
    """Restart a resource in place, together with its dependents, in one transition."""
    return _restart_or_reload(request, state, now_wall)


@methods.change("reload", Role.OPERATE, args="resource node? message?")
def reload(request: Request, state: Replicated, now_wall: float) -> Change:
    """Reload a running resource through its agent, without stopping it."""
    return _restart_or_reload(request, state, now_wall)


def _restart_or_reload(request: Request, state: Replicated, now_wall: float) -> Change:
    arguments = Arguments(request.args)
    node = arguments.node("node", state)
    resource = known_resource(arguments.text("resource"), state)
    is_reload = request.verb == "reload"
    nodes = [each for each in _active_nodes(resource, state) if node in (None, each)]
    if is_reload and nodes:
        _require_reloadable(resource, state)
    if not nodes:
        where = f" on {node}" if node else ""
        text = f"cannot {request.verb} {resource}: it is not running{where}"
        hint = f"clusterctl explain {resource}"
        raise request_error("E-NOT-RUNNING", text, hint)
    command = Restart(
        resource=resource,
        node=node,
        is_reload=is_reload,
        author=request.author,
        message=arguments.message(),
        wall=now_wall,
    )
    summary = f"{request.verb} {resource} on {', '.join(nodes)}"
    return Change(commands=(command,), summary=(summary,))


def _require_reloadable(resource: ResourceName, state: Replicated) -> None:
    """Raise RequestRefusedError if no agent of the resource supports reload."""
    names = parts_of(resource, state)
    known = state.status.history.values()
    if any(history_name(e.instance) in names and can_reload(e) for e in known):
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


@methods.request(
    "operation-cancel", Role.OPERATE, args="resource node?", result="cancelled"
)
async def cancel_operations(context: RequestContext) -> Json:
    """Kill the running agents of a resource and wait until the results are recorded.

    A cancelled operation counts as failed. If that may get the node fenced, role
    `admin` is required.
    """
    wanted = _pending_operations(context, context.state())
    if not wanted:
        name = context.arguments.text("resource")
        text = f"no operation is in progress for {name}"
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
        if failure_may_fence(context.state().configuration, each):
            when = f"the failure of {name} may get the node fenced"
            require_role(context.caller, context.request.verb, Role.ADMIN, when=when)
    await _record_cancellation(context, wanted)
    ids = {each.operation_id for each in wanted}

    def left(state: Replicated) -> list[Operation]:
        return [e for e in _pending_operations(context, state) if e.operation_id in ids]

    async def end() -> None:
        for each in left(context.state()):
            await ask(context.backend, KILL_AGENT, each.node, each.operation_id)

    await context.retry_until(
        end,
        lambda state: not left(state),
        "the agents of the cancelled operations did not exit",
    )
    return {"cancelled": [*names]}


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


def _pending_operations(context: RequestContext, state: Replicated) -> list[Operation]:
    """Return the resource's operations in progress, on one node or on all."""
    resource = known_resource(context.arguments.text("resource"), state)
    node, names = context.arguments.node("node", state), parts_of(resource, state)
    return [
        each
        for history in state.status.history.values()
        for each in history.pending
        if history.instance.partition(":")[0] in names and node in (None, each.node)
    ]
