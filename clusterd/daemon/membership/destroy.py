"""Implement `clusterctl cluster destroy`: have every member delete its cluster data.

No data is deleted until the decision to destroy the cluster is committed.

From log format 2 on, it is a log command. A member that has applied it stays up until
the others have too, because they learn of the commit only from a running leader. Before
format 2, older daemons may be members, so a peer request is sent to each.
"""

import asyncio
import contextlib

from clusterd.daemon.engine.full import Engine
from clusterd.daemon.peers import peer_commands
from clusterd.host.clock import wall_time
from clusterd.model.names import NodeName
from clusterd.state.command import Destroy
from clusterd.state.destroy import destroy_refusal, requester
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused

APPLIED = b"destroyed"
"""Peer request: the sender has applied `Destroy`. Returns once the receiver has."""
APPLY_TIMEOUT = 2.0
"""Seconds for which a member waits for the others to apply `Destroy`."""
_AUTHOR_MAX = 100


class DestroyProtocol:
    """Tracks whether the cluster of one engine has been destroyed."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._confirmed: set[NodeName] = set()
        self._legacy_result: asyncio.Future[tuple[str, tuple[NodeName, ...]]] = (
            asyncio.get_running_loop().create_future()
        )
        """The result of `wait` for a destruction that bypasses the log."""

    async def request(self, author: str) -> Refused | None:
        """Destroy the cluster; `wait` returns afterwards unless this is refused."""
        engine, own = self._engine, self._engine.identity.name
        if engine.state().format < FORMAT_2:
            request = peer_commands.LEGACY_DESTROY + b" " + author.encode()
            missed = await peer_commands.broadcast(engine, request)
            self._set_legacy_result(requester(author, own), missed)
            return None
        reply = await engine.propose(Destroy(node=own, author=author, wall=wall_time()))
        if isinstance(reply, Refused) and not engine.state().destroyed_by:
            return reply
        return None

    async def wait(self) -> tuple[str, tuple[NodeName, ...]]:
        """Wait until this node has to delete its data.

        Returns who asked for it, and the members that did not confirm.
        """
        logged = asyncio.ensure_future(self._engine.wait_until(_is_destroyed))
        try:
            await asyncio.wait(
                (logged, self._legacy_result), return_when=asyncio.FIRST_COMPLETED
            )
        finally:
            logged.cancel()
        if self._legacy_result.done():
            return self._legacy_result.result()
        logged.result()  # A failed wait must not be taken for a committed `Destroy`.
        silent, remotes = await asyncio.gather(
            peer_commands.broadcast(self._engine, APPLIED, APPLY_TIMEOUT),
            peer_commands.broadcast_to_remotes(self._engine, APPLIED, APPLY_TIMEOUT),
        )
        # A member that sent its own confirmation may have shut down since.
        missed = tuple(each for each in silent if each not in self._confirmed)
        return self._engine.state().destroyed_by, missed + remotes

    async def serve_applied(self, sender: NodeName) -> bytes:
        """Serve `APPLIED`. A node deletes data only on the basis of its own log."""
        self._confirmed.add(sender)
        await self._engine.wait_until(_is_destroyed)
        return peer_commands.DONE

    async def serve_legacy_destroy(self, sender: NodeName, request: bytes) -> bytes:
        """Serve the peer request that replaces the log command before format 2."""
        if self._engine.state().format >= FORMAT_2:
            return b"this cluster can be destroyed only through its log"
        # The sender may have applied the last stop a moment before this node.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(peer_commands.PEER_TIMEOUT / 2):
                await self._engine.wait_until(lambda s: destroy_refusal(s) is None)
        refused = destroy_refusal(self._engine.state())
        if refused is not None:
            return refused.text.encode()
        payload = request.removeprefix(peer_commands.LEGACY_DESTROY)
        author = payload.decode(errors="replace").strip()
        self._set_legacy_result(requester(author[:_AUTHOR_MAX], sender), ())
        return peer_commands.DONE

    def _set_legacy_result(self, origin: str, missed: tuple[NodeName, ...]) -> None:
        if not self._legacy_result.done():
            self._legacy_result.set_result((origin, missed))


def _is_destroyed(state: Replicated) -> bool:
    return bool(state.destroyed_by)
