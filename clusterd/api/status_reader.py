"""Build the status document without stalling the event loop."""

import asyncio

from clusterd.api.backend import Backend
from clusterd.state.documents import StatusDocument
from clusterd.state.replicated import Replicated
from clusterd.views.status import describe_resources, status_document

INSTANCES_PER_STEP = 250
STEP_PAUSE = 0.002
"""Seconds between steps. A heartbeat needs several loop iterations to be answered."""


async def read_status(backend: Backend, state: Replicated) -> StatusDocument:
    """Return the status of `state`, pausing while it describes many instances."""
    described = 0
    for instances in describe_resources(state):
        described += instances
        if described >= INSTANCES_PER_STEP:
            described = 0
            await asyncio.sleep(STEP_PAUSE)
    return status_document(state, backend.live(), backend.now_wall())
