"""Keep the disk reserve filled, and tell the cluster while this node's disk is full."""

import asyncio
import contextlib
from collections.abc import Callable

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.paths import Paths
from clusterd.host.clock import wall_time
from clusterd.model.note import Level, Note
from clusterd.state.command import SetAttributes
from clusterd.views.disks import disk_report, full_disk_text, has_full_disk

CHECK_INTERVAL = 2.0
_COMMIT_TIMEOUT = 3.0


async def watch_disk_space(
    engine: AnyEngine, paths: Paths, log: Callable[[Note], None]
) -> None:
    """Run until cancelled."""
    name, was_full = engine.identity.name, False
    reserve = paths.reserve(is_remote=engine.identity.is_remote)
    while True:
        # Other disk errors are reported by the write that they affect.
        with contextlib.suppress(OSError):
            is_full = not await asyncio.to_thread(reserve.refill)
            if is_full != was_full:
                text = full_disk_text(name) if is_full else "the disk has space again"
                level = Level.WARNING if is_full else Level.NOTICE
                log(Note(name="disk-space", level=level, text=text))
            was_full = is_full
        if was_full != has_full_disk(engine.state(), name):
            change = disk_report(name, is_full=was_full)
            command = SetAttributes(changes=(change,), wall=wall_time())
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(command), _COMMIT_TIMEOUT)
        await asyncio.sleep(CHECK_INTERVAL)
