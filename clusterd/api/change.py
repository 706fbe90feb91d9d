"""Preview the effect of a state-changing API request and commit it through Raft.

A change builder is a pure function from the replicated state, the author and the
arguments to a `Change`. It returns no commands if the state is already as requested,
and raises RequestRefusedError if the request is invalid or unsafe.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NamedTuple, cast

from clusterd.api.arguments import PREVIEW, WITH_STATE
from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.api.last_home import (
    confirmed_unready,
    last_home_error,
    require_other_home,
)
from clusterd.api.plan_view import plan_lines
from clusterd.api.preview import (
    move_destination,
    require_stable_move,
    simulate_commands,
    state_after_move,
)
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import ChangeAnswer
from clusterd.api.state_parts import scheduler_state
from clusterd.model.names import NodeName, history_name
from clusterd.model.transition import ActionKind, Transition
from clusterd.state.command import Command, Forget, StartMove
from clusterd.state.prediction import state_after_notifications
from clusterd.state.replicated import Replicated
from clusterd.state.unready import (
    Unready,
    describe_unready,
    unready_standbys,
    with_assumed_bans,
    without_outdated_bans,
)
from clusterd.views.failover import failed_standbys, replication_warnings
from clusterd.wire.codec import to_data

_VOTERS_POLL_INTERVAL = 0.02
_VOTE_STILL_COUNTS = (
    "the change is committed, but the removed vote still counts toward quorum, because"
    " the other nodes have not yet confirmed it"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """The log commands for a request, and a summary of them for the user."""

    commands: tuple[Command, ...] = ()
    summary: tuple[str, ...] = ()
    expected: tuple[Command, ...] = ()
    """What the cluster will commit as a result; the plan includes its effect."""
    vacated: frozenset[NodeName] = frozenset()
    """The change is refused if a resource on these nodes has nowhere else to go."""
    accepts_unready: bool = False
    """A move proceeds even if it starts a resource that fails a readiness test."""
    removes_vote: bool = False
    """The response waits for Raft to follow, because a shutdown may come next."""


class Author(NamedTuple):
    """The user who requests a change, and the Unix time of the request."""

    name: str
    wall: float


async def run_change(
    context: RequestContext, build: Callable[[Replicated, float], Change]
) -> ChangeAnswer:
    """Build and commit a change, unless its request ID was already applied."""
    before = context.previous_reply()
    if before is not None:
        summary = (
            (
                "a request with this ID was already applied as Raft log entry"
                f" {before.index}"
            ),
        )
        return change_response(context, Change(summary=summary), before.index, plan=[])
    state = context.state()
    try:
        change = build(state, context.backend.now_wall())
    except RequestRefusedError as refusal:
        if refusal.fault.code == "E-NOT-SAFE":
            context.require_quorum()  # Without it, the reason may no longer be true.
        raise
    response = await commit_change(context, state, change)
    is_awaited = change.removes_vote and not context.is_dry_run
    if is_awaited and not await _await_voters(context):
        hint = "keep all nodes running until `clusterctl status` shows them connected"
        raise request_error("E-TIMEOUT", _VOTE_STILL_COUNTS, hint, Exit.TIMEOUT)
    return response


async def _await_voters(context: RequestContext) -> bool:
    """Return whether Raft drops the removed votes by the deadline."""
    while context.backend.live().has_former_voters:
        if asyncio.get_running_loop().time() >= context.deadline:
            return False
        await asyncio.sleep(_VOTERS_POLL_INTERVAL)
    return True


async def commit_change(
    context: RequestContext, state: Replicated, change: Change
) -> ChangeAnswer:
    """Validate a change on a copy of the state, then commit it unless `dry_run`.

    Only a dry run, a move and a request with `preview` are planned, in a request
    worker; otherwise `plan` is None in the result.
    """
    if not change.commands:
        return change_response(context, change, state.index, plan=[])
    if change.vacated:
        await require_other_home(context, change.vacated)
    is_move = isinstance(change.commands[0], StartMove)
    if is_move and not change.accepts_unready:
        unready = await confirmed_unready(context, unready_standbys(state))
        if unready or any(failed_standbys(state)):
            change = await context.run_in_worker(_avoid_unready, change, unready)
    if context.is_dry_run or is_move or PREVIEW.read(context.request.args):
        return await context.run_in_worker(_preview_and_commit, change)
    change = _with_warnings(change, state, simulate_commands(state, change.commands))
    return await _commit(context, state, change, plan=None)


async def _preview_and_commit(context: RequestContext, change: Change) -> ChangeAnswer:
    state, first = context.state(), change.commands[0]
    simulated = simulate_commands(state, (*change.commands, *change.expected))
    change = _with_warnings(change, state, simulated)
    if isinstance(first, StartMove):
        plan = await _preview_move(context, first, simulated)
    else:
        plan = await preview_lines(context, simulated)
    response = await _commit(context, state, change, plan)
    if context.is_dry_run and WITH_STATE.read(context.request.args):
        shown = _encode_state(context, simulated)
        return cast("ChangeAnswer", {**response, "state": shown})
    return response


def _with_warnings(change: Change, before: Replicated, after: Replicated) -> Change:
    warnings = (f"warning: {each}" for each in replication_warnings(before, after))
    return replace(change, summary=(*change.summary, *warnings))


async def _commit(
    context: RequestContext, state: Replicated, change: Change, plan: list[str] | None
) -> ChangeAnswer:
    index = state.index
    if context.is_dry_run:
        context.require_quorum()
    else:
        for done, command in enumerate(change.commands):
            left = len(change.commands) - done
            index = (await context.commit(command, left)).index
    return change_response(context, change, index, plan=plan)


def _encode_state(context: RequestContext, state: Replicated) -> Json:
    """Encode a state; the web process gets only the scheduler's part."""
    is_web = context.caller.token is not None
    shown = scheduler_state(state) if is_web else replace(state, files=())
    return cast("Json", to_data(shown, Replicated))


def change_response(
    context: RequestContext, change: Change, index: int, *, plan: list[str] | None
) -> ChangeAnswer:
    """Return the result of a change method."""
    return {
        "index": index,
        "changed": bool(change.commands) and not context.is_dry_run,
        "dry_run": context.is_dry_run,
        "would_change": bool(change.commands),
        "summary": list(change.summary),
        "plan": plan,
    }


async def preview_lines(context: RequestContext, simulated: Replicated) -> list[str]:
    """Return the plan for a state, including the starts that cleared failures allow."""
    tested = context.state()
    simulated = with_assumed_bans(simulated, unready_standbys(tested))
    status = without_outdated_bans(
        simulated.status, tested.configuration, simulated.configuration
    )
    simulated = replace(simulated, status=status)
    transition = await context.plan(simulated)
    cleared = [
        Forget(node=each.node, instance=each.instance)
        for each in transition.actions
        if each.kind is ActionKind.FORGET and each.instance is not None
    ]
    if cleared:
        transition = await context.plan(simulate_commands(simulated, cleared))
    return plan_lines(transition)


async def _avoid_unready(
    context: RequestContext, change: Change, unready: Sequence[Unready]
) -> Change:
    """Refuse a move to a node on which a resource fails its test or has failed.

    A move without a target gets one, if that avoids such a node.
    """
    (command,) = change.commands
    assert isinstance(command, StartMove), "the caller has checked that"
    state = state_after_notifications(simulate_commands(context.state(), [command]))
    failed = list(failed_standbys(state))
    failing = _failing_starts(await context.plan(state), unready, failed)
    if not failing:
        return change
    if command.move.node is None:
        stopped = {each.resource for each in failing}
        assumed = with_assumed_bans(state, [*unready, *failed])
        with suppress(RequestRefusedError):
            node = move_destination(command.move, await context.plan(assumed), assumed)
            aimed = StartMove(move=replace(command.move, node=node))
            if not any(e.node == node for e in failed if e.resource in stopped):
                return await _avoid_unready(
                    context, replace(change, commands=(aimed,)), unready
                )
    raise last_home_error(
        "; ".join(describe_unready(failing)), "the service will probably be interrupted"
    )


def _failing_starts(
    transition: Transition, unready: Sequence[Unready], failed: Sequence[Unready]
) -> list[Unready]:
    """Return the reasons why resources that a plan stops would not run again.

    The plan tries a start on an `unready` node, but none where a resource has `failed`.
    """
    steps = {
        (each.operation, history_name(each.instance), each.node)
        for action in transition.actions
        if (each := action.operation)
    }
    stopped = {name for operation, name, _ in steps if operation == "stop"}
    starts = {(name, node) for operation, name, node in steps if operation == "start"}
    left_stopped = stopped - {name for name, _ in starts}
    targets = {node for _, node in starts}
    return [
        *(
            e
            for e in unready
            if e.resource in stopped and (e.resource, e.node) in starts
        ),
        *(e for e in failed if e.resource in left_stopped and e.node in targets),
    ]


async def _preview_move(
    context: RequestContext, command: StartMove, simulated: Replicated
) -> list[str]:
    """Plan twice: once for the move, and once to check that it would not revert."""
    simulated = state_after_notifications(simulated)
    transition = await context.plan(simulated)
    node = move_destination(command.move, transition, simulated)
    moved = state_after_move(command.move, node, transition, simulated)
    later = await context.plan(moved)
    require_stable_move(command.move, node, later, simulated)
    return plan_lines(transition)
