"""Route RPC requests from other cluster nodes to their handlers.

Requests arrive through the `Ask` RPC and are told apart by their prefix.

`net.authorization` has already established that the sender is a member. A node
without a leader may not know that the sender was removed, so it serves only the
requests that must work without quorum; a new kind of request needs a leader by default.
"""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

from clusterd.daemon.engine import file_download
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership import (
    address_changes,
    certificates,
    conversion,
    destroy,
)
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.daemon.membership.destroy import DestroyProtocol
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers import (
    builds,
    fence_calls,
    file_calls,
    haproxy_servers,
    health,
    machine_facts,
    peer_commands,
    proxy_calls,
    usage,
)
from clusterd.host.clock import boot_time
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.state.builds import NO_QUORUM
from clusterd.state.enrolment import is_restricted_witness
from clusterd.wire.codec import decode

Handler = Callable[[NodeName, bytes], Awaitable[bytes]]

_SERVED_WITHOUT_LEADER = (
    address_changes.ANNOUNCE,
    usage.PREFIX,
    machine_facts.PREFIX,
    health.PREFIX,
    builds.QUERY,
    file_calls.REPORT,
    haproxy_servers.PREFIX,
    proxy_calls.STATISTICS,
    destroy.APPLIED,
    peer_commands.CAMPAIGN,
    # Recovery must not wait until the node that runs an agent has caught up.
    peer_commands.CANCEL,
    fence_calls.PREFIX,
)
_REFUSED_FROM_WITNESSES = (
    certificates.PREFIX,
    conversion.CONVERT,
    builds.RELOAD,
    peer_commands.SECRET,
    file_calls.REPORT,
    # These run a program with parameters that the sender chose.
    fence_calls.PREFIX,
    proxy_calls.CHECK,
)
_PURPOSES = {
    builds.RELOAD: "reload clusterd",
    proxy_calls.CHECK: "validate an HAProxy configuration",
    peer_commands.SECRET: "set or delete a secret",
    peer_commands.LEGACY_DESTROY: "destroy the cluster",
    certificates.PREFIX: "rotate the cluster CA",
    certificates.SIGN: "sign its certificate",
    conversion.CONVERT: "convert this node to a remote member",
}
"""Log wording for the requests that need a leader."""
FORBIDDEN = b"remote members may not make this request"
UNKNOWN_REQUEST = b"{}"
_LEADER_WAIT = 0.4
"""Seconds; shorter than the timeout of any sender."""
_POLL_INTERVAL = 0.02


class PeerRpcDispatcher:
    """Routes the requests of other members to their handlers."""

    def __init__(
        self,
        engine: Engine,
        paths: Paths,
        certificate_manager: CertificateManager,
        destroy_protocol: DestroyProtocol,
        log: Callable[[Note], None],
    ) -> None:
        self._engine = engine
        self._paths = paths
        self._log = log
        self.proxy_calls = proxies = proxy_calls.ProxyCalls(engine, paths)

        def sign(sender: NodeName, request: bytes) -> Awaitable[bytes]:
            return certificate_manager.serve_signing(engine.state(), sender, request)

        self._handlers: dict[bytes, Handler] = {
            usage.PREFIX: lambda *_: usage.serve(engine),
            machine_facts.PREFIX: lambda *_: machine_facts.serve(),
            health.PREFIX: lambda _, body: health.serve(engine, paths, body),
            builds.QUERY: lambda *_: builds.serve_query(engine, paths),
            builds.RELOAD: partial(builds.serve_reload, engine, paths, log),
            file_calls.REPORT: lambda _, body: file_calls.serve_report(engine, body),
            haproxy_servers.PREFIX: lambda _, body: haproxy_servers.serve(engine, body),
            proxy_calls.CHECK: lambda _, body: proxies.serve_check(body),
            proxy_calls.STATISTICS: lambda _, body: proxies.serve_statistics(body),
            fence_calls.PREFIX: lambda _, body: engine.fencing.serve(body),
            peer_commands.CAMPAIGN: lambda _, body: peer_commands.serve(engine, body),
            peer_commands.CANCEL: lambda _, body: peer_commands.serve(engine, body),
            peer_commands.SECRET: self._store_secret,
            peer_commands.LEGACY_DESTROY: destroy_protocol.serve_legacy_destroy,
            destroy.APPLIED: lambda sender, _: destroy_protocol.serve_applied(sender),
            certificates.PREFIX: certificate_manager.serve,
            certificates.SIGN: sign,
        }
        self._remote_handlers: dict[bytes, Handler] = {
            certificates.SIGN: sign,
            file_download.CONTENT: partial(file_calls.serve_content, engine),
        }

    def register(self, prefix: bytes, handler: Handler) -> None:
        """Serve the requests of full members that start with `prefix`."""
        self._handlers[prefix] = handler

    @property
    def prefixes(self) -> tuple[bytes, ...]:
        """The prefixes of the requests that full members may make."""
        return tuple(self._handlers)

    async def serve(self, sender: NodeName, request: bytes) -> bytes:
        """Serve a request; return `{}` for one that only newer versions know."""
        prefix = next((e for e in self._handlers if request.startswith(e)), None)
        if prefix is None:
            return UNKNOWN_REQUEST
        state = self._engine.state()
        if prefix in _REFUSED_FROM_WITNESSES and is_restricted_witness(state, sender):
            name = prefix.decode().strip(" :")
            text = f"refused the request `{name}` of witness {sender}"
            self._log(Note(name="peer-refused", level=Level.WARNING, text=text))
            return b"a witness may not make this request"
        if prefix not in _SERVED_WITHOUT_LEADER and not await self._has_leader():
            purpose = _PURPOSES.get(prefix, f"run `{prefix.decode().strip(' :')}`")
            text = (
                f"refused a request from node {sender} to {purpose}: this node has no"
                " quorum"
            )
            self._log(Note(name="peer-refused", level=Level.WARNING, text=text))
            return NO_QUORUM.encode()
        return await self._handlers[prefix](sender, request)

    async def serve_remote(self, sender: NodeName, request: bytes) -> bytes:
        """Serve a remote member's request, if it is one of the few that it may make."""
        for prefix, handler in self._remote_handlers.items():
            if request.startswith(prefix):
                return await handler(sender, request)
        return FORBIDDEN

    async def _has_leader(self) -> bool:
        """Return whether a leader is known; wait briefly for an election to end."""
        deadline = boot_time() + _LEADER_WAIT
        while self._engine.machine.facts(boot_time()).leader is None:
            if boot_time() > deadline:
                return False
            await asyncio.sleep(_POLL_INTERVAL)
        return True

    async def _store_secret(self, sender: NodeName, request: bytes) -> bytes:
        secret = decode(
            peer_commands.Secret, request.removeprefix(peer_commands.SECRET)
        )
        self._engine.store_secret(secret.name, secret.value)
        done = "deleted" if secret.value is None else "set"
        text = f"secret {secret.name} {done} at the request of {sender}"
        self._log(Note(name="audit", level=Level.NOTICE, text=text))
        return peer_commands.DONE
