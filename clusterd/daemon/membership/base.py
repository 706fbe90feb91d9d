"""What runs on every kind of member: an engine, and tasks that watch this machine."""

import asyncio
import contextlib
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path
from typing import Generic, TypeVar

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.host_observer import HostObserver
from clusterd.daemon.membership.certificates import CertificateManager, watch_expiry
from clusterd.daemon.membership.shutdown_standby import end_shutdown_standby
from clusterd.daemon.membership.unit_blocks import keep_unit_blocks
from clusterd.daemon.monitoring.expiry import watch_service_certificates
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.agent_queries import validate_resources
from clusterd.daemon.peers.handlers import add_handlers
from clusterd.daemon.peers.port_tests import PortTester
from clusterd.daemon.peers.readiness import ReadinessTester, watch_tools
from clusterd.daemon.peers.readiness_watch import ReadinessWatch
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.state.command import SetAttributes
from clusterd.state.reply import Reply
from clusterd.views.disks import (
    ATTRIBUTE,
    RUN_ATTRIBUTE,
    DiskLevel,
    disk_level,
    disk_report,
    disk_text,
    reported_level,
)
from clusterd.wire.peer_calls import PROBE_PORTS, READINESS, RETEST, ROTATE_CA

E_co = TypeVar("E_co", bound=AnyEngine, covariant=True)

_DISK_CHECK_INTERVAL = 2.0
_COMMIT_TIMEOUT = 3.0


class Membership(ABC, Generic[E_co]):
    """Everything that runs while this node is a member of one cluster, of one kind."""

    def __init__(
        self,
        engine: E_co,
        certificates: CertificateManager,
        paths: Paths,
        log: Callable[[Note], None],
    ) -> None:
        self.engine = engine
        self.certificates = certificates
        self._paths = paths
        self._log = log
        self._tasks: list[asyncio.Task[None]] = []
        add_handlers(engine.calls.handlers, engine, paths, log)
        engine.calls.handlers.add(ROTATE_CA, certificates.serve_stage)
        self._ports = PortTester(engine)
        engine.calls.handlers.add(PROBE_PORTS, self._ports.serve)
        ports = None if engine.identity.is_remote else self._ports
        tester = ReadinessTester(paths, ports)
        engine.calls.handlers.add(READINESS, tester.serve)
        validate = partial(validate_resources, engine)
        self._readiness = ReadinessWatch(
            engine.identity.name, engine.state, engine.findings, tester, validate
        )
        engine.calls.handlers.add(RETEST, self._readiness.serve)

    @abstractmethod
    async def start_engine(self) -> None:
        """Start the engine; `stop` is needed from then on."""

    async def start_services(self) -> None:
        """Start the listeners and the background tasks."""
        engine, paths, log = self.engine, self._paths, self._log
        self._spawn(self.certificates.renew_periodically(engine.state))
        self._spawn(watch_expiry(engine, paths, self.certificates, log))
        self._spawn(_watch_disk_space(engine, paths, log))
        self._spawn(engine.findings.run())
        if not engine.identity.is_witness:
            self._spawn(HostObserver(engine, paths).run())
        self._spawn(end_shutdown_standby(engine, paths.run))
        is_connected = partial(_is_connected, engine)
        self._spawn(keep_unit_blocks(engine, paths.boot_blocks, is_connected, log))
        if not engine.identity.is_witness:
            self._spawn(watch_tools(engine, paths))
            self._spawn(self._readiness.run(is_connected))
            if not engine.identity.is_remote:
                self._spawn(self._ports.run())
                self._spawn(watch_service_certificates(engine, paths.secrets))

    @abstractmethod
    async def stop(self) -> None:
        """Stop all of that; resources, the runner and the guard keep running."""

    @abstractmethod
    async def leave(self, author: str) -> Reply:
        """Enter standby, wait until drained, then have this member removed."""

    @abstractmethod
    async def wait_until_destroyed(self) -> tuple[str, tuple[NodeName, ...]]:
        """Return who destroyed the cluster, and the members that did not confirm."""

    def _spawn(self, job: Coroutine[None, None, None]) -> None:
        self._tasks.append(asyncio.create_task(job))

    def _cancel_tasks(self) -> None:
        for task in self._tasks:
            task.cancel()


def _is_connected(engine: AnyEngine) -> bool:
    facts = engine.machine.facts(steady_time())
    return facts.lease_valid and not (facts.is_catching_up or facts.is_behind)


async def _watch_disk_space(
    engine: AnyEngine, paths: Paths, log: Callable[[Note], None]
) -> None:
    """Keep the disk reserve filled, and tell the cluster while space is short."""
    name = engine.identity.name
    reserve = paths.reserve(is_remote=engine.identity.is_remote)

    def measure() -> dict[str, DiskLevel]:
        data = _free_level(paths.data) if reserve.refill() else "full"
        is_separate = paths.run.stat().st_dev != paths.data.stat().st_dev
        run = _free_level(paths.run) if is_separate else ""
        return {ATTRIBUTE: data, RUN_ATTRIBUTE: run}

    known: dict[str, DiskLevel] = {ATTRIBUTE: "", RUN_ATTRIBUTE: ""}
    while True:
        # Other disk errors are reported by the write that they affect.
        with contextlib.suppress(OSError):
            before, known = known, await asyncio.to_thread(measure)
            for key, found in sorted(known.items() - before.items()):
                level = Level.WARNING if found else Level.NOTICE
                text = disk_text(name, found, key)
                log(Note(name="disk-space", level=level, text=text))
        if changes := tuple(
            disk_report(name, found, key)
            for key, found in known.items()
            if found != reported_level(engine.state(), name, key)
        ):
            command = SetAttributes(changes=changes, wall=wall_time())
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(command), _COMMIT_TIMEOUT)
        await asyncio.sleep(_DISK_CHECK_INTERVAL)


def _free_level(directory: Path) -> DiskLevel:
    found = os.statvfs(directory)
    if found.f_files and not found.f_favail:
        return "full"
    return disk_level(found.f_bavail * found.f_frsize, found.f_blocks * found.f_frsize)
