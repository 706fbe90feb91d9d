"""Preview and commit the log commands of a state-changing request.

A change builder is a pure function from a request and the replicated state to a
`Change`. It returns no commands if the state is already as requested, and raises
RequestRefused if the request is invalid or unsafe.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias, cast

from clusterd.api.asked import Asked
from clusterd.api.plan_view import plan_lines
from clusterd.api.preview import arrived, destination, imagine, refuse_return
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


async def run_change(asked: Asked, build: ChangeBuilder) -> Json:
    """Answer one of the verbs of `api.verbs`.

    `plan` is what the cluster will do, in words; None: the planner did not say,
    which stops a dry run and a move, but nothing else.
    """
    before = asked.answered()
    if before is not None:
        summary = (f"done before, as entry {before.index} of the log",)
        is_dry = asked.arguments.flag("dry_run")
        return _response(Change(summary=summary), before.index, plan=[], is_dry=is_dry)
    state = asked.state()
    wanted = build(asked.request, state, asked.door.now_wall())
    return await commit_change(asked, state, wanted)


async def commit_change(asked: Asked, state: Replicated, wanted: Change) -> Json:
    """Imagine, plan and commit what is wanted; or only show it."""
    is_dry = asked.arguments.flag("dry_run")
    if not wanted.commands:
        return _response(wanted, state.index, plan=[], is_dry=is_dry)
    imagined = imagine(state, wanted.commands)
    plan = await _preview(asked, wanted, imagined, must=is_dry)
    index = state.index
    if not is_dry:
        for made, command in enumerate(wanted.commands):
            left = len(wanted.commands) - made
            index = (await asked.commit(command, left)).index
    answer = _response(wanted, index, plan=plan, is_dry=is_dry)
    if is_dry and asked.arguments.flag("with_state"):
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
    asked: Asked, wanted: Change, imagined: Replicated, *, must: bool
) -> list[str] | None:
    first = wanted.commands[0]
    if isinstance(first, StartMove):
        return await _preview_move(asked, first, imagined)
    if not must and not asked.arguments.flag("preview"):
        return None
    return plan_lines(await asked.plan(imagined))


async def _preview_move(
    asked: Asked, begun: StartMove, imagined: Replicated
) -> list[str]:
    """Plan twice: how it gets there, and whether it would stay."""
    there: Transition = await asked.plan(imagined)
    node = destination(begun.move, there, imagined)
    later = await asked.plan(arrived(begun.move, node, imagined))
    refuse_return(begun.move, node, later, imagined)
    return plan_lines(there)
