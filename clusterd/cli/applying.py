"""`config apply`: diagnostics, differences, the question, the change."""

from collections.abc import Callable
from typing import NotRequired, TypeAlias, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.cli.changing import Manner
from clusterd.cli.durations import short_text
from clusterd.cli.picture import text_of
from clusterd.cli.rebasing import CONFLICT, rebased
from clusterd.cli.render.config import (
    ComparisonDocument,
    comparison_picture,
    diagnostics_text,
)
from clusterd.cli.render.protection import protection_summary
from clusterd.cli.session import Session
from clusterd.cli.waiting import Waited, interrupted, should_wait, wait_settled
from clusterd.state.documents import StatusDocument

Guard: TypeAlias = Callable[[ComparisonDocument], None]
"""Looks at what would happen; raises AnswerFault to stop it."""


class ApplyAnswer(ComparisonDocument):
    """A configuration that was, or would be, put in force. `settled`: and awaited."""

    version: int
    index: int
    changed: bool
    settled: NotRequired[bool | None]


REBASES_MAX = 5
"""So often others may be faster before somebody has to look."""


def foresee(session: Session, answer: ComparisonDocument) -> None:
    """Put what the change leads to into the answer, for its configuration."""
    if "configuration" in answer:
        # Decides in this process, which takes a scheduler.
        from clusterd.cli.foreseeing import with_configuration  # noqa: PLC0415

        answer["foreseen"] = with_configuration(session, answer.pop("configuration"))


class _Proposal:
    """A text on its way into force; it takes up what others change meanwhile."""

    def __init__(self, session: Session, args: dict[str, Json]) -> None:
        self._session = session
        self._args = args

    def ask(self, *, dry_run: bool = False) -> ApplyAnswer:
        """Apply it, or only ask what that would do. Raises AnswerFault."""
        for _ in range(REBASES_MAX):
            try:
                return self._sent(dry_run=dry_run)
            except ApiError as refused:
                if refused.fault.code != CONFLICT:
                    raise
                self._args = rebased(self._session, self._args, refused)
        return self._sent(dry_run=dry_run)

    def _sent(self, *, dry_run: bool) -> ApplyAnswer:
        args = {**self._args, "dry_run": dry_run, "with_configuration": dry_run}
        answer = cast("ApplyAnswer", self._session.change("config-apply", args))
        foresee(self._session, answer)
        return answer


def apply_text(
    session: Session,
    args: dict[str, Json],
    manner: Manner,
    guard: Guard | None = None,
    *,
    is_whole_file: bool = False,
) -> int:
    """Apply a configuration and return the exit code. Raises AnswerFault.

    With `if_version` the text is a change of that version: what others changed since
    is kept if it is something else. `guard` sees what would happen before it does.
    `is_whole_file`: report the protection of all resources, not only where it changes.
    """
    proposal = _Proposal(session, {**args, "request_id": manner.request_id})
    asks = session.is_terminal and not manner.yes
    if manner.dry_run or asks or guard is not None:
        seen = proposal.ask(dry_run=True)
        if not seen["ok"]:
            return _refused(session, seen)
        if guard is not None:
            guard(seen)
        if manner.dry_run:
            return _previewed(session, seen, is_whole_file=is_whole_file)
        if asks:
            _confirm(session, seen)
    answer = proposal.ask()
    if not answer["ok"]:
        return _refused(session, answer)
    if not asks:
        show_comparison(session, answer)
    return _settled(session, answer, manner, is_whole_file=is_whole_file)


def _confirm(session: Session, seen: ApplyAnswer) -> None:
    show_comparison(session, seen)
    if seen["changes"]:
        click.confirm("Proceed?", abort=True, err=True)


def _settled(
    session: Session, answer: ApplyAnswer, manner: Manner, *, is_whole_file: bool
) -> int:
    waited: Waited | None = None
    if answer["changed"] and should_wait(
        session, manner.wait_for, no_wait=manner.no_wait
    ):
        try:
            waited = wait_settled(session, answer["index"], manner.wait_for)
        except KeyboardInterrupt:
            return interrupted()
        # The nodes have inspected what they started: no forecast is needed now.
        status = cast("StatusDocument", session.ask("status"))
        if "protection" in status:
            answer["protection"] = status["protection"]
    _show_protection(session, answer, is_whole_file=is_whole_file)
    return _conclude(session, answer, waited)


def _refused(session: Session, answer: ApplyAnswer) -> int:
    if session.is_data:
        session.data(ApplyAnswer, answer)
    session.say(diagnostics_text(answer["diagnostics"]))
    session.say("nothing was changed")
    return int(Exit.USAGE)


def _previewed(session: Session, answer: ApplyAnswer, *, is_whole_file: bool) -> int:
    if session.is_data:
        session.data(ApplyAnswer, answer)
    else:
        show_comparison(session, answer)
        _show_protection(session, answer, is_whole_file=is_whole_file)
        if answer["changes"]:
            session.say(
                f"Nothing was changed. Apply with: --if-version {answer['base']}"
            )
    return int(Exit.DIFFERS if answer["changes"] else Exit.DONE)


def show_comparison(session: Session, answer: ComparisonDocument) -> None:
    """Show people the faults of a text, or what it would change."""
    if session.is_data:
        return
    told = diagnostics_text(answer["diagnostics"])
    if told:
        session.say(told)
    if answer["ok"]:
        session.draw(comparison_picture(answer, session.table_width))


def _show_protection(
    session: Session, answer: ApplyAnswer, *, is_whole_file: bool
) -> None:
    changed = set(answer.get("protection_changed", ()))
    found = [
        each
        for each in answer.get("protection", ())
        if is_whole_file or each["resource"] in changed
    ]
    if found and not session.is_data:
        session.say(text_of(protection_summary(found, session.table_width or 120)))


def _conclude(session: Session, answer: ApplyAnswer, waited: Waited | None) -> int:
    if session.is_data:
        settled = None if waited is None else True
        session.data(ApplyAnswer, {**answer, "settled": settled})
    elif answer["changed"]:
        tail = f"; settled after {short_text(waited.seconds)}" if waited else ""
        session.write(f"Configuration v{answer['version']} is in force{tail}.")
        if answer["base"]:
            session.say(f"To undo: clusterctl config rollback {answer['base']}")
    else:
        session.write(f"Configuration v{answer['version']} stays as it is.")
    failed = waited is not None and bool(waited.failures())
    return int(Exit.REFUSED if failed else Exit.DONE)
