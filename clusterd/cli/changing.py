"""What every changing command does: show, ask, change, wait, say how it went."""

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
    """The options of `cli.options.changing_options`, as click passes them."""

    dry_run: bool
    yes: bool
    wait_for: float | None
    no_wait: bool
    request_id: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Manner:
    """How a change is made, from the options every changing command has."""

    dry_run: bool
    yes: bool
    wait_for: float | None
    no_wait: bool
    request_id: str | None


def manner_of(options: MannerOptions) -> Manner:
    """Return how a change is made, from options that may be more."""
    return Manner(
        dry_run=options["dry_run"],
        yes=options["yes"],
        wait_for=options["wait_for"],
        no_wait=options["no_wait"],
        request_id=options["request_id"],
    )


class ChangeDocument(ChangeAnswer):
    """A change, or what it would lead to (`foreseen`).

    `settled` None: nobody waited. Else `events` happened meanwhile, in `seconds`.
    """

    foreseen: NotRequired[OutlookDocument]
    settled: NotRequired[bool | None]
    health: NotRequired[Health]
    events: NotRequired[list[HistoryDocument]]
    seconds: NotRequired[float]


class Seen(ChangeDocument):
    """The answer to a dry run, with the state from which `foreseen` is worked out."""

    state: NotRequired[Json]


_INTERRUPTING = frozenset({"standby", "move", "ban", "pin", "restart", "attribute-set"})
"""A person is shown what these lead to, and asked if something is interrupted."""
_NOTHING = OutlookDocument(steps=0, interruptions=[])


def carry_out(
    session: Session,
    verb: str,
    args: Mapping[str, Json],
    manner: Manner,
    undo: str = "",
    verdict: Callable[[], str] = str,
) -> int:
    """Make a change and return the exit code. Raises AnswerFault, click.Abort.

    `verdict` is what the user came for, told when the cluster has settled.
    """
    args = {**args, "request_id": manner.request_id}
    if manner.dry_run:
        return _show_only(session, verb, args)
    asks = verb in _INTERRUPTING and session.is_terminal and not manner.yes
    if asks:
        seen = _foresee(session, verb, args)
        _tell(session, seen)
        if seen.get("foreseen", _NOTHING)["interruptions"]:
            click.confirm("Proceed?", abort=True, err=True)
    answer = cast("ChangeAnswer", session.change(verb, args))
    if not session.is_data and not asks:
        _tell(session, answer)
    waited: Waited | None = None
    if answer["changed"] and should_wait(
        session, manner.wait_for, no_wait=manner.no_wait
    ):
        try:
            waited = wait_settled(session, answer["index"], manner.wait_for)
        except KeyboardInterrupt:
            return interrupted()
    code = _conclude(session, answer, waited, undo)
    if waited is not None and not session.is_data:
        told = verdict()
        if told:
            session.say(told)
    return code


def _foresee(session: Session, verb: str, args: Mapping[str, Json]) -> Seen:
    asked = {**args, "dry_run": True, "with_state": True}
    seen = cast("Seen", session.change(verb, asked))
    if "state" in seen:
        # Decides in this process, which takes a scheduler.
        from clusterd.cli.foreseeing import with_state  # noqa: PLC0415

        seen["foreseen"] = with_state(session, seen.pop("state"))
    return seen


def _show_only(session: Session, verb: str, args: Mapping[str, Json]) -> int:
    seen = _foresee(session, verb, args)
    if session.is_data:
        session.data(ChangeDocument, seen)
    else:
        _tell(session, seen)
        session.say("Nothing was changed.")
    return int(Exit.DIFFERS if seen["would_change"] else Exit.DONE)


def _tell(session: Session, answer: ChangeAnswer | Seen) -> None:
    for asked in answer["summary"]:
        session.write(asked)
    for planned in answer["plan"] or ():
        session.write(f"  {planned}")
    breaks = breaks_picture(cast("Seen", answer).get("foreseen"))
    if breaks:
        session.draw(breaks)


def _conclude(
    session: Session, answer: ChangeAnswer, waited: Waited | None, undo: str
) -> int:
    if session.is_data:
        session.data(ChangeDocument, _outcome(answer, waited))
    elif waited is not None:
        session.write(waited.verdict())
    if undo and answer["changed"] and not session.is_data:
        session.say(f"To undo: {undo}")
    failed = waited is not None and bool(waited.failures())
    return int(Exit.REFUSED if failed else Exit.DONE)


def _outcome(answer: ChangeAnswer, waited: Waited | None) -> ChangeDocument:
    document = cast("ChangeDocument", answer)
    if waited is None:
        return {**document, "settled": None}
    return {
        **document,
        "settled": True,
        "health": waited.answer["health"],
        "events": waited.events,
        "seconds": round(waited.seconds, 3),
    }
