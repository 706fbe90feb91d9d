"""Wait for the cluster to settle and show progress. Ctrl-C only stops waiting."""

import contextlib
import time
from collections.abc import Iterator
from typing import NamedTuple, cast

from clusterd.api.client import ApiError, Stream
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import Reached
from clusterd.cli.durations import format_seconds
from clusterd.cli.render.history import progress_line
from clusterd.cli.session import Session, inform, inform_lines
from clusterd.state.documents import HistoryDocument, ProblemDocument
from clusterd.views.legacy_text import problem_kind

WAIT_TIMEOUT = 600.0
"""Default seconds to wait; a database may take minutes to stop."""


class WaitResult(NamedTuple):
    """The final response of a wait, the events during it, and its duration."""

    response: Reached
    events: list[HistoryDocument]
    seconds: float
    with_earlier_halts: bool = False
    """A rollout that was already halted when the wait began also fails it."""

    def failures(self) -> list[HistoryDocument]:
        """Return the operations that failed during the wait."""
        return [each for each in self.events if each["kind"] == "failed"]

    def halts(self) -> list[ProblemDocument]:
        """Return the rollouts that fail the wait because they are still halted."""
        during = {e["resource"] for e in self.events if e["kind"] == "rollout-halted"}
        return [
            each
            for each in self.response["problems"]
            if problem_kind(each) == "rollout-halted"
            and (self.with_earlier_halts or each["what"] in during)
        ]

    @property
    def exit_code(self) -> int:
        """The exit code of the command that made the change."""
        return Exit.REFUSED if self.failures() or self.halts() else Exit.DONE

    def summary(self) -> str:
        """Return the outcome, with a command to run if an operation failed."""
        took, failed = format_seconds(self.seconds), self.failures()
        if not failed:
            return f"Done in {took}."
        name = failed[-1]["resource"].partition(":")[0]
        text = f"Finished after {took}, but {len(failed)} operation(s) failed"
        return f"{text}; see: clusterctl explain {name}"


def has_rollout(session: Session) -> bool:
    """Tell whether a rollout is unfinished or halted. Raises ApiError."""
    kinds = map(problem_kind, session.status()["problems"])
    return any(each in ("rollout-unfinished", "rollout-halted") for each in kinds)


def wait_settled(
    session: Session,
    since_index: int,
    seconds: float | None,
    *,
    with_earlier_halts: bool = False,
) -> WaitResult:
    """Wait until no operation is pending. Raises ApiError (E-TIMEOUT)."""
    goal: dict[str, Json] = {"stable": True, "since_index": since_index}
    return wait_goal(
        session, goal, seconds or WAIT_TIMEOUT, with_earlier_halts=with_earlier_halts
    )


def wait_goal(
    session: Session,
    goal: dict[str, Json],
    seconds: float,
    *,
    with_earlier_halts: bool = False,
) -> WaitResult:
    """Wait for a goal of the `wait` API method. Raises ApiError, click.Abort."""
    started = time.monotonic()
    events: list[HistoryDocument] = []
    while True:
        remaining = max(0.0, started + seconds - time.monotonic())
        try:
            with session.stream("wait", goal, remaining, endless=False) as stream:
                events.extend(_show_progress(session, stream))
                response = cast("Reached", stream.result)
        except ApiError as error:
            # If the daemon was reloaded or restarted, retry with the new one.
            if not (error.fault.is_unknown and remaining):
                raise
        else:
            took = time.monotonic() - started
            waited = WaitResult(response, events, took, with_earlier_halts)
            for each in waited.halts():
                inform(f"{each['text']}\n  {each['cause']}\n  hint: {each['next']}")
            return waited


def _show_progress(session: Session, stream: Stream) -> Iterator[HistoryDocument]:
    with _spinner(session):
        for event in stream:
            entry = cast("HistoryDocument", event)
            progress = None if session.is_data_output else progress_line(entry)
            if progress is not None:
                inform_lines((progress,), is_colored=session.is_colored)
            yield entry


@contextlib.contextmanager
def _spinner(session: Session) -> Iterator[None]:
    """Show a spinner on stderr in an interactive session."""
    if not (session.is_interactive and session.is_colored):
        yield
        return
    from rich.console import Console  # noqa: PLC0415  # Takes 80 ms to import.

    with Console(stderr=True).status("waiting for the cluster (Ctrl-C stops waiting)"):
        yield


def report_interrupt() -> int:
    """Tell the user that Ctrl-C undid nothing, and return the exit code."""
    inform("interrupted; cluster operations continue. To wait again: clusterctl wait")
    return Exit.INTERRUPTED
