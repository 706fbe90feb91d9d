"""Run ad hoc agent calls, such as `meta-data`, outside any scheduled transition.

They go through the runner because the daemon must not fork agents.
"""

import asyncio
import itertools
from collections.abc import Callable
from dataclasses import dataclass, replace
from errno import EIO

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import AgentExited, RunnerAttached
from clusterd.executor.job import RUNNER_GRACE
from clusterd.host.clock import boot_time

PREFIX = "errand/"
"""Prefix of the run IDs whose results belong here and not to the executor."""
_START_WITHIN_MIN = 1.0
_RESTARTED = "the process that runs agents restarted during the call"


@dataclass(frozen=True, slots=True)
class _Call:
    request: RunAgent
    result: asyncio.Future[AgentExited]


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
        self._waiting: dict[str, _Call] = {}
        self._boot = ""

    def on_attached(self, runner: RunnerAttached) -> None:
        """Resend the calls that were dropped; fail them if the runner is a new one."""
        is_new, self._boot = self._boot not in ("", runner.boot), runner.boot
        for run, call in self._waiting.items():
            if is_new and not call.result.done():
                call.result.set_result(
                    AgentExited(run=run, errno=EIO, error=_RESTARTED)
                )
            elif not is_new and run not in (*runner.running, *runner.finished):
                self._perform(call.request)

    def handle_exit(self, exited: AgentExited) -> bool:
        """Consume the result of an ad hoc call; return False for any other run."""
        if not exited.run.startswith(PREFIX):
            return False
        self._perform(CollectedAgent(run=exited.run))
        call = self._waiting.pop(exited.run, None)
        if call is not None and not call.result.done():
            timed_out = exited.timed_out or exited.too_late
            call.result.set_result(replace(exited, timed_out=timed_out))
        return True

    async def run(self, request: RunAgent) -> AgentExited:
        """Run an agent under a new run ID and return its result.

        Cancelling the call kills the agent. A runner that reads the request after its
        timeout does not start it.
        """
        run = f"{PREFIX}{self._nonce}/{next(self._numbers)}"
        future: asyncio.Future[AgentExited] = asyncio.get_running_loop().create_future()
        not_after = boot_time() + max(request.timeout, _START_WITHIN_MIN)
        request = replace(request, run=run, not_after=not_after)
        self._waiting[run] = _Call(request, future)
        self._perform(request)
        try:
            async with asyncio.timeout(request.timeout + RUNNER_GRACE):
                return await future
        except TimeoutError:
            self._perform(KillAgent(run=run))
            return AgentExited(run=run, timed_out=True)
        except asyncio.CancelledError:
            self._perform(KillAgent(run=run))
            raise
        finally:
            self._waiting.pop(run, None)
