"""Implement `clusterctl cluster destroy`: have every member delete its cluster data.

No data is deleted until the decision to destroy the cluster is committed.

From log format 2 on, it is a log command. A member that has applied it stays up until
the others have too, because they learn of the commit only from a running leader. Before
format 2, older daemons may be members, so a peer request is sent to each.
"""

import asyncio
import contextlib

from clusterd.daemon.engine.full import Engine
from clusterd.host.clock import wall_time
from clusterd.model.names import NodeName
from clusterd.state.command import Destroy
from clusterd.state.destroy import destroy_refusal, requester
from clusterd.state.formats import FORMAT_2
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused
from clusterd.wire.peer_calls import DESTROYED, LEGACY_DESTROY, Failure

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
            others = {each.name: author for each in engine.peers()}
            missed = tuple((await engine.calls.gather(LEGACY_DESTROY, others)).failures)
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
        logged = asyncio.ensure_future(self._engine.wait_until(is_destroyed))
        try:
            await asyncio.wait(
                (logged, self._legacy_result), return_when=asyncio.FIRST_COMPLETED
            )
        finally:
            logged.cancel()
        if self._legacy_result.done():
            return self._legacy_result.result()
        logged.result()  # A failed wait must not be taken for a committed `Destroy`.
        engine = self._engine
        others = (each.name for each in (*engine.peers(), *engine.state().remotes))
        silent = (await engine.calls.gather(DESTROYED, dict.fromkeys(others))).failures
        # A member that sent its own confirmation may have shut down since.
        missed = tuple(each for each in silent if each not in self._confirmed)
        return engine.state().destroyed_by, missed

    async def serve_applied(self, sender: NodeName) -> None:
        """Serve DESTROYED. A node deletes data only on the basis of its own log."""
        self._confirmed.add(sender)
        await self._engine.wait_until(is_destroyed)

    async def serve_legacy_destroy(
        self, sender: NodeName, author: str
    ) -> Failure | None:
        """Serve the peer request that replaces the log command before format 2."""
        if self._engine.state().format >= FORMAT_2:
            return Failure("this cluster can be destroyed only through its log")
        # The sender may have applied the last stop a moment before this node.
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(LEGACY_DESTROY.seconds(author) / 2):
                await self._engine.wait_until(lambda s: destroy_refusal(s) is None)
        refused = destroy_refusal(self._engine.state())
        if refused is not None:
            return Failure(refused.text)
        self._set_legacy_result(requester(author[:_AUTHOR_MAX], sender), ())
        return None

    def _set_legacy_result(self, origin: str, missed: tuple[NodeName, ...]) -> None:
        if not self._legacy_result.done():
            self._legacy_result.set_result((origin, missed))


def is_destroyed(state: Replicated) -> bool:
    """Return whether `Destroy` has been applied."""
    return bool(state.destroyed_by)
