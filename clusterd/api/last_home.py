"""Refuse to vacate nodes if a resource that runs only there would stop."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress

from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.api.handover import handover_obstacles
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Exit
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Clone, Resource, is_fence_device
from clusterd.model.status import Hold, HoldKind
from clusterd.state.bans import is_banned
from clusterd.state.command import SetHold
from clusterd.state.prediction import state_after
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby
from clusterd.state.unready import (
    Unready,
    active_nodes,
    describe_unready,
    unready_standbys,
    with_assumed_bans,
)
from clusterd.views.resources import resource_document
from clusterd.wire.peer_calls import RETEST

PLAN_WAIT = 10.0
"""Seconds after which the approximation replaces the plan."""
_REPORT_WAIT = 1.0
_SENTENCES_MAX = 4
_TRANSITIONS_MAX = 4
"""A start may have to wait for a later transition, as after a promotion."""


async def require_other_home(
    context: RequestContext, nodes: frozenset[NodeName]
) -> None:
    """Raise RequestRefusedError if a standby of `nodes` would stop a resource for good.

    The scheduler decides, without the nodes that fail a readiness test. A node on which
    it cannot run must still be able to go to standby, and considers only those tests,
    location constraints and bans. A primary also needs a replica that keeps up.
    """
    state = context.state()
    for text, remedy in handover_obstacles(state, nodes):
        context.require_quorum()
        raise last_home_error(text, f"clients will not be served. Instead, {remedy}")
    if not any(_confined(nodes, state)):
        return
    context.require_quorum()
    unready = await confirmed_unready(context, unready_successors(nodes, state))
    left = context.deadline - asyncio.get_running_loop().time()
    try:
        async with asyncio.timeout(min(PLAN_WAIT, left / 2)):
            stranded = await context.run_in_worker(_stranded_by_plan, nodes, unready)
    except (RequestRefusedError, TimeoutError):
        assumed = with_assumed_bans(state, unready)
        stranded = list(_stranded(nodes, assumed, assumed))
    if not stranded:
        return
    where = ", ".join(sorted(nodes))
    verb = "is the only node" if len(nodes) == 1 else "are the only nodes"
    text = f"{where} {verb} that can run {', '.join(stranded)} now"
    raise last_home_error(
        "; ".join([text, *describe_unready(unready)][:_SENTENCES_MAX]),
        "resources with no other node will stop",
    )


def last_home_error(text: str, risk: str) -> RequestRefusedError:
    """Return the refusal that `--override last-home` skips."""
    hint = f"use --override=last-home to proceed; {risk}"
    return request_error("E-LAST-HOME", text, hint, Exit.NOT_SAFE)


def unready_successors(nodes: frozenset[NodeName], state: Replicated) -> list[Unready]:
    """Return the failed readiness tests that matter when `nodes` are vacated."""
    return [
        each
        for each in unready_standbys(state)
        if each.node not in nodes
        and not in_standby(each.node, state)
        and (top := state.configuration.top_of(each.resource))
        and not nodes.isdisjoint(active_nodes(top, state))
    ]


async def confirmed_unready(
    context: RequestContext, found: Sequence[Unready]
) -> list[Unready]:
    """Have the nodes repeat failed tests, so that a repair counts at once.

    The result of a node that does not respond stands.
    """
    names: dict[NodeName, tuple[str, ...]] = {}
    for each in found:
        names[each.node] = (*names.get(each.node, ()), each.resource)
    if names:
        left = context.deadline - asyncio.get_running_loop().time()
        with suppress(TimeoutError):
            async with asyncio.timeout(left / 4):
                names |= (await context.backend.gather(RETEST, names)).results
    confirmed = [each for each in found if each.resource in names[each.node]]
    repaired = set(found).difference(confirmed)
    with suppress(TimeoutError):  # The preview reads the results from the log.
        async with asyncio.timeout(_REPORT_WAIT):
            while repaired and repaired.intersection(unready_standbys(context.state())):
                await context.backend.changed(context.state().index)
    return confirmed


async def _stranded_by_plan(
    context: RequestContext, nodes: frozenset[NodeName], unready: Sequence[Unready]
) -> list[ResourceName]:
    before = with_assumed_bans(context.state(), unready)
    holds = [SetHold(hold=Hold(kind=HoldKind.STANDBY, node=e)) for e in sorted(nodes)]
    after, stranded = simulate_commands(before, holds), []
    for _ in range(_TRANSITIONS_MAX):
        transition = await context.plan(after)
        after = state_after(after, transition)
        stranded = list(_stranded(nodes, before, after))
        if not stranded or not transition.actions:
            break
    return stranded


def _confined(nodes: frozenset[NodeName], state: Replicated) -> Iterator[Resource]:
    """Yield the resources that should run, and do so only on `nodes`."""
    for resource in state.configuration.resources:
        document = resource_document(resource, state)
        is_inside = document["nodes"] and nodes.issuperset(document["nodes"])
        if is_inside and document["expected"] and not is_fence_device(resource):
            yield resource


def _stranded(
    nodes: frozenset[NodeName], before: Replicated, after: Replicated
) -> Iterator[ResourceName]:
    """Yield the resources that stop; approximate those that are still on `nodes`."""
    for resource in _confined(nodes, before):
        old, new = (resource_document(resource, each) for each in (before, after))
        if not nodes.isdisjoint(new["nodes"]):
            is_stranded = not _has_eligible_node(resource, nodes, before)
        else:
            members = min(old["running"], old["expected"])
            needed = 1 if isinstance(resource, Clone) else members
            is_stranded = not new["nodes"] or new["running"] < needed
        if is_stranded:
            yield resource.name


def _has_eligible_node(
    resource: Resource, without: frozenset[NodeName], state: Replicated
) -> bool:
    return any(
        member.state is MemberState.ONLINE
        and member.name not in without
        and not in_standby(member.name, state)
        and not is_banned(resource, member.name, state)
        for member in state.hosts
    )
