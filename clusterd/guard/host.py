"""Carry out self-fencing on the real host: kill processes and run the agents' stops."""

import os
import signal
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path

from clusterd.host.clock import boot_time
from clusterd.host.helpers.guard_protocol import encode, stops_object
from clusterd.host.interpreter import module_command
from clusterd.host.resources.disconnecting import disconnect
from clusterd.host.resources.freezing import ProcessFreezer
from clusterd.host.resources.killing import kill_pass
from clusterd.host.resources.owned_objects import OwnedObjects
from clusterd.host.resources.stop_records import StopRecords
from clusterd.host.self_reset import ExpectedReset, reboot, reset_host
from clusterd.model.guard_rule import StopStep
from clusterd.netlink.addresses import Address
from clusterd.netlink.neighbours import announce_all
from clusterd.netlink.route import RouteSocket, parse_ip


class LocalHost:
    """Implements `guard.release.Host`. No method waits for a process."""

    def __init__(self, socket: Path, cgroups: Path | None) -> None:
        self._socket = socket.absolute()
        self._cgroups = cgroups
        self._owned_objects = OwnedObjects.beside(socket)
        self._records = StopRecords.beside(socket)
        self._freezer = ProcessFreezer(cgroups, self._owned_objects)
        self._reasons = ExpectedReset(socket)
        self._teardown: int | None = None

    def kill(self, instances: Iterable[str]) -> Sequence[str]:
        """Send SIGKILL; return the instances that still had something."""
        return kill_pass(instances, self._cgroups, self._owned_objects)

    def disconnect(self, instances: Collection[str], seconds: float) -> None:
        """Suspend these, close their sockets, and send SIGTERM. Raises OSError."""
        until, slacks = boot_time() + seconds, self._owned_objects.timer_slacks
        disconnect(instances, self._cgroups, slacks, lambda: boot_time() < until)

    def spare(self, instances: Collection[str]) -> None:
        """Thaw these for their stops, if they are frozen. Raises OSError."""
        self._freezer.thaw_some(instances)

    def freeze(self, instances: Collection[str], has_time: Callable[[], bool]) -> None:
        """Freeze all processes of these instances. Raises OSError if one may run."""
        self._freezer.freeze(instances, has_time)

    def thaw(self, addresses: Iterable[Address]) -> None:
        """Undo `freeze`, and announce these addresses. Raises OSError."""
        self._freezer.thaw()
        by_nic: dict[str, list[bytes]] = {}
        for each in addresses:
            by_nic.setdefault(each.nic, []).append(parse_ip(each.ip))
        for nic, ips in by_nic.items():
            # The address has not moved, so neighbours also find it by asking.
            with suppress(OSError), closing(RouteSocket()) as kernel:
                if (link := kernel.link(nic)) is not None and link.has_neighbours:
                    announce_all(link, ips)
        self._freezer.tidy()

    def unstopped(self, resources: Iterable[str]) -> Mapping[str, int]:
        """Return the version of the stop record of each resource that has one."""
        return self._records.versions(resources)

    def stop_errors(self, resources: Iterable[str]) -> Mapping[str, str]:
        """Return the last error of each of these whose stop has failed."""
        return self._records.errors(resources)

    def start_teardown(self, steps: Mapping[str, StopStep], start: float) -> None:
        """Start the process that runs the agents' `stop`. Raises OSError."""
        module = "clusterd.runner.teardown"
        with os.fdopen(os.memfd_create("teardown"), "wb") as job:
            job.write(encode({"start": start, "stops": stops_object(steps)}))
            job.seek(0)
            self._teardown = os.posix_spawn(
                sys.executable,
                module_command(module, str(self._socket)),
                {**os.environ, "CLUSTERD_TEARDOWN": "1"},
                file_actions=[(os.POSIX_SPAWN_DUP2, job.fileno(), 0)],
                setsid=True,
                setsigmask=(signal.SIGUSR1,),  # Until it has its handler.
                scheduler=(os.SCHED_OTHER, os.sched_param(0)),
            )

    def is_tearing_down(self) -> bool:
        """Return whether the teardown process is still running."""
        if self._teardown is not None and os.waitpid(self._teardown, os.WNOHANG)[0]:
            self._teardown = None
        return self._teardown is not None

    def announce_connection(self) -> None:
        """Tell the teardown that the majority responds again."""
        if self._teardown is not None:  # It has not been reaped, so the ID is its own.
            os.kill(self._teardown, signal.SIGUSR1)

    def ends_by_force(self, instance: str) -> bool:
        """Return whether the node has found nothing of it that `kill` leaves."""
        with suppress(OSError):
            footprint = self._owned_objects.footprints.read(instance)
            return footprint is not None and footprint.ends_by_force
        return False

    def expect_reset(self, resources: Sequence[str], *, is_class_fence: bool) -> None:
        """Save why the watchdog is starved, without waiting; empty: it is fed again."""
        errors = self._records.errors(resources)
        self._reasons.save(resources, errors, is_class_fence=is_class_fence)

    def reset(self, resources: Sequence[str]) -> None:
        """Reset the host because these have not stopped. Raises OSError."""
        reset_host(self._socket, resources, self._records.errors(resources), reboot)
