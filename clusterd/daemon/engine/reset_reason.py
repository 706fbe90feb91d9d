"""After a boot, report why the guard has reset this machine."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from clusterd.host.self_reset import ResetReason
from clusterd.model.format_changes import SELF_RESET_FORMAT
from clusterd.model.names import NodeName
from clusterd.node.reset_reports import REPEAT_INTERVAL
from clusterd.state.command import Command, ReportReset
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply


async def record_reset(
    node: NodeName,
    reason: ResetReason,
    file: Path,
    state: Callable[[], Replicated],
    propose: Callable[[Command], Awaitable[Reply]],
) -> None:
    """Propose the reason until the history has it, then remove its file."""
    report = ReportReset(node=node, resources=tuple(reason.resources), wall=reason.wall)
    while True:
        await asyncio.sleep(REPEAT_INTERVAL)
        is_readable = state().format >= SELF_RESET_FORMAT
        if is_readable and isinstance(await propose(report), Accepted):
            break
    with suppress(OSError):  # The log ignores a repeated report.
        await asyncio.to_thread(file.unlink)
