"""End the standby of `clusterd-drain.service` if that unit starts without a reboot.

A soft reboot (`systemctl soft-reboot`) keeps the kernel and process 1, so the log sees
no reboot. Neither does it after a restart of the unit.
"""

import asyncio
import contextlib
from pathlib import Path

from clusterd.daemon.engine.secret_keeper import KeeperEngine
from clusterd.host.clock import wall_time
from clusterd.model.status import HoldKind
from clusterd.state.command import ClearHold

MARKER = "drain-unit-active"
"""The unit creates this file in the runtime directory, and deletes it to drain."""
MESSAGE = "system shutdown"
_INTERVAL = 1.0


async def end_shutdown_standby(engine: KeeperEngine, run_directory: Path) -> None:
    """Watch for such a standby of this node, until the task is cancelled."""
    node, marker = engine.identity.name, run_directory / MARKER
    while True:
        await asyncio.sleep(_INTERVAL)
        holds = engine.state().status.holds
        is_held = any(
            (e.node, e.until_reboot, e.message) == (node, True, MESSAGE) for e in holds
        )
        if is_held and engine.has_leader() and marker.exists():
            command = ClearHold(
                kind=HoldKind.STANDBY,
                node=node,
                author="clusterd-drain",
                wall=wall_time(),
            )
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(command), 3 * _INTERVAL)
