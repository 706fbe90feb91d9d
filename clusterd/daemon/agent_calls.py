"""Run ad hoc agent calls, such as `meta-data`, outside any scheduled transition.

They go through the runner because the daemon must not fork agents.
"""

import asyncio
import itertools
from collections.abc import Callable
from dataclasses import replace

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited

PREFIX = "errand/"
"""Prefix of the run IDs whose results belong here and not to the executor."""


class AgentCalls:
    """Sends agent calls to the runner and awaits their results."""

    def __init__(
        self,
        nonce: str,
        perform: Callable[[RunAgent | CollectedAgent | KillAgent], None],
    ) -> None:
        """`nonce` makes run IDs unique; `perform` sends effects to the runner."""
        self._nonce = nonce
        self._perform = perform
        self._numbers = itertools.count(1)
        self._waiting: dict[str, asyncio.Future[AgentExited]] = {}

    def handle_exit(self, exited: AgentExited) -> bool:
        """Consume the result of an ad hoc call; return False for any other run."""
        if not exited.run.startswith(PREFIX):
            return False
        self._perform(CollectedAgent(run=exited.run))
        waiting = self._waiting.pop(exited.run, None)
        if waiting is not None and not waiting.done():
            waiting.set_result(exited)
        return True

    async def run(self, request: RunAgent) -> AgentExited:
        """Run an agent under a new run ID and return its result.

        Cancelling the call kills the agent.
        """
        run = f"{PREFIX}{self._nonce}/{next(self._numbers)}"
        future: asyncio.Future[AgentExited] = asyncio.get_running_loop().create_future()
        self._waiting[run] = future
        self._perform(replace(request, run=run))
        try:
            return await future
        except asyncio.CancelledError:
            self._perform(KillAgent(run=run))
            raise
        finally:
            self._waiting.pop(run, None)
