"""End the standby of `clusterd drain` if the node is back without a reboot.

That is so after a stop of the service or of `clusterd-drain.service`, and after a soft
reboot (`systemctl soft-reboot`), which keeps the kernel and process 1.
"""

import asyncio
import contextlib
from pathlib import Path

from clusterd.daemon.engine.secret_keeper import KeeperEngine
from clusterd.host.clock import wall_time
from clusterd.model.drain import SERVICE_STOP, SHUTDOWN, STOPPING_MARKER
from clusterd.model.status import HoldKind
from clusterd.state.command import ClearHold

MARKER = "drain-unit-active"
"""The unit creates this file in the runtime directory, and deletes it to drain."""
_INTERVAL = 1.0


async def end_shutdown_standby(engine: KeeperEngine, run_directory: Path) -> None:
    """Watch for such a standby of this node, until the task is cancelled."""
    node, marker = engine.identity.name, run_directory / MARKER
    stopping = run_directory / STOPPING_MARKER
    stopping.unlink(missing_ok=True)
    while True:
        await asyncio.sleep(_INTERVAL)
        holds = engine.state().status.holds
        messages = {e.message for e in holds if e.node == node and e.until_reboot}
        is_over = SERVICE_STOP in messages or (SHUTDOWN in messages and marker.exists())
        if is_over and engine.has_leader() and not stopping.exists():
            command = ClearHold(
                kind=HoldKind.STANDBY,
                node=node,
                author="clusterd-drain",
                wall=wall_time(),
            )
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(command), 3 * _INTERVAL)
