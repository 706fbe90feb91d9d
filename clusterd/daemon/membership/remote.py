"""Run a remote member: its engine, background tasks and the voters' requests."""

import asyncio
import contextlib
from collections.abc import Callable
from functools import partial

from clusterd.daemon.engine.boot_blocks import keep_boot_blocks
from clusterd.daemon.engine.disk_space import watch_disk_space
from clusterd.daemon.engine.remote import RemoteEngine
from clusterd.daemon.identity import NodeIdentity
from clusterd.daemon.membership import certificates, conversion, destroy
from clusterd.daemon.membership.address_changes import AddressFollower
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.daemon.membership.expiry import watch_expiry
from clusterd.daemon.membership.leave import POLL_INTERVAL, drain
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers import (
    builds,
    file_calls,
    haproxy_servers,
    health,
    peer_commands,
    usage,
)
from clusterd.daemon.peers.dispatch import UNKNOWN_REQUEST, Handler
from clusterd.host.clock import wall_time
from clusterd.model.names import NodeName
from clusterd.model.note import Note
from clusterd.node.effects import Stop
from clusterd.state.command import RemoveMember
from clusterd.state.reply import Accepted, Refused, Reply

_SERVED_TO_WITNESSES = (usage.PREFIX, health.PREFIX, builds.QUERY, destroy.APPLIED)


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
        self.engine = engine = RemoteEngine(paths, identity, log, on_stop, self._serve)
        self._tasks: list[asyncio.Task[None]] = []
        self._certificates = manager = CertificateManager(paths.keys, (), log)
        manager.subscribe(engine.network.set_credentials, network=engine.network)
        self._handlers: dict[bytes, Handler] = {
            usage.PREFIX: lambda *_: usage.serve(engine),
            health.PREFIX: lambda _, body: health.serve(engine, paths, body),
            builds.QUERY: lambda *_: builds.serve_query(engine, paths),
            builds.RELOAD: partial(builds.serve_reload, engine, paths, log),
            file_calls.REPORT: lambda _, body: file_calls.serve_report(engine, body),
            haproxy_servers.PREFIX: lambda _, body: haproxy_servers.serve(engine, body),
            peer_commands.CANCEL: lambda _, body: self._kill_agent(body),
            certificates.PREFIX: manager.serve,
            conversion.CONFIRM: lambda *_: self._confirm_conversion(),
            destroy.APPLIED: lambda *_: self._confirm_destruction(),
        }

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
            async with asyncio.timeout(2 * destroy.APPLY_TIMEOUT):
                while self.engine.network.connected:  # noqa: ASYNC110
                    await asyncio.sleep(POLL_INTERVAL)
        return self.engine.state().destroyed_by

    async def _serve(self, voter: NodeName, request: bytes) -> bytes:
        prefix = next((e for e in self._handlers if request.startswith(e)), None)
        if prefix is None:
            return UNKNOWN_REQUEST
        sender = self.engine.state().member(voter)
        if prefix not in _SERVED_TO_WITNESSES and (sender is None or sender.is_witness):
            return b"only a full member may make this request"
        return await self._handlers[prefix](voter, request)

    async def _kill_agent(self, request: bytes) -> bytes:
        self.engine.kill_agent(request.removeprefix(peer_commands.CANCEL).decode())
        return peer_commands.DONE

    async def _confirm_conversion(self) -> bytes:
        has_view = self.engine.local_member() is not None
        return peer_commands.DONE if has_view else b"it has no view yet"

    async def _confirm_destruction(self) -> bytes:
        await self.engine.wait_until(lambda state: bool(state.destroyed_by))
        return peer_commands.DONE
