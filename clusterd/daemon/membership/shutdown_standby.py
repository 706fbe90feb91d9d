"""End the holds of `clusterd drain` if the node is back without a reboot.

That is so after a stop of the service or of `clusterd-drain.service`, and after a soft
reboot (`systemctl soft-reboot`), which keeps the kernel and process 1.
"""

import asyncio
import contextlib
from collections.abc import Iterator
from pathlib import Path

from clusterd.daemon.engine.secret_keeper import KeeperEngine
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.drain import (
    SERVICE_STOP,
    SHUTDOWN,
    STOPPING_MARKER,
    restart_message,
)
from clusterd.model.membership import MemberState
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import ClearHold

MARKER = "drain-unit-active"
"""The unit creates this file in the runtime directory, and deletes it to drain."""
_INTERVAL = 1.0


async def end_shutdown_standby(engine: KeeperEngine, run_directory: Path) -> None:
    """Clear the holds that a shutdown, stop or restart has set, once the node is back.

    Runs until the task is cancelled.
    """
    stopping = run_directory / STOPPING_MARKER
    stopping.unlink(missing_ok=True)
    while True:
        await asyncio.sleep(_INTERVAL)
        for hold in _finished_holds(engine, run_directory):
            if not engine.has_leader() or stopping.exists():
                break
            command = ClearHold(
                kind=hold.kind,
                node=hold.node,
                resource=hold.resource,
                author="clusterd-drain",
                wall=wall_time(),
            )
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(command), 3 * _INTERVAL)


def _finished_holds(engine: KeeperEngine, run_directory: Path) -> Iterator[Hold]:
    node, state = engine.identity.name, engine.state()
    own = state.member(node)
    if own is None or own.state is not MemberState.ONLINE:
        return  # Without its standby, the node's absence would count as a failure.
    for each in state.status.holds:
        if each.node == node and each.until_reboot:
            is_over = each.message == SERVICE_STOP or (
                each.message == SHUTDOWN and (run_directory / MARKER).exists()
            )
        else:
            # Without the maintenance, a node whose lease has ended would be fenced.
            is_over = (each.kind, each.message) == (
                HoldKind.MAINTENANCE,
                restart_message(node),
            ) and engine.runtime.machine.facts(steady_time()).lease_valid
        if is_over:
            yield each
