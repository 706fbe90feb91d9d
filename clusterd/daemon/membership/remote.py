"""Run a remote member: its engine, background tasks and the voters' requests."""

import asyncio
import contextlib
from collections.abc import Callable

from clusterd.daemon.engine.boot_blocks import keep_boot_blocks
from clusterd.daemon.engine.disk_space import watch_disk_space
from clusterd.daemon.engine.remote import RemoteEngine
from clusterd.daemon.identity import NodeIdentity
from clusterd.daemon.membership.address_changes import AddressFollower
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.daemon.membership.expiry import watch_expiry
from clusterd.daemon.membership.leave import POLL_INTERVAL, drain
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.handlers import add_handlers
from clusterd.host.clock import wall_time
from clusterd.model.note import Note
from clusterd.node.effects import Stop
from clusterd.state.command import RemoveMember
from clusterd.state.reply import Accepted, Refused, Reply
from clusterd.wire.peer_calls import CONVERTED, DESTROYED, ROTATE_CA, Failure


class RemoteMembership:
    """Everything that runs while this node is a remote member."""

    def __init__(
        self,
        paths: Paths,
        identity: NodeIdentity,
        log: Callable[[Note], None],
        on_stop: Callable[[Stop], None],
    ) -> None:
        """Create the engine. Raises CertificateError."""
        self._paths = paths
        self._log = log
        self.engine = engine = RemoteEngine(paths, identity, log, on_stop)
        self._tasks: list[asyncio.Task[None]] = []
        self._certificates = manager = CertificateManager(paths.keys, (), log)
        manager.subscribe(engine.network.set_credentials, calls=engine.calls)
        handlers = engine.calls.handlers
        add_handlers(handlers, engine, paths, log)
        handlers.add(ROTATE_CA, manager.serve_stage)
        handlers.add(CONVERTED, lambda *_: self._confirm_conversion())
        handlers.add(DESTROYED, lambda *_: self._confirm_destruction())

    def start(self) -> None:
        """Start the engine and the background tasks."""
        self.engine.start()
        blocks = keep_boot_blocks(self.engine, self._paths.boot_blocks, self._log)
        renewal = self._certificates.renew_periodically(self.engine.state)
        expiry = watch_expiry(self.engine, self._paths, self._certificates, self._log)
        addresses = AddressFollower(self.engine, self._paths, self._log).run()
        space = watch_disk_space(self.engine, self._paths, self._log)
        jobs = (blocks, renewal, expiry, addresses, space)
        self._tasks += map(asyncio.create_task, jobs)

    async def stop(self) -> None:
        """Stop them; resources, the runner and the guard keep running."""
        for task in self._tasks:
            task.cancel()
        await self.engine.stop()

    async def leave(self, author: str) -> Reply:
        """Enter standby, wait until drained, then have this member removed."""
        engine = self.engine
        refused = await drain(engine, author)
        if refused is not None:
            return refused
        command = RemoveMember(
            node=engine.identity.name, author=author, wall=wall_time()
        )
        proposal = asyncio.ensure_future(engine.propose(command))
        try:
            # The voters may close the streams of a removed member before they reply.
            while not proposal.done() and not engine.removal():
                await asyncio.wait([proposal], timeout=POLL_INTERVAL)
        finally:
            proposal.cancel()
        if engine.removal():
            return Accepted(index=engine.state().index)
        reply = proposal.result()
        return reply if isinstance(reply, Refused) else Accepted(index=reply.index)

    async def wait_until_destroyed(self) -> str:
        """Return who destroyed the cluster, once the voters have had a confirmation."""
        await self.engine.wait_until(lambda state: bool(state.destroyed_by))
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(2 * DESTROYED.seconds(None)):
                while self.engine.network.connected:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_INTERVAL)
        return self.engine.state().destroyed_by

    async def _confirm_conversion(self) -> Failure | None:
        return None if self.engine.local_member() else Failure("it has no view yet")

    async def _confirm_destruction(self) -> None:
        await self.engine.wait_until(lambda state: bool(state.destroyed_by))
