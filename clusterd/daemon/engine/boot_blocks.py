"""Keep systemd from starting, at boot, units that must run on only one node.

The daemon keeps the drop-in files that block them up to date on disk; see
`host.unit_boot`.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

from clusterd.daemon.engine.base import AnyEngine
from clusterd.host.unit_boot import boot_blocks, save_boot_blocks
from clusterd.host.unit_files import is_systemd_running
from clusterd.model.configuration import Configuration
from clusterd.model.note import Level, Note

_MIN_INTERVAL = 1.0
"""Seconds between two updates, however often the state changes."""


async def keep_boot_blocks(
    engine: AnyEngine, directory: Path, log: Callable[[Note], None]
) -> None:
    """Update `directory` after each state change, until cancelled.

    Configuration changes are not enough: a unit's workers are known only after its
    probe.
    """
    last_error = ""
    while is_systemd_running():
        state = engine.state()
        try:
            # Without a version the log may not have been replayed yet.
            if state.members if engine.identity.is_remote else state.versions:
                await asyncio.to_thread(_update, directory, state.configuration)
            last_error = ""
        except OSError as error:
            if str(error) != last_error:
                text = (
                    "cannot write the files that prevent cluster-managed systemd units"
                    f" from starting at boot: {error}"
                )
                log(Note(name="boot-blocks", level=Level.WARNING, text=text))
            last_error = str(error)
        await asyncio.sleep(_MIN_INTERVAL)
        if not last_error:
            await engine.runtime.changed(state.index)


def _update(directory: Path, configuration: Configuration) -> None:
    save_boot_blocks(directory, boot_blocks(configuration))
