"""The flow of commands that change state: preview, confirm, commit and wait."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import NotRequired, TypedDict, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import ChangeAnswer
from clusterd.cli.render.outlook import OutlookDocument, breaks_picture
from clusterd.cli.session import Session
from clusterd.cli.waiting import Waited, interrupted, should_wait, wait_settled
from clusterd.state.documents import Health, HistoryDocument


class MannerOptions(TypedDict):
    """The options added by `change_options`, as click passes them."""

    dry_run: bool
    yes: bool
    wait_for: float | None
    no_wait: bool
    request_id: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Manner:
    """How to make a change: dry run, confirmation, waiting and idempotency key."""

    dry_run: bool
    yes: bool
    wait_for: float | None
    no_wait: bool
    request_id: str | None


def manner_of(options: MannerOptions) -> Manner:
    """Extract the ChangeMode from options that may contain other keys."""
    return Manner(
        dry_run=options["dry_run"],
        yes=options["yes"],
        wait_for=options["wait_for"],
        no_wait=options["no_wait"],
        request_id=options["request_id"],
    )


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


class Seen(ChangeDocument):
    """A dry-run response, with the state from which the preview is computed."""

    state: NotRequired[Json]


_INTERRUPTING = frozenset({"standby", "move", "ban", "pin", "restart", "attribute-set"})
"""On a terminal these are previewed, and confirmed if they interrupt a resource."""
_NOTHING = OutlookDocument(steps=0, interruptions=[])


def carry_out(
    session: Session,
    method: str,
    args: Mapping[str, Json],
    mode: Manner,
    undo: str = "",
    summarize: Callable[[], str] = str,
) -> int:
    """Request a change and return the exit code. Raises AnswerFault, click.Abort.

    `undo` is the command that reverts it. `summarize` returns a final message, which is
    printed once the cluster has settled.
    """
    args = {**args, "request_id": mode.request_id}
    if mode.dry_run:
        return _show_only(session, method, args)
    must_confirm = method in _INTERRUPTING and session.is_terminal and not mode.yes
    if must_confirm:
        preview = _foresee(session, method, args)
        _tell(session, preview)
        if preview.get("foreseen", _NOTHING)["interruptions"]:
            click.confirm("Proceed?", abort=True, err=True)
    response = cast("ChangeAnswer", session.change(method, args))
    if not session.is_data and not must_confirm:
        _tell(session, response)
    waited: Waited | None = None
    if response["changed"] and should_wait(
        session, mode.wait_for, no_wait=mode.no_wait
    ):
        try:
            waited = wait_settled(session, response["index"], mode.wait_for)
        except KeyboardInterrupt:
            return interrupted()
    code = _conclude(session, response, waited, undo)
    if waited is not None and not session.is_data:
        summary = summarize()
        if summary:
            session.say(summary)
    return code


def _foresee(session: Session, method: str, args: Mapping[str, Json]) -> Seen:
    request = {**args, "dry_run": True, "with_state": True}
    preview = cast("Seen", session.change(method, request))
    if "state" in preview:
        # Deferred: the preview loads the scheduler.
        from clusterd.cli.foreseeing import with_state  # noqa: PLC0415

        preview["foreseen"] = with_state(session, preview.pop("state"))
    return preview


def _show_only(session: Session, method: str, args: Mapping[str, Json]) -> int:
    preview = _foresee(session, method, args)
    if session.is_data:
        session.data(ChangeDocument, preview)
    else:
        _tell(session, preview)
        session.say("Nothing was changed.")
    return int(Exit.DIFFERS if preview["would_change"] else Exit.DONE)


def _tell(session: Session, response: ChangeAnswer | Seen) -> None:
    for change in response["summary"]:
        session.write(change)
    for planned in response["plan"] or ():
        session.write(f"  {planned}")
    interruptions = breaks_picture(cast("Seen", response).get("foreseen"))
    if interruptions:
        session.draw(interruptions)


def _conclude(
    session: Session, response: ChangeAnswer, waited: Waited | None, undo: str
) -> int:
    if session.is_data:
        session.data(ChangeDocument, _outcome(response, waited))
    elif waited is not None:
        session.write(waited.verdict())
    if undo and response["changed"] and not session.is_data:
        session.say(f"To undo: {undo}")
    failed = waited is not None and bool(waited.failures())
    return int(Exit.REFUSED if failed else Exit.DONE)


def _outcome(response: ChangeAnswer, waited: Waited | None) -> ChangeDocument:
    document = cast("ChangeDocument", response)
    if waited is None:
        return {**document, "settled": None}
    return {
        **document,
        "settled": True,
        "health": waited.answer["health"],
        "events": waited.events,
        "seconds": round(waited.seconds, 3),
    }
