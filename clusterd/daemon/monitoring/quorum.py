"""Record in the history that this node has been without quorum."""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from clusterd.api.backend import Backend
from clusterd.daemon.engine.base import AnyEngine
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.format_changes import INCIDENT_HISTORY_FORMAT
from clusterd.node.machine import NodeMachine
from clusterd.views.quorum_loss import QuorumWatch

_POLL_INTERVAL = 1.0
"""Seconds between checks: quorum changes without a log entry."""
_COMMIT_TIMEOUT = 30.0


async def record_quorum_losses(
    backend: Backend, current_engine: Callable[[], AnyEngine | None]
) -> None:
    """Watch each engine of a full member, until the task is cancelled."""
    watched, watch = None, QuorumWatch()
    while True:
        await asyncio.sleep(_POLL_INTERVAL)
        engine, now = current_engine(), steady_time()
        if engine is not watched:
            watched, watch = engine, QuorumWatch()
        if engine is None or not isinstance(machine := engine.machine, NodeMachine):
            continue
        if machine.settings.is_witness or (watch.is_idle and machine.hears_leader(now)):
            continue
        report = watch.observe(backend.live(), now, wall_time())
        if report and engine.state().format >= INCIDENT_HISTORY_FORMAT:
            with suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(report), _COMMIT_TIMEOUT)
