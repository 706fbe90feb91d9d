"""Block the exclusive systemd units that no stop has blocked on this node.

That is each of them at boot, and at once a unit that runs on another node.
"""

import asyncio
import subprocess
from collections.abc import Callable
from pathlib import Path

from clusterd.daemon.engine.base import AnyEngine
from clusterd.host.systemd.unit_boot import (
    block_idle_unit,
    boot_blocks,
    exclusive_units,
    save_boot_blocks,
)
from clusterd.host.systemd.unit_files import is_systemd_running
from clusterd.host.systemd.units import UnitLease
from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.note import Level, Note
from clusterd.state.resource_state import is_standing_by

_INTERVAL = 1.0
"""Seconds between two updates, however often the state changes."""
_RELOAD_TIMEOUT = 60.0


async def keep_unit_blocks(
    engine: AnyEngine,
    directory: Path,
    is_connected: Callable[[], bool],
    log: Callable[[Note], None],
) -> None:
    """Update the blocks after each state change; `directory` has those for the boot.

    A unit's workers are known only after its probe.
    """
    last_error, needs_reload = "", False
    while is_systemd_running():
        state, is_complete = engine.state(), False
        try:
            # Without a version the log may not have been replayed yet.
            if state.members if engine.identity.is_remote else state.versions:
                units = await asyncio.to_thread(_save, directory, state.configuration)
                is_complete = True
                for name, unit in units.items():
                    # Not in a thread: no start may be dispatched after this check.
                    if is_standing_by(engine.identity.name, name, engine.state()):
                        is_complete = is_complete and is_connected()
                        needs_reload |= is_complete and block_idle_unit(unit)
                    await asyncio.sleep(0)
            if needs_reload:
                await asyncio.to_thread(_reload_systemd)
                is_complete = False  # Save the new records for the boot.
            last_error, needs_reload = "", False
        except (OSError, subprocess.SubprocessError) as error:
            if str(error) != last_error:
                text = (
                    "cannot prevent cluster-managed systemd units from starting at boot"
                    f" or by hand: {error}"
                )
                log(Note(name="boot-blocks", level=Level.WARNING, text=text))
            last_error = str(error)
        await asyncio.sleep(_INTERVAL)
        if is_complete and not last_error:
            await engine.runtime.changed(state.index)


def _save(directory: Path, configuration: Configuration) -> dict[ResourceName, str]:
    """Save the blocks for the next boot; return the units not yet blocked."""
    units = exclusive_units(configuration, only_leased=True)
    save_boot_blocks(directory, boot_blocks(units.values()))
    return {k: unit for k, unit in units.items() if not UnitLease(unit).is_blocked}


def _reload_systemd() -> None:
    subprocess.run(
        ["systemctl", "daemon-reload"],  # noqa: S607
        check=True,
        capture_output=True,
        timeout=_RELOAD_TIMEOUT,
    )
