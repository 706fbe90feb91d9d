"""Preview, confirm, commit and await a cluster change requested with `clusterctl`."""

import functools
from collections.abc import Callable, Collection, Mapping
from typing import NotRequired, TypedDict, cast

import click

from clusterd.analysis.documents import OutlookDocument
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import ChangeAnswer
from clusterd.cli.render.interruptions import render_interruptions
from clusterd.cli.session import Session
from clusterd.cli.waiting import (
    WaitResult,
    report_interrupt,
    wait_for_effects,
)
from clusterd.state.documents import Health, HistoryDocument


class ChangeOptions(TypedDict):
    """The options added by `change_options`, as click passes them."""

    dry_run: bool
    yes: bool
    wait_for: float | None
    no_wait: bool
    request_id: str | None


class ChangeDocument(ChangeAnswer):
    """The result of a change, or its preview (`foreseen`).

    `settled` is null if the command did not wait. Otherwise `events` lists what
    happened while it waited for `seconds`.
    """

    foreseen: NotRequired[OutlookDocument]
    settled: NotRequired[bool | None]
    health: NotRequired[Health]
    events: NotRequired[list[HistoryDocument]]
    seconds: NotRequired[float]


class DryRunResponse(ChangeDocument):
    """A dry-run response, with the state from which the preview is computed."""

    state: NotRequired[Json]


_DISRUPTIVE_METHODS = frozenset(
    {"standby", "move", "ban", "pin", "restart", "attribute-set"}
)
"""On a terminal these are previewed, and confirmed if they interrupt or warn."""
_EMPTY_PREVIEW = OutlookDocument(steps=0, interruptions=[])


def run_change(
    session: Session,
    method: str,
    args: Mapping[str, Json],
    options: ChangeOptions,
    undo: str = "",
    summarize: Callable[[WaitResult], str] = lambda _: "",
    *,
    goal: dict[str, Json] | None = None,
    verify: Callable[[], None] | None = None,
) -> int:
    """Request a change and return the exit code. Raises ApiError, click.Abort.

    `undo` is the command that reverts it. `summarize` returns a final message, which is
    printed once the cluster has settled. With a `goal` of the `wait` method, that is
    awaited instead, even if nothing had to be changed. `verify` raises ApiError if the
    change has not had its effect after a wait without failures.
    """
    args = {**args, "request_id": options["request_id"]}
    if options["dry_run"]:
        return dry_run_steps(session, method, {"": args})
    must_confirm = method in _DISRUPTIVE_METHODS and session.may_ask
    if must_confirm:
        preview = _request_preview(session, method, args)
        _print_plan(session, preview)
        warns = any(each.startswith("warning: ") for each in preview["summary"])
        if warns or preview.get("foreseen", _EMPTY_PREVIEW)["interruptions"]:
            click.confirm("Proceed?", abort=True, err=True)
    response = cast("ChangeAnswer", session.change(method, args))
    if not session.is_data_output and not must_confirm:
        _print_plan(session, response)
    waited: WaitResult | None = None
    try:
        if response["changed"] or goal:
            names = _named(method, args)
            waited = wait_after_change(session, response["index"], options, names, goal)
    except KeyboardInterrupt:
        return report_interrupt()
    if verify is not None and waited is not None and waited.exit_code == Exit.DONE:
        verify()
    code = _report_result(session, response, waited, undo)
    if waited is not None and not session.is_data_output:
        summary = summarize(waited)
        if summary:
            session.inform(summary)
    return code


def _named(method: str, args: Mapping[str, Json]) -> list[str] | None:
    """Return the resources and nodes that a request names; None if it is for all."""
    if method == "cleanup" and not args["resource"]:
        return None
    nodes = cast("list[Json]", args.get("nodes", []))
    values = [args.get(key) for key in ("resource", "balancer", "node")]
    return [each for each in (*values, *nodes) if isinstance(each, str)]


def wants_wait(session: Session, options: ChangeOptions) -> bool:
    """Tell whether a command waits for its change: on a terminal or with `--wait`."""
    is_wanted = options["wait_for"] is not None or session.is_interactive
    return is_wanted and not options["no_wait"]


def wait_after_change(
    session: Session,
    index: int,
    options: ChangeOptions,
    names: Collection[str] | None = (),
    goal: dict[str, Json] | None = None,
) -> WaitResult | None:
    """On a terminal or with `--wait`, wait for `goal` or for the cluster to settle."""
    if not wants_wait(session, options):
        return None
    if goal:
        return wait_for_effects(session, index, options["wait_for"], names, goal=goal)
    return wait_for_effects(session, index, options["wait_for"], names)


def _request_preview(
    session: Session, method: str, args: Mapping[str, Json]
) -> DryRunResponse:
    request = {**args, "dry_run": True, "with_state": True}
    preview = cast("DryRunResponse", session.change(method, request))
    if "state" in preview:
        # Deferred: the preview loads the scheduler.
        from clusterd.cli.preview import preview_state  # noqa: PLC0415

        preview["foreseen"] = preview_state(session, preview.pop("state"))
    return preview


def dry_run_steps(
    session: Session, method: str, steps: Mapping[str, Mapping[str, Json]]
) -> int:
    """Preview changes, by title, that would each settle before the next begins."""
    previews = []
    for title, args in steps.items():
        previews.append(_request_preview(session, method, args))
        if not session.is_data_output:
            if title:
                session.write(title)
            _print_plan(session, previews[-1])
    whole = functools.reduce(_in_sequence, previews)
    if session.is_data_output:
        session.print_document(ChangeDocument, whole)
    else:
        session.inform("Nothing was changed.")
    return Exit.DIFFERS if whole["would_change"] else Exit.DONE


def _in_sequence(first: DryRunResponse, then: DryRunResponse) -> DryRunResponse:
    one, two = (each.get("foreseen", _EMPTY_PREVIEW) for each in (first, then))
    return {
        **first,
        "would_change": first["would_change"] or then["would_change"],
        "summary": [*first["summary"], *then["summary"]],
        "plan": [*(first["plan"] or ()), *(then["plan"] or ())],
        "foreseen": {
            "steps": one["steps"] + two["steps"],
            "interruptions": [*one["interruptions"], *two["interruptions"]],
        },
    }


def _print_plan(session: Session, response: ChangeAnswer | DryRunResponse) -> None:
    for change in response["summary"]:
        session.write(change)
    for planned in response["plan"] or ():
        session.write(f"  {planned}")
    interruptions = render_interruptions(
        cast("DryRunResponse", response).get("foreseen")
    )
    if interruptions:
        session.print_lines(interruptions)


def _report_result(
    session: Session, response: ChangeAnswer, waited: WaitResult | None, undo: str
) -> int:
    if session.is_data_output:
        session.print_document(ChangeDocument, _result_document(response, waited))
    elif waited is not None:
        session.write(waited.summary())
    if undo and response["changed"] and not session.is_data_output:
        session.inform(f"To undo: {undo}")
    return Exit.DONE if waited is None else waited.exit_code


def _result_document(
    response: ChangeAnswer, waited: WaitResult | None
) -> ChangeDocument:
    document = cast("ChangeDocument", response)
    if waited is None:
        return {**document, "settled": None}
    return {
        **document,
        "settled": True,
        "health": waited.response["health"],
        "events": waited.events,
        "seconds": round(waited.seconds, 3),
    }
