"""Inject one fault, and observe what it does to the service."""

import contextlib
import random
import subprocess
import time

from scripts.lab.host import LabError
from scripts.lab.testbed import boot_now, wall_now
from scripts.lab.waiting import wait_until
from tests.bench.network.results import Run, is_quiet

QUIET = 6.0
"""Seconds of uninterrupted service that end a run. A product may react only after the
fault has ended."""
RECOVERY_TIMEOUT = 90.0
ERRORS = (LabError, AssertionError, subprocess.TimeoutExpired)
"""What the lab and its `shell` raise if a command or a wait fails."""


class Trial:
    """One run on a cluster. The faults use its hosts, switch, holder and product."""

    def __init__(self, product, service):
        self.product, self._service = product, service
        self.hosts, self.switch = service.rack.hosts, service.rack.switch
        self.holder = None
        self.remarks = []

    @property
    def peer(self):
        """The coordinator if it is not the holder, or else another node."""
        name = self.product.coordinator(self.holder)
        others = [each for each in self.hosts if each is not self.holder]
        return next((each for each in others if each.name == name), others[0])

    @property
    def bystander(self):
        """The node that is neither the holder nor its `peer`."""
        busy = (self.holder, self.peer)
        return next(each for each in self.hosts if each not in busy)

    def power_off(self, host):
        self._service.holders.unwatch(host.name)
        host.power_off()

    def prepare(self, *, on_coordinator):
        """Repair the last fault, and place the service on or off the coordinator."""
        booted_at = 0.0
        for host in self.hosts:
            if not host.is_up:
                host.power_on()
                self._service.holders.watch(host.name, host.pid)
                host.await_boot()
                booted_at = boot_now()
        self._service.repair()
        self._await_recovery(since=booted_at)
        self.holder = self._current_holder()
        coordinator = self.product.coordinator(self.holder)
        if coordinator and (coordinator == self.holder.name) != on_coordinator:
            self.product.move(self.peer, self._service.resource)
            self._service.repair()
            self._await_recovery(since=boot_now())
            self.holder = self._current_holder()
        self._service.take_remarks()

    def run(self, inject):
        """Call `inject`, which returns at the end of the fault, and await recovery."""
        service, holders = self._service, self._service.holders
        process = self._process(self.holder)
        was_coordinator = self.product.coordinator(self.holder) == self.holder.name
        # Vary the phase of the fault within the products' heartbeat intervals.
        time.sleep(random.random())  # noqa: S311  # No secret.
        start, start_wall = boot_now(), wall_now()
        inject(self)
        has_recovered = True
        try:
            self._await_recovery(since=boot_now())
        except LabError as error:
            has_recovered = False
            self.remarks.append(str(error))
        outage = sum(end - began for began, end in service.interruptions(start))
        holder, alive = self._current_holder(), [e for e in self.hosts if e.is_up]
        return Run(
            outage=outage,
            two_holders=holders.overlap_seconds(start),
            was_vacant=holders.vacant_seconds(start) > 0,
            has_moved=holder is not self.holder,
            has_restarted=holder is not self.holder or self._process(holder) != process,
            has_lost_node=self.product.has_lost_node(alive, start_wall),
            has_recovered=has_recovered,
            was_coordinator=was_coordinator,
            remarks=(*self.remarks, *(service.take_remarks() if has_recovered else ())),
        )

    def _await_recovery(self, since):
        """Wait for a quiet time after `since`, and until the product is idle."""

        def has_recovered():
            now = boot_now()
            recent = now - 2 * QUIET
            holder = self._current_holder()
            return (
                holder is not None
                and is_quiet(self._service.interruptions(recent), since, now, QUIET)
                and self._service.is_served(now - 1.0)
                # With a host off, no product has all its members.
                and (
                    not all(each.is_up for each in self.hosts)
                    or self.product.is_settled(holder)
                )
            )

        wait_until(
            "recovery",
            has_recovered,
            timeout=RECOVERY_TIMEOUT,
            interval=0.5,
            describe=lambda: f"the address is on {list(self._service.holders.now)}",
            error=LabError,
        )

    def _current_holder(self):
        names = self._service.holders.now
        return next((each for each in self.hosts if names == (each.name,)), None)

    def _process(self, host):
        """Return the PID of the server on a host, or None."""
        with contextlib.suppress(LabError):
            return host.run("pgrep", "-o", "-f", self._service.process_pattern)
        return None
