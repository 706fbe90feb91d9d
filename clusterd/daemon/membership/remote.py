"""Run a remote member: its engine, background tasks and the voters' requests."""

import asyncio
import contextlib
from collections.abc import Callable

from clusterd.daemon.engine.remote import RemoteEngine
from clusterd.daemon.identity import NodeIdentity
from clusterd.daemon.membership.address_changes import AddressFollower
from clusterd.daemon.membership.base import Membership
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.daemon.membership.destroy import is_destroyed
from clusterd.daemon.membership.leave import POLL_INTERVAL, drain
from clusterd.daemon.paths import Paths
from clusterd.host.clock import wall_time
from clusterd.model.names import NodeName
from clusterd.model.note import Note
from clusterd.node.effects import Stop
from clusterd.state.command import RemoveMember
from clusterd.state.reply import Accepted, Refused, Reply
from clusterd.wire.peer_calls import CONVERTED, DESTROYED, Failure


class RemoteMembership(Membership[RemoteEngine]):
    """Everything that runs while this node is a remote member."""

    def __init__(
        self,
        paths: Paths,
        identity: NodeIdentity,
        log: Callable[[Note], None],
        on_stop: Callable[[Stop], None],
    ) -> None:
        """Create the engine. Raises CertificateError."""
        engine = RemoteEngine(paths, identity, log, on_stop)
        super().__init__(engine, CertificateManager(paths.keys, (), log), paths, log)
        self.certificates.subscribe(engine.network.set_credentials, calls=engine.calls)
        engine.calls.handlers.add(CONVERTED, lambda *_: self._confirm_conversion())
        engine.calls.handlers.add(DESTROYED, lambda *_: engine.wait_until(is_destroyed))

    async def start_engine(self) -> None:
        """Start the engine, which dials the voters."""
        await self.engine.start()

    async def start_services(self) -> None:
        """Start the background tasks; a remote member does not listen."""
        await super().start_services()
        self._spawn(AddressFollower(self.engine, self._paths, self._log).run())

    async def stop(self) -> None:
        """Stop the tasks and the engine."""
        self._cancel_tasks()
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

    async def wait_until_destroyed(self) -> tuple[str, tuple[NodeName, ...]]:
        """Return who destroyed the cluster, once the voters have had a confirmation."""
        await self.engine.wait_until(is_destroyed)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(2 * DESTROYED.seconds(None)):
                while self.engine.network.connected:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_INTERVAL)
        return self.engine.state().destroyed_by, ()

    async def _confirm_conversion(self) -> Failure | None:
        return None if self.engine.local_member() else Failure("it has no view yet")
