"""After a boot, report why the guard or the watchdog has reset this machine."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import replace

from clusterd.daemon.paths import Paths
from clusterd.host.self_reset import (
    ResetReason,
    read_reset_reasons,
    save_reset_reasons,
)
from clusterd.model.format_changes import RESET_LIMIT_FORMAT, SELF_RESET_FORMAT
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.state.command import Command, ReportReset
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply
from clusterd.state.self_reset import describe_reset

_RETRY_INTERVAL = 0.2
"""Seconds. The report should come before the resource can start here again."""


async def record_resets(
    node: NodeName,
    paths: Paths,
    state: Callable[[], Replicated],
    propose: Callable[[Command], Awaitable[Reply]],
    log: Callable[[Note], None],
) -> None:
    """Propose the saved reasons until the log has them; leave room for the next."""
    file = paths.reset_reason
    reasons = await asyncio.to_thread(read_reset_reasons, file)
    reports = [_report(node, each) for each in reasons]
    for each in reports:
        errors = "".join(f"; stop of {e} {text}" for e, text in each.errors.items())
        text = f"this machine has reset itself: {describe_reset(each)}{errors}"
        log(Note(name="self-reset", level=Level.ERROR, text=text))
    if reasons or (paths.self_reset and not file.exists()):
        await _save(paths, reasons)  # An older guard has left too small a file.
    for each in reports:
        while not await _is_reported(each, state(), propose):  # noqa: ASYNC110  # Quorum has no event.
            await asyncio.sleep(_RETRY_INTERVAL)
    if reasons:
        await _save(paths, ())


def _report(node: NodeName, reason: ResetReason) -> ReportReset:
    return ReportReset(
        node=node,
        resources=tuple(reason.resources),
        wall=reason.wall,
        errors=reason.errors,
        is_class_fence=reason.is_class_fence,
    )


async def _is_reported(
    report: ReportReset,
    state: Replicated,
    propose: Callable[[Command], Awaitable[Reply]],
) -> bool:
    if state.format < RESET_LIMIT_FORMAT:
        if report.is_class_fence:
            return bool(state.members)  # This format cannot say that.
        report = replace(report, errors={})
    is_readable = state.format >= SELF_RESET_FORMAT
    return is_readable and isinstance(await propose(report), Accepted)


async def _save(paths: Paths, reasons: Sequence[ResetReason]) -> None:
    def save() -> None:
        paths.reserve().use(lambda: save_reset_reasons(paths.reset_reason, reasons))

    with suppress(OSError):  # The log ignores a repeated report.
        await asyncio.to_thread(save)
