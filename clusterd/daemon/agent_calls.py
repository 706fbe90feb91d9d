"""Runs of agents that no operation in the log asks for: whoever asks waits.

The daemon never forks, so these go through the runner, too.
"""

import asyncio
import itertools
from collections.abc import Callable
from dataclasses import replace

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited

PREFIX = "errand/"
"""Run ids that begin so are answered here and not by the executor."""


class AgentCalls:
    """Sends agents out and waits for them."""

    def __init__(
        self,
        nonce: str,
        perform: Callable[[RunAgent | CollectedAgent | KillAgent], None],
    ) -> None:
        """`nonce` makes run ids unique; `perform` hands runs to the runner."""
        self._nonce = nonce
        self._perform = perform
        self._numbers = itertools.count(1)
        self._waiting: dict[str, asyncio.Future[AgentExited]] = {}

    def handle_exit(self, exited: AgentExited) -> bool:
        """Take in a finished run if it is ours; tell whether it was."""
        if not exited.run.startswith(PREFIX):
            return False
        self._perform(CollectedAgent(run=exited.run))
        waiting = self._waiting.pop(exited.run, None)
        if waiting is not None and not waiting.done():
            waiting.set_result(exited)
        return True

    async def run(self, request: RunAgent) -> AgentExited:
        """Run an agent and return how it ended; its own `run` is not looked at.

        Who is cancelled while it waits has the agent killed.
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
