"""Pass the node's lease to the guard and the runner, which use the boot-time clock.

NTP may slow that clock and the kernel's timers at any moment, so they get a deadline
that is in time even at the slowest rate. That is a tenth of the remaining time early.
While no renewal arrives, the deadline is therefore extended towards the real one.
"""

import asyncio
from collections.abc import Callable
from dataclasses import replace
from math import inf

from clusterd.executor.effects import RunAgent
from clusterd.host.clock import CLOCKS, Clocks
from clusterd.node.effects import HoldLease

EXTEND_ABOVE = 0.02
"""Seconds of the lease below which another extension would gain too little."""


class LeaseRelay:
    """Converts the lease from steady time to boot time for `send`.

    `on_missed` is called if the guard's deadline has passed before the real one, unless
    the guard may have frozen the resources.
    """

    def __init__(
        self,
        send: Callable[[HoldLease], None],
        on_missed: Callable[[], None],
        clocks: Clocks = CLOCKS,
    ) -> None:
        self._send = send
        self._on_missed = on_missed
        self._clocks = clocks
        self._session = 0
        self._until = -inf
        """The guard's deadline, in boot time."""
        self._freeze_until = 0.0
        self._timer: asyncio.TimerHandle | None = None

    def hold(self, lease: HoldLease) -> None:
        """Send a lease, and extend it until the next one or `stop`."""
        self.stop()
        clocks = self._clocks
        if lease.session != self._session or lease.resumes:
            self._session, self._until = lease.session, -inf
        until, left = clocks.boot_deadline(lease.until), lease.until - clocks.steady()
        # The guard has begun to freeze or release, so nothing may start for now.
        is_missed = left > 0 and -inf < self._until <= clocks.boot()
        is_freezing = is_missed and clocks.boot() < self._freeze_until
        if not is_missed:
            self._until = max(until, self._until) if left > 0 else until
        if not is_freezing:
            wanted = lease.freeze_until
            self._freeze_until = clocks.boot_deadline(wanted) if wanted else 0.0
        self._send(replace(lease, until=self._until, freeze_until=self._freeze_until))
        if is_missed and not is_freezing:
            self._on_missed()
        elif left > EXTEND_ABOVE:
            loop = asyncio.get_running_loop()
            again = replace(lease, resumes=False)
            self._timer = loop.call_later(left / 2, self.hold, again)

    def stop(self) -> None:
        """Extend the lease no further."""
        if self._timer is not None:
            self._timer.cancel()

    def for_runner(self, request: RunAgent) -> RunAgent:
        """Return a request that cannot begin after the guard's deadline."""
        if request.not_after is None:
            return request
        latest = min(self._clocks.boot_deadline(request.not_after), self._until)
        return replace(request, not_after=max(0.0, latest))
