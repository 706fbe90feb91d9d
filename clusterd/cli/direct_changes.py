"""Give the common change flags to commands that the scheduler cannot preview.

Such a command, for example `secret set`, is complete when it returns. Its dry run
runs the command itself, up to the first change; see `api.dry_run`.
"""

import functools
from collections import ChainMap
from collections.abc import Callable, Mapping
from dataclasses import asdict
from typing import Any, TypedDict, cast

import click

from clusterd.api.client import ApiError
from clusterd.api.dry_run import (
    DRY_RUN_PREFIX,
    PROBE_METHOD,
    dry_run_scope,
    stop_if_dry_run,
)
from clusterd.api.protocol import Exit, Json
from clusterd.cli.layout import Lines
from clusterd.cli.options import (
    Decorator,
    Function,
    combine,
    dry_run_option,
    refused_option,
    wait_option,
    yes_option,
)
from clusterd.cli.session import CHANGE_TIMEOUT, Session
from clusterd.cli.waiting import ALL_PROXIES, wait_for_effects


class DryRunDocument(TypedDict):
    """The change that a command would make; `summary` is empty if there is none."""

    would_change: bool
    summary: list[str]


class _DryRunSession(Session):
    """Has the daemon check changes without making them, and prints no results."""

    def change(
        self, method: str, args: Mapping[str, Json], timeout: float = CHANGE_TIMEOUT
    ) -> Json:
        try:
            response = self.query(DRY_RUN_PREFIX + method, args, timeout)
        except ApiError as error:
            if not _may_be_unknown_method(error) or self._has_dry_runs():
                raise
            self.inform("warning: the daemon is too old to check this request")
            response = {"would_change": True}
        answer = cast("dict[str, Json]", response)
        if answer["would_change"]:
            stop_if_dry_run()
        return answer["result"]

    def _has_dry_runs(self) -> bool:
        try:
            self.query(DRY_RUN_PREFIX + PROBE_METHOD)
        except ApiError as error:
            return not _may_be_unknown_method(error)
        return True

    def write(self, text: str) -> None:
        pass

    def print_lines(self, lines: Lines) -> None:
        pass


def _may_be_unknown_method(error: ApiError) -> bool:
    """Only role `admin` is told that a method does not exist."""
    return error.fault.code in ("E-VERB", "E-FORBIDDEN")


def check_change(session: Session, change: Callable[[Session], object]) -> bool:
    """Dry-run `change`; return whether it would change anything. Raises ApiError."""
    with dry_run_scope() as outcome:
        change(_DryRunSession(**asdict(session)))
    return outcome.would_change


_OPTIONS = combine(
    dry_run_option,
    yes_option,
    refused_option("--request-id", "this command cannot recognize a retry"),
    wait_option("Also wait until no operation is pending in the cluster."),
    click.option(
        "--no-wait", is_flag=True, help="Return when the change is made (default)."
    ),
)  # fmt: skip


def direct_change(effect: str, **effects: str) -> Decorator:
    """Add `--dry-run`, `--yes`, `--wait` and `--no-wait`, and refuse `--request-id`.

    Put it below `session_options`. `effect` completes "Would ..." and may name the
    command's parameters in braces. `effects` replace it if their parameter is given.
    """

    def decorate(function: Function[Any]) -> Function[Any]:
        @functools.wraps(function)
        def wrapper(
            session: Session,
            *,
            dry_run: bool,
            yes: bool,  # The session has it.
            wait_for: float | None,
            no_wait: bool,
            **rest: object,
        ) -> object:
            command = functools.partial(function, **rest)
            if dry_run:
                text = next((effects[e] for e in effects if rest[e]), effect)
                return _dry_run(session, command, _describe(text, rest))
            code = command(session)
            if code or wait_for is None or no_wait:
                return code
            return _wait(session, wait_for)

        return _OPTIONS(wrapper)

    return decorate


def _describe(effect: str, values: dict[str, object]) -> str:
    lists = {k: ", ".join(v) for k, v in values.items() if isinstance(v, tuple)}
    return effect.format_map(ChainMap[str, Any](lists, values))


def _dry_run(session: Session, command: Function[Any], effect: str) -> int:
    differs = check_change(session, command)
    document = DryRunDocument(would_change=differs, summary=[effect] if differs else [])
    text = f"Would {effect}." if differs else "Nothing would change."
    session.print_result(DryRunDocument, document, text)
    if not differs:
        return Exit.DONE
    session.inform("Nothing was changed.")
    return Exit.DIFFERS


def _wait(session: Session, seconds: float) -> int:
    try:
        index = session.status()["index"]
        return wait_for_effects(session, index, seconds, goal=ALL_PROXIES).exit_code
    except ApiError as error:
        if error.fault.code != "E-NO-CLUSTER":  # As after `cluster leave`.
            raise
        return Exit.DONE
