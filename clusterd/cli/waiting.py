"""Wait for the cluster to settle and show progress. Ctrl-C only stops waiting."""

import contextlib
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, cast

from clusterd.api.client import ApiError, Stream
from clusterd.api.protocol import Exit, Json
from clusterd.api.responses import Reached
from clusterd.cli.durations import format_seconds
from clusterd.cli.own_failures import own_failures, with_parts
from clusterd.cli.render.history import progress_line
from clusterd.cli.session import Session, inform, inform_lines
from clusterd.state.documents import HistoryDocument, ProblemDocument
from clusterd.state.name_lists import abbreviate
from clusterd.views.legacy_text import problem_kind

WAIT_TIMEOUT = 600.0
"""Default seconds to wait; a database may take minutes to stop."""
ALL_PROXIES: Mapping[str, Json] = {}
"""The goal for a change that may concern any load balancer."""
OWN_PROXIES: Mapping[str, Json] = {"only_affected": True}
"""The goal that ignores the errors of load balancers that the change left alone."""
_HISTORY_MAX = 1000


class WaitResult(NamedTuple):
    """The final response of a wait, the events during it, and its duration."""

    response: Reached
    events: list[HistoryDocument]
    seconds: float
    with_earlier_halts: bool = False
    """A rollout that was already halted when the wait began also fails it."""
    unrelated: Sequence[HistoryDocument] = ()
    """The failures among `events` that the change did not cause."""
    left_running: Sequence[ProblemDocument] = ()
    """The resources that the change has removed, and that could not be stopped."""

    def failures(self) -> list[HistoryDocument]:
        """Return the operations that failed during the wait because of the change."""
        failed = (each for each in self.events if each["kind"] == "failed")
        return [each for each in failed if each not in self.unrelated]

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
        has_failed = self.failures() or self.halts() or self.left_running
        return Exit.REFUSED if has_failed else Exit.DONE

    def summary(self) -> str:
        """Return the outcome, with a command to run if an operation failed."""
        took, failed = format_seconds(self.seconds), self.failures()
        if self.left_running:
            texts = "; ".join(each["text"] for each in self.left_running)
            return f"Finished after {took}, but {texts}; see: clusterctl status"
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
    session: Session, since_index: int, seconds: float | None
) -> WaitResult:
    """Wait until no operation is pending. Raises ApiError (E-TIMEOUT)."""
    goal: dict[str, Json] = {"stable": True, "since_index": since_index}
    return wait_goal(session, goal, seconds or WAIT_TIMEOUT)


def wait_for_effects(
    session: Session,
    index: int,
    seconds: float | None,
    names: Collection[str] | None = (),
    *,
    goal: Mapping[str, Json] = OWN_PROXIES,
    with_earlier_halts: bool = False,
) -> WaitResult:
    """Wait for the effects of the change at `index`. Raises ApiError, click.Abort.

    `names` are the resources and nodes that the command names; None stands for all.
    """
    try:
        waited = wait_goal(
            session,
            {"stable": True, **goal, "since_index": index},
            seconds or WAIT_TIMEOUT,
            with_earlier_halts=with_earlier_halts,
        )
    except ApiError as error:
        text = f"the change is committed, but {error.fault.text}"
        raise ApiError(replace(error.fault, text=text, is_unknown=False)) from None
    problems = waited.response["problems"]
    removed = [e for e in problems if problem_kind(e) == "removed-stop-failed"]
    if names is None or not (waited.failures() or removed):
        return waited._replace(left_running=removed)
    names = with_parts(names, session.status()["resources"])
    own = list(own_failures(waited.events, _history_until(session, index), names))
    unrelated = [each for each in waited.failures() if each not in own]
    if others := sorted({each["resource"].partition(":")[0] for each in unrelated}):
        inform(f"note: {abbreviate(others)} failed independently of this change")
    left = [each for each in removed if each["what"] in names]
    return waited._replace(unrelated=unrelated, left_running=left)


def _history_until(session: Session, index: int) -> list[HistoryDocument]:
    try:
        response = session.query("history", {"limit": _HISTORY_MAX})
    except ApiError:
        return []  # A remote member has none; retries then count as failures.
    entries = cast("dict[str, list[HistoryDocument]]", response)["entries"]
    return [each for each in entries if each["index"] <= index]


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
