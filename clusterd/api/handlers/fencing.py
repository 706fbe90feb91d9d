"""API methods for fencing: status, device tests, fencing and manual confirmation."""

import asyncio
from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from clusterd.api.arguments import Texts, known_member, one_line
from clusterd.api.change import Author, Change, change_response, run_change
from clusterd.api.context import RequestContext
from clusterd.api.errors import no_quorum, not_safe, request_error, require_accepted
from clusterd.api.peers import ask
from clusterd.api.preconditions import require_quorum_without
from clusterd.api.protocol import Exit
from clusterd.api.registry import MethodGroup, Web
from clusterd.api.responses import ChangeAnswer
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.backoff import Backoff
from clusterd.fencing.configuration import FencingConfig, read_fencing_config
from clusterd.fencing.device import Device
from clusterd.fencing.device_check import check_calls, check_results
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.settings import Settings
from clusterd.fencing.views import (
    TargetView,
    configuration_warnings,
    preview_all_targets,
    preview_target,
)
from clusterd.model.fencing import FenceAction, Fencing
from clusterd.model.membership import Member, MemberState, Proof
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.pair import is_pair
from clusterd.model.resource import Release as ReleaseKind
from clusterd.model.user import Role
from clusterd.safety.timing import BOUNDS
from clusterd.state.activity import is_active
from clusterd.state.command import Evict, Release, StartFencing
from clusterd.state.fencing_documents import (
    FenceDeviceDocument,
    FencingDocument,
    FencingEntryDocument,
    FencingTestDocument,
    MembershipDocument,
    TargetDocument,
)
from clusterd.state.held_resources import trusted_watchdog
from clusterd.state.membership import is_releasable
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import suspended_nodes
from clusterd.views.fencing import device_obstacle, failing_devices, fencing_problems
from clusterd.views.pair import needs_operator
from clusterd.wire.peer_calls import FENCE, fence_answer

methods = MethodGroup("Fencing")


@methods.add("fencing", Role.READ)
async def get_fencing_status(context: RequestContext) -> FencingDocument:
    """Return the fence devices, the timeouts per node and the fencing history."""
    state, takeover = context.state(), context.backend.live().takeover
    if takeover is not None and takeover.fencings is not None:
        state = replace(state, fencings=takeover.fencings)
    setup = _fencing_setup(context, state)
    registry = DeviceRegistry(setup.configure)
    action = state.configuration.properties.default_fence_action
    now = context.backend.now_wall()
    failing = failing_devices(state, now)
    slow = (e for e in fencing_problems(state) if e["kind"] == "fence-device-slow")
    return {
        "enabled": registry.settings.enabled,
        "devices": [
            _device_document(each, state, failing) for each in registry.devices
        ],
        "targets": [
            _target_document(each, state, failing)
            for each in preview_all_targets(registry, action)
        ],
        "fencings": [
            _fencing_document(
                each, _backoff_reason(each, state, registry.settings, now)
            )
            for each in state.fencings
        ],
        "faults": list(setup.messages),
        "advice": [
            *configuration_warnings(registry),
            *(f"{each['text']}: {each['cause']}" for each in slow),
        ],
        "now_wall": now,
    }


@methods.add("membership", Role.READ)
async def get_membership(context: RequestContext) -> MembershipDocument:
    """Return each member's state and whether it was fenced; cheap enough to poll."""
    state = context.state()
    suspended = suspended_nodes(state)
    return {
        "has_quorum": context.backend.live().has_majority,
        "members": [
            {
                "name": each.name,
                "state": each.state.value,
                "proof": each.proof.value if each.proof else "",
                "is_suspended": each.name in suspended,
            }
            for each in state.members
        ],
    }


@methods.add("fencing-test", Role.ADMIN, witness_may_not="test fence devices")
async def check_devices(
    context: RequestContext, *, node: NodeName, dry_run: bool = False
) -> FencingTestDocument:
    """Run the `status` action of a node's fence devices from every other node.

    With `dry_run`, no agent is called.
    """
    state = context.state()
    registry = DeviceRegistry(_fencing_setup(context, state).configure)
    action = state.configuration.properties.default_fence_action
    view = preview_target(registry, node, action)
    alive = frozenset(
        each.name for each in state.members if each.state is MemberState.ONLINE
    )
    calls = () if dry_run else check_calls(registry, view, alive, f"test-{node}")
    failing = failing_devices(state, context.backend.now_wall())
    results: dict[str, Answer] = {}

    async def test(device: ResourceName) -> None:
        for call in calls:  # Only one node uses a device at a time.
            if call.device == device:
                result = await ask(context.backend, FENCE, call.node, call)
                results[call.run] = fence_answer(call, result)

    tests = asyncio.gather(*(test(each) for each in {e.device for e in calls}))
    await context.await_read(tests, "not every fence device responded")
    return {
        # The trials are newer than the recorded failures.
        "target": _target_document(view, state, {} if calls else failing),
        "trials": [
            {
                "device": each.device,
                "node": each.node,
                "passed": each.has_passed,
                "text": each.text,
            }
            for each in check_results(calls, results)
        ],
    }


@methods.add("fence", Role.ADMIN, web=Web.CLUSTER)
def fence(
    state: Replicated,
    by: Author,
    *,
    node: NodeName,
    off: bool = False,
    message: str = "",
    override: Texts = (),
) -> Change:
    """Fence a node; with `off`, leave it powered off.

    Refused if the cluster would lose quorum, unless `override` lists `quorum`.
    """
    usual = state.configuration.properties.default_fence_action
    action = FenceAction.OFF if off else usual
    obstacle = _fencing_obstacle(state, node, action)
    if obstacle:
        raise request_error(
            "E-NO-FENCING",
            f"cannot fence {node}: {obstacle}",
            "clusterctl fencing status",
            Exit.NOT_SAFE,
        )
    if "quorum" not in override:
        require_quorum_without(node, state)
    start = StartFencing(
        target=node,
        action=action,
        reason=one_line(message) or f"requested by {by.name or 'an operator'}",
        author=by.name,
        by_operator=True,
        wall=by.wall,
    )
    member = known_member(node, state)
    lost = Evict(node=node, session=member.session, reason=start.reason, wall=by.wall)
    return Change(
        commands=(start,),
        summary=(f"fencing of {node} requested ({action.value})",),
        expected=(lost,) if member.state is MemberState.ONLINE else (),
    )


def _fencing_obstacle(state: Replicated, node: NodeName, action: FenceAction) -> str:
    """Return why fencing cannot succeed, or "" if it may."""
    nodes = frozenset(each.name for each in state.members)
    setup = read_fencing_config(state.configuration, {}, nodes=nodes).configure
    view = preview_target(DeviceRegistry(setup), node, action)
    if not view.chain.tiers:
        return view.problem or "no fence device can fence the node"
    is_alone = all(
        each.name == node or each.state is not MemberState.ONLINE
        for each in state.members
    )
    return "no other node is online to run the fence agent" if is_alone else ""


@methods.add("confirm-off", Role.ADMIN, web=Web.CLUSTER)
async def confirm_off(
    context: RequestContext, *, node: str, override: Texts = ()
) -> ChangeAnswer:
    """Confirm manually that a lost node is powered off, allowing recovery.

    In a pair this also works without quorum: this node then continues alone. If its log
    may be outdated, `override` must list `quorum`.
    """
    live, state = context.backend.live(), context.state()
    if live.has_majority:
        return await run_change(
            context, partial(build_confirm_off, context.request.author, node)
        )
    member = known_member(node, state)
    if live.removal or not is_pair(state.full_members) or node == live.node:
        raise no_quorum(live)
    if live.reaches(member.name):
        raise not_safe(f"{node} is not off: it is still sending heartbeats")
    if (view := live.takeover) is None:
        raise no_quorum(live)
    if not view.accepts_confirmation(has_override="quorum" in override):
        raise request_error("E-NO-QUORUM", view.obstacle, view.hint, Exit.NOT_SAFE)
    release = replace(
        _release(member, context.request.author, context.backend.now_wall()),
        overrides_quorum=not view.accepts_confirmation(has_override=False),
    )
    index = state.index
    if not context.is_dry_run:
        reply = await context.await_change(context.backend.propose(release))
        index = require_accepted(reply).index
    summary = f"{node} is now treated as fenced; {live.node} continues alone"
    if release.overrides_quorum:
        summary += f", without the changes and data that only {node} has"
    change = Change(commands=(release,), summary=(summary,))
    return change_response(context, change, index, plan=None)


def build_confirm_off(
    author: str, node: str, state: Replicated, now_wall: float
) -> Change:
    """Build the change for `confirm-off` in a cluster that has quorum."""
    member = known_member(node, state)
    if not is_releasable(state, member, Proof.CONFIRMED):
        if member.state is MemberState.OFFLINE:
            return Change(summary=(f"{node} is already offline and runs no resources",))
        raise request_error(
            "E-NOT-SAFE",
            f"{node} is {member.state.value}, not lost: treating it as fenced could"
            " start its resources on two nodes",
            f"to move its resources away: clusterctl standby {node}",
            Exit.NOT_SAFE,
        )
    release = _release(member, author, now_wall)
    summary = f"{node} is now treated as fenced; its resources may start on other nodes"
    return Change(commands=(release,), summary=(summary,))


def _release(member: Member, author: str, wall: float) -> Release:
    node, session = member.name, member.session
    return Release(
        node=node, session=session, proof=Proof.CONFIRMED, author=author, wall=wall
    )


def _fencing_setup(context: RequestContext, state: Replicated) -> FencingConfig:
    nodes = frozenset(each.name for each in state.members)
    return read_fencing_config(
        state.configuration,
        context.backend.fence_traits(),
        nodes=nodes,
        is_pair=is_pair(state.full_members),
    )


def _device_document(
    device: Device, state: Replicated, failing: Mapping[ResourceName, str]
) -> FenceDeviceDocument:
    online = [e.name for e in state.members if e.state is MemberState.ONLINE]
    document: FenceDeviceDocument = {
        "name": device.name,
        "agent": device.agent,
        "check": device.check.value,
        "hosts": sorted({*device.hosts, *device.host_map}),
        "runs_on": [e for e in online if is_active(state.status.of(e, device.name))],
    }
    if device.name in failing:
        document["failure"] = failing[device.name]
    return document


def _target_document(
    view: TargetView, state: Replicated, failing: Mapping[ResourceName, str]
) -> TargetDocument:
    chain, member = view.chain, state.member(view.target)
    watchdog = 0.0 if member is None else trusted_watchdog(state, member)
    reset = BOUNDS.of(ReleaseKind.FENCE, has_filter=False, watchdog=watchdog)
    is_served = reset is not None and not chain.tiers
    problem = "" if is_served else view.problem or device_obstacle(chain, failing)
    if not problem and chain.tiers and needs_operator(state, view.target):
        problem = (
            "its loss ends quorum, and only a pair with a power fence device can fence"
            " without quorum; add a witness, or to a pair a tie-breaker"
        )
    return {
        "node": view.target,
        "action": chain.action.value,
        "links": [
            {
                "level": each.level,
                "device": each.device or "",
                "what": each.what,
                "seconds": each.seconds,
                "source": each.source,
                "counts": each.counts,
            }
            for each in chain.links
        ],
        "total": chain.total,
        "limit": chain.limit,
        "problem": problem,
        "reset": reset or 0.0,
    }


def _backoff_reason(
    fencing: Fencing, state: Replicated, settings: Settings, now: float
) -> str:
    """Return why a pending fencing is delayed, or "" if it is not."""
    if not fencing.is_pending or fencing.by_operator or not fencing.stops_resources:
        return ""
    backoff = Backoff()
    backoff.load_history(state.fencings, now, now)
    return backoff.hold(fencing.target, now, settings)[1]


def _fencing_document(fencing: Fencing, held_back: str) -> FencingEntryDocument:
    return {
        "number": fencing.number,
        "target": fencing.target,
        "action": fencing.action.value,
        "state": fencing.state.value,
        "reason": fencing.reason,
        "requested_by": fencing.requested_by,
        "began_wall": fencing.began_wall,
        "ended_wall": fencing.ended_wall,
        "delegate": fencing.delegate,
        "detail": fencing.detail or held_back,
    }
