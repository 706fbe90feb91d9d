"""Give the common change flags to commands that the scheduler cannot preview.

Such a command, for example `secret set`, is complete when it returns.
"""

import functools
import inspect
from collections import ChainMap
from typing import Any, TypedDict

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.options import (
    Decorator,
    Function,
    combine,
    refused_option,
    wait_option,
    yes_option,
)
from clusterd.cli.session import Session
from clusterd.cli.waiting import wait_settled


class DryRunDocument(TypedDict):
    """The change that a command would request. Its preconditions were not checked."""

    would_change: bool
    summary: list[str]


_OPTIONS = combine(
    click.option(
        "--dry-run", is_flag=True,
        help="Print what would be requested, without checking it, and exit with 10.",
    ),
    yes_option,
    refused_option("--request-id", "this command cannot recognize a retry"),
    wait_option("Also wait until no operation is pending in the cluster."),
    click.option(
        "--no-wait", is_flag=True, help="Return when the change is made (default)."
    ),
)  # fmt: skip


def direct_change(effect: str) -> Decorator:
    """Add `--dry-run`, `--yes`, `--wait` and `--no-wait`, and refuse `--request-id`.

    Put it below `session_options`. `effect` completes "Would ..." and may name the
    command's parameters in braces. The command gets `yes` if it has that parameter.
    """

    def decorate(function: Function[Any]) -> Function[Any]:
        confirms = "yes" in inspect.signature(function).parameters

        @functools.wraps(function)
        def wrapper(
            session: Session,
            *,
            dry_run: bool,
            yes: bool,
            wait_for: float | None,
            no_wait: bool,
            **rest: object,
        ) -> object:
            if dry_run:
                return _print_dry_run(session, effect, rest)
            code = function(session, **rest, **({"yes": yes} if confirms else {}))
            if code or wait_for is None or no_wait:
                return code
            return _wait(session, wait_for)

        return _OPTIONS(wrapper)

    return decorate


def _print_dry_run(session: Session, effect: str, values: dict[str, object]) -> int:
    lists = {k: ", ".join(v) for k, v in values.items() if isinstance(v, tuple)}
    text = effect.format_map(ChainMap[str, Any](lists, values))
    document = DryRunDocument(would_change=True, summary=[text])
    session.print_result(DryRunDocument, document, f"Would {text}.")
    session.inform("Nothing was changed.")
    return Exit.DIFFERS


def _wait(session: Session, seconds: float) -> int:
    try:
        return wait_settled(session, session.status()["index"], seconds).exit_code
    except ApiError as error:
        if error.fault.code != "E-NO-CLUSTER":  # As after `cluster leave`.
            raise
        return Exit.DONE
