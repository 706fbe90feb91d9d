"""Preview and commit the log commands of a state-changing request.

A change builder is a pure function from a request and the replicated state to a
`Change`. It returns no commands if the state is already as requested, and raises
RequestRefused if the request is invalid or unsafe.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias, cast

from clusterd.api.context import RequestContext
from clusterd.api.plan_view import plan_lines
from clusterd.api.preview import (
    move_destination,
    require_stable_move,
    simulate_commands,
    state_after_move,
)
from clusterd.api.protocol import Json, Request
from clusterd.model.transition import Transition
from clusterd.state.command import Command, StartMove
from clusterd.state.replicated import Replicated
from clusterd.wire.codec import to_data


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """What a request comes to: commands, and what was asked in plain words."""

    commands: tuple[Command, ...] = ()
    summary: tuple[str, ...] = ()


ChangeBuilder: TypeAlias = Callable[[Request, Replicated, float], Change]


async def run_change(context: RequestContext, build: ChangeBuilder) -> Json:
    """Answer one of the verbs of `api.verbs`.

    `plan` is what the cluster will do, in words; None: the planner did not say,
    which stops a dry run and a move, but nothing else.
    """
    before = context.previous_reply()
    if before is not None:
        summary = (f"done before, as entry {before.index} of the log",)
        is_dry = context.arguments.flag("dry_run")
        return _response(Change(summary=summary), before.index, plan=[], is_dry=is_dry)
    state = context.state()
    wanted = build(context.request, state, context.backend.now_wall())
    return await commit_change(context, state, wanted)


async def commit_change(
    context: RequestContext, state: Replicated, wanted: Change
) -> Json:
    """Imagine, plan and commit what is wanted; or only show it."""
    is_dry = context.arguments.flag("dry_run")
    if not wanted.commands:
        return _response(wanted, state.index, plan=[], is_dry=is_dry)
    imagined = simulate_commands(state, wanted.commands)
    plan = await _preview(context, wanted, imagined, must=is_dry)
    index = state.index
    if not is_dry:
        for made, command in enumerate(wanted.commands):
            left = len(wanted.commands) - made
            index = (await context.commit(command, left)).index
    answer = _response(wanted, index, plan=plan, is_dry=is_dry)
    if is_dry and context.arguments.flag("with_state"):
        answer["state"] = cast("Json", to_data(imagined, Replicated))
    return answer


def _response(
    wanted: Change, index: int, *, plan: list[str] | None, is_dry: bool
) -> dict[str, Json]:
    return {
        "index": index,
        "changed": bool(wanted.commands) and not is_dry,
        "dry_run": is_dry,
        "would_change": bool(wanted.commands),
        "summary": list(wanted.summary),
        "plan": None if plan is None else [str(each) for each in plan],
    }


async def _preview(
    context: RequestContext, wanted: Change, imagined: Replicated, *, must: bool
) -> list[str] | None:
    first = wanted.commands[0]
    if isinstance(first, StartMove):
        return await _preview_move(context, first, imagined)
    if not must and not context.arguments.flag("preview"):
        return None
    return plan_lines(await context.plan(imagined))


async def _preview_move(
    context: RequestContext, begun: StartMove, imagined: Replicated
) -> list[str]:
    """Plan twice: how it gets there, and whether it would stay."""
    there: Transition = await context.plan(imagined)
    node = move_destination(begun.move, there, imagined)
    later = await context.plan(state_after_move(begun.move, node, imagined))
    require_stable_move(begun.move, node, later, imagined)
    return plan_lines(there)
