"""The API socket of the unprivileged web process, `clusterd-web`.

The socket grants almost nothing: each request carries a user's token, and only methods
declared with `web=` are served. The daemon does not trust that process to behave, so
every connection counts against a budget, whatever it sends.
"""

import asyncio
import socket
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from clusterd.api.arguments import WITH_STATE
from clusterd.api.authorization import Caller, token_digest
from clusterd.api.budget import CONNECTION_OVERHEAD, Budget, BudgetedServer
from clusterd.api.errors import forbidden, unauthenticated, usage_error
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import (
    WEB_REQUEST_BYTES,
    WEB_REQUESTS_MAX,
    Done,
    Fault,
    Request,
)
from clusterd.api.registry import Web
from clusterd.api.responses import ChangeAnswer
from clusterd.api.server import listen_unix
from clusterd.model.note import Level, Note
from clusterd.model.user import Role, TokenKind
from clusterd.net.listener import wait_readable
from clusterd.state.user_tokens import find_token

WEB_BUDGET = Budget(loop_share=0.1, loop_burst=0.05)
ACCEPT_RETRY = 0.1
TIMEOUT_MAX = 30.0
REFUSAL_AUDIT_INTERVAL = 1.0
"""Refusals of unauthenticated requests are logged at most this often."""
ORIGIN_MAX = 64
_WITHHELD_ARGUMENTS = {"config-diff": {"text", "file", "adopt"}}
"""An administrator's configuration text reaches `haproxy -c`, which runs as root."""


class WebServer(BudgetedServer):
    """Serves the holders of user tokens, within a budget."""

    _requests_max = WEB_REQUESTS_MAX
    _request_bytes = WEB_REQUEST_BYTES
    _lingers = False
    _default_budget = WEB_BUDGET
    _acceptor: asyncio.Task[None] | None = None
    _listening: socket.socket | None = None
    _next_refusal_audit = 0.0
    _unlogged_refusals = 0

    def start(self, path: Path) -> None:
        """Listen on `path`. Raises OSError.

        Anybody who reaches the socket's directory can connect. That directory's parent
        is created for root only; the web process gets access by a bind mount.
        """
        path.parent.parent.mkdir(mode=0o700, exist_ok=True)
        path.parent.mkdir(exist_ok=True)
        path.parent.chmod(0o755)
        self._listening = listen_unix(str(path), mode=0o666)
        self._listening.listen()
        self._listening.setblocking(False)  # noqa: FBT003
        self._acceptor = asyncio.create_task(self._accept(self._listening))

    async def stop_listening(self) -> None:
        """Accept no more connections; open requests are still answered."""
        if self._acceptor is not None and self._listening is not None:
            self._acceptor.cancel()
            await asyncio.wait([self._acceptor])
            self._listening.close()

    async def _accept(self, listening: socket.socket) -> None:
        """Accept one connection at a time; over budget, they wait in the kernel."""
        while True:
            await wait_readable(listening)
            await self._budget.wait()
            self._budget.charge(CONNECTION_OVERHEAD)
            try:
                await self._budget.run(self._accept_one(listening))
            except OSError:
                await asyncio.sleep(ACCEPT_RETRY)

    async def _accept_one(self, listening: socket.socket) -> None:
        connection, _ = listening.accept()
        protocol = partial(
            asyncio.StreamReaderProtocol,
            asyncio.StreamReader(limit=WEB_REQUEST_BYTES),
            lambda reader, writer: self._metered(self._on_connection(reader, writer)),
        )
        await asyncio.get_running_loop().connect_accepted_socket(protocol, connection)

    def _caller(self, writer: asyncio.StreamWriter) -> Caller:
        if writer.is_closing():
            raise ConnectionResetError
        return Caller(name="clusterd-web", role=Role.READ, origin="web")

    def _authenticate(self, writer: asyncio.StreamWriter, request: Request) -> Caller:
        """Identify the user by the token. `author` is the HTTP client's address."""
        process, method = self._caller(writer), METHODS.get(request.verb)
        origin = f"web {request.author[:ORIGIN_MAX]}".rstrip()
        if not request.token and method is not None and method.web is Web.PROCESS:
            return replace(process, origin=origin)
        state, now = self._backend.state(), self._backend.now_wall()
        token = find_token(state, token_digest(request.token), now)
        if token is None or token.kind is TokenKind.LOGIN:
            refusal = unauthenticated("the token is unknown, revoked or expired")
            self._audit(replace(process, origin=origin), request, refusal.fault)
            raise refusal
        return Caller(name=token.user, role=token.role, origin=origin, token=token)

    def _admit(self, caller: Caller, request: Request) -> Request:
        method = METHODS.get(request.verb)
        if method is None or method.web is Web.NONE:
            raise forbidden(
                f"permission denied: `{request.verb[:ORIGIN_MAX]}` is not available"
                " over HTTP",
                "use clusterctl",
            )
        if caller.is_limited and method.web is not Web.LOAD_BALANCERS:
            raise forbidden(
                f"permission denied: this token is only for load balancers, not for"
                f" `{method.name}`"
            )
        declared = {*method.arguments} - _WITHHELD_ARGUMENTS.get(method.name, set())
        if method.result is ChangeAnswer and not caller.is_limited:
            declared.add(WITH_STATE.name)
        if unknown := sorted(request.args.keys() - declared):
            raise usage_error(
                f"`{method.name}` has no argument `{unknown[0][:ORIGIN_MAX]}` over HTTP"
            )
        return replace(request, timeout=min(request.timeout, TIMEOUT_MAX))

    def _audit(self, caller: Caller, request: Request, response: Done | Fault) -> None:
        """Log as the other servers do, and a sample of the failed authentications."""
        if caller.token is not None or not isinstance(response, Fault):
            super()._audit(caller, request, response)
        elif response.code == "E-UNAUTHENTICATED" and self._log is not None:
            self._unlogged_refusals += 1
            if (now := time.monotonic()) >= self._next_refusal_audit:
                fields = {
                    "origin": caller.origin,
                    "count": str(self._unlogged_refusals),
                }
                text = f"authentication failed: {response.text}"
                self._log(
                    Note(name="audit", level=Level.NOTICE, text=text, fields=fields)
                )
                self._next_refusal_audit = now + REFUSAL_AUDIT_INTERVAL
                self._unlogged_refusals = 0
