"""Streaming API methods: send cluster events as they occur, or wait for a state."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Literal, TypeAlias, cast, get_args

from clusterd.api.arguments import known_node, known_resource
from clusterd.api.context import RequestContext
from clusterd.api.drain_targets import drain_target, is_drained
from clusterd.api.errors import (
    RequestRefusedError,
    request_error,
    timed_out,
    usage_error,
)
from clusterd.api.handover import require_successors
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.api.registry import Emit, MethodGroup, Remote, Web
from clusterd.api.responses import Reached
from clusterd.api.status_reader import read_status
from clusterd.model.activity import may_be_active
from clusterd.model.history import HistoryEntry
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.rollout import Rollout, RolloutPhase
from clusterd.model.transition import ActionKind
from clusterd.model.user import Role
from clusterd.state.absences import RESTART_LIMIT
from clusterd.state.documents import NodeStateName, ResourceStateName
from clusterd.state.load_balancers.servers import find_balancer
from clusterd.state.local.local_view import LocalView
from clusterd.state.removed import is_lost_only_for_successors
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_maintenance, in_standby, is_managed
from clusterd.views.load_balancers import are_proxies_synced, proxy_errors
from clusterd.views.status import (
    described_entry,
    is_recovering,
    node_state_name,
    resource_documents,
)

methods = MethodGroup("Events")

POLL_INTERVAL = 0.5
"""Seconds between checks: quorum and heartbeats change without a log entry."""
PAUSE_PER_REMOTE = 0.0003
"""Seconds between checks for each remote member, which all make a check costlier."""
Condition: TypeAlias = Callable[[Replicated], Awaitable[bool]]


@methods.add("events", Role.READ, endless_flag="follow", web=Web.PROCESS)
async def stream_events(
    context: RequestContext,
    emit: Emit,
    *,
    follow: bool = False,
    since_index: int = 0,
    since_wall: float = 0.0,
    resource: str | None = None,
    node: str | None = None,
) -> dict[Literal["index"], int]:
    """Stream history entries.

    With `follow`, the timeout does not apply and new entries are sent until the client
    disconnects.
    """
    _check_filter_names(context.state(), resource, node)
    since = seen = since_index
    while True:
        state = context.state()
        for entry in state.history:
            if entry.index > since:
                if entry.at_wall >= since_wall and _concerns(entry, resource, node):
                    await emit(cast("Json", described_entry(entry, state)))
                seen = entry.index
        if not follow:
            return {"index": seen}
        since = max(since, state.index)
        await context.backend.changed(since)


def _check_filter_names(
    state: Replicated, resource: str | None, node: str | None
) -> None:
    """Refuse a filter name that is in neither the cluster nor its history."""
    names = {each.resource.partition(":")[0] for each in state.history}
    if resource is not None and resource not in names:
        known_resource(resource, state)
    if node is not None and node not in {each.node for each in state.history}:
        known_node(node, state)


def _concerns(entry: HistoryEntry, resource: str | None, node: str | None) -> bool:
    of_resource = resource in (None, entry.resource.partition(":")[0])
    return of_resource and node in (None, entry.node)


@methods.add("wait", Role.READ, remote=Remote.SERVED)
async def wait(
    context: RequestContext,
    emit: Emit,
    *,
    resource: ResourceName | None = None,
    node: NodeName | None = None,
    state_: str = "",
    balancer: str | None = None,
    server: str = "",
    since_index: int | None = None,
    only_affected: bool = False,
) -> Reached:
    """Wait until the cluster has converged, or a resource or node is in `state`.

    Streams history entries meanwhile. The cluster has converged when it has quorum, no
    operation is in progress, the scheduler plans no action, no rollout is waiting for a
    monitor, and every running proxy of a load balancer serves the current state. If a
    proxy cannot, the wait fails with `E-BALANCER`; with `only_affected`, only if that
    load balancer has changed, or its address or proxies were acted on, from
    `since_index` on. With `only_affected`, it fails with `E-NOT-SAFE` if a primary was
    demoted since then, and its replication record rules out all running instances.

    With `balancer` and `server`, it waits until the members that `lb-drain` has drained
    have no connections. A remote member waits only for its own resources. A node that
    has just started first waits until its state is current.
    """
    state = context.state()
    since = state.index if since_index is None else since_index
    obstacles: list[Fault] = []
    if resource is not None:
        reached = _resource_in_state(context, resource, state_)
    elif node is not None:
        reached = _node_in_state(node, state_)
    elif balancer is not None:
        reached = _drained(balancer, server)
    elif (remote := context.backend.remote_name()) is not None:
        reached = _settled_on(context, remote)
    elif (own := state.member(context.backend.live().node)) and own.is_witness:
        reached = _is_idle(context)
    else:
        reached = _converged(context, obstacles, since if only_affected else 0)
    while True:
        state, is_outdated = context.state(), _is_outdated(context.backend.live())
        for entry in state.history:
            if entry.index > since:
                await emit(cast("Json", described_entry(entry, state)))
        since = max(since, state.index)
        if not is_outdated and await reached(state):
            document = await read_status(context.backend, state)
            return {
                "reached": True,
                "index": state.index,
                "health": document["health"],
                "problems": document["problems"],
            }
        if state.remotes:
            await asyncio.sleep(PAUSE_PER_REMOTE * len(state.remotes))
        await _wait_for_change(context, since, obstacles)


def _is_outdated(live: LocalView) -> bool:
    """Tell whether this node's state may be from before its restart or absence."""
    if live.isolated is not None:  # It manages resources by its own observations.
        return False
    is_returning = live.is_unadmitted and live.uptime < RESTART_LIMIT
    return live.freshness is None or is_returning


async def _wait_for_change(
    context: RequestContext, since: int, obstacles: Sequence[Fault] = ()
) -> None:
    left = context.deadline - asyncio.get_running_loop().time()
    if left <= 0 and obstacles:
        text = (
            "cannot tell whether the cluster has converged, because this node could"
            f" not compute a plan within {context.request.timeout:g} s:"
            f" {obstacles[0].text}"
        )
        hint = obstacles[0].hint or "clusterctl status"
        raise request_error("E-TIMEOUT", text, hint, Exit.TIMEOUT)
    if left <= 0:
        raise timed_out(
            "the cluster did not reach the requested state", context.request.timeout
        )
    with suppress(TimeoutError):
        async with asyncio.timeout(min(left, POLL_INTERVAL)):
            await context.backend.changed(since)


def _settled_on(context: RequestContext, node: NodeName) -> Condition:
    """Return what a remote member can know: it is idle and, in standby, drained."""

    async def reached(state: Replicated) -> bool:
        histories = state.status.histories_on(node)
        if not context.backend.live().has_majority or any(
            each.pending for each in histories
        ):
            return False
        if not in_standby(node, state) or in_maintenance(node, state):
            return True
        active = [history_name(e.instance) for e in histories if may_be_active(e)]
        tops = ((state.configuration.top_of(name), name) for name in active)
        return not any(top and is_managed(top, name, state) for top, name in tops)

    return reached


def _is_idle(context: RequestContext) -> Condition:
    """Return what a witness can know: it has no planner, and nothing to drain."""

    async def reached(state: Replicated) -> bool:
        live = context.backend.live()
        is_idle = live.has_majority and not is_recovering(state, live)
        return is_idle or in_standby(live.node, state)

    return reached


def _drained(balancer: str, server: str) -> Condition:
    if not (balancer and server):
        raise usage_error("`balancer` and `server` are both required")

    async def reached(state: Replicated) -> bool:
        return is_drained(drain_target(balancer, server, state), state)

    return reached


def _converged(
    context: RequestContext, obstacles: list[Fault], since: int
) -> Condition:
    """Return the condition that nothing is in progress and nothing is planned.

    `obstacles` holds the error of the latest plan, if that failed. The errors of
    load balancers that were last affected before the index `since` are ignored.
    """

    async def reached(state: Replicated) -> bool:
        live = context.backend.live()
        if is_recovering(state, live) or not live.has_majority:
            return False
        if not are_proxies_synced(state):
            return False
        clock = asyncio.get_running_loop().time
        began = clock()
        try:
            planned = await context.plan(state)
        except RequestRefusedError as error:
            # The deadline also interrupts a plan that has only just begun.
            is_slow = clock() - began > context.request.timeout / 2
            if is_slow or error.fault.code != "E-TIMEOUT":
                obstacles[:] = [error.fault]
            return False
        obstacles.clear()
        if any(each.phase is RolloutPhase.WAITING for each in planned.rollouts):
            return False
        # The status and the history must show a halt before the wait ends.
        is_recorded = _phases(planned.rollouts) == _phases(state.status.rollouts)
        has_work = any(
            each.kind is not ActionKind.FENCE
            or not is_lost_only_for_successors(state, each.node)
            for each in planned.actions
        )
        if has_work or not is_recorded:
            return False
        errors = [
            each
            for each in proxy_errors(state)
            if each["severity"] == "error" and _is_affected(each["what"], state, since)
        ]
        if errors:
            text = "; ".join(f"{each['text']}: {each['cause']}" for each in errors)
            hint = "each node retries until its HAProxy has applied the configuration"
            raise request_error("E-BALANCER", text, hint)
        if since:
            require_successors(state, since)
        return True

    return reached


def _is_affected(name: str, state: Replicated, since: int) -> bool:
    """Tell whether a load balancer or its resources have changed from `since` on."""
    found = find_balancer(state, name)
    assert found is not None, "only a configured load balancer has errors"
    balancer, known = found
    own = {balancer.name, balancer.proxy, *(e.resource for e in balancer.addresses)}
    return known.revision >= since or any(
        each.index >= since and each.resource.partition(":")[0] in own
        for each in state.history
    )


def _phases(rollouts: tuple[Rollout, ...]) -> list[tuple[str, RolloutPhase]]:
    return [(each.clone, each.phase) for each in rollouts]


def _resource_in_state(context: RequestContext, name: str, wanted: str) -> Condition:
    states = get_args(ResourceStateName)
    if wanted not in states:
        hint = f"use one of: {', '.join(states)}"
        raise usage_error(f'invalid resource state "{wanted}"', hint)

    async def reached(state: Replicated) -> bool:
        queue = list(resource_documents(state, context.backend.live()))
        while queue:
            each = queue.pop()
            if each["name"] == name and each["state"] == wanted:
                return True
            queue.extend(each["members"])
        return False

    return reached


def _node_in_state(name: NodeName, wanted: str) -> Condition:
    states = get_args(NodeStateName)
    if wanted not in states:
        hint = f"use one of: {', '.join(states)}"
        raise usage_error(f'invalid node state "{wanted}"', hint)

    async def reached(state: Replicated) -> bool:
        member = state.member(name)
        return member is not None and node_state_name(member, state) == wanted

    return reached
