"""Dispatch requests from other members (the `Ask` RPC) by their prefix.

`net.authorization` has already established that the sender is a member. A node
without a leader may not know that the sender was removed, so it serves only the
requests that must work without quorum; a new kind of request needs a leader by default.
"""

import asyncio
from collections.abc import Awaitable, Callable

from clusterd.daemon import (
    balancers,
    checkup,
    destruction,
    direct,
    fence_calls,
    keys,
    reports,
    usage,
)
from clusterd.daemon.destruction import Destruction
from clusterd.daemon.engine import Engine
from clusterd.daemon.keys import Keys
from clusterd.daemon.paths import Paths
from clusterd.host.clock import boot_time
from clusterd.host.secret_files import write_secret
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.wire.codec import decode

Handler = Callable[[NodeName, bytes], Awaitable[bytes]]

_SERVED_WITHOUT_LEADER = (
    usage.QUESTION,
    reports.QUESTION,
    checkup.QUESTION,
    balancers.MARK,
    destruction.APPLIED,
    direct.LEAD,
    # Recovery must not wait until the node that runs an agent has caught up.
    direct.END,
    fence_calls.MARK,
)
_UNKNOWN_REQUEST = b"{}"
_LEADER_WAIT = 0.4
"""Seconds; shorter than any sender waits for its answer."""
_POLL_INTERVAL = 0.02


class Questions:
    """Answers the requests of other members."""

    def __init__(
        self,
        engine: Engine,
        paths: Paths,
        own: Keys,
        destroying: Destruction,
        tell: Callable[[Note], None],
    ) -> None:
        self._engine = engine
        self._paths = paths
        self._tell = tell
        self._handlers: dict[bytes, Handler] = {
            usage.QUESTION: lambda _, body: usage.answer(engine, body),
            reports.QUESTION: lambda _, body: reports.answer(engine, body),
            checkup.QUESTION: lambda _, body: checkup.answer(engine, paths, body),
            balancers.MARK: lambda _, body: balancers.answer(engine, body),
            fence_calls.MARK: lambda _, body: engine.fencing.serve(body),
            direct.LEAD: lambda _, body: direct.answer(engine, body),
            direct.END: lambda _, body: direct.answer(engine, body),
            direct.SECRET: self._store_secret,
            direct.FORGET: destroying.answer_forget,
            destruction.APPLIED: lambda sender, _: destroying.answer_applied(sender),
            keys.QUESTION: own.answer,
        }

    async def answer(self, sender: NodeName, question: bytes) -> bytes:
        """Answer a member; `{}` for a request that only newer versions know."""
        prefix = next((e for e in self._handlers if question.startswith(e)), None)
        if prefix is None:
            return _UNKNOWN_REQUEST
        if prefix not in _SERVED_WITHOUT_LEADER and not await self._has_leader():
            kind = prefix.decode().strip(" :")
            text = f"refused `{kind}` from {sender}: this node has no quorum"
            self._tell(Note(name="peer-refused", level=Level.WARNING, text=text))
            return b"it has no quorum"
        return await self._handlers[prefix](sender, question)

    async def _has_leader(self) -> bool:
        """Return whether a leader is known; wait briefly for an election to end."""
        deadline = boot_time() + _LEADER_WAIT
        while self._engine.machine.facts(boot_time()).leader is None:
            if boot_time() > deadline:
                return False
            await asyncio.sleep(_POLL_INTERVAL)
        return True

    async def _store_secret(self, sender: NodeName, question: bytes) -> bytes:
        secret = decode(direct.Secret, question.removeprefix(direct.SECRET))
        write_secret(self._paths.secrets, secret.name, secret.value)
        done = "deleted" if secret.value is None else "set"
        text = f"secret {secret.name} {done} at the request of {sender}"
        self._tell(Note(name="audit", level=Level.NOTICE, text=text))
        return direct.DONE
