"""The checks and headers of every request: host name, body size, security headers."""

import asyncio
import ipaddress
import re
from collections.abc import Callable, Collection

from fastapi import Request, Response
from starlette.datastructures import MutableHeaders
from starlette.requests import ClientDisconnect
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from clusterd.api.protocol import WEB_REQUEST_BYTES
from clusterd.web.errors import WebError

BODY_SECONDS = 10.0
HEADERS = {
    "Content-Security-Policy": "default-src 'self'; base-uri 'none';"
    " form-action 'self'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    # With `no-referrer`, browsers send `Origin: null` for forms.
    "Referrer-Policy": "same-origin",
    "Cache-Control": "no-store",
}
"""Added to every response that does not have them."""
_HOST = re.compile(r"(?:\[([0-9a-f:.]+)\]|([a-z0-9._-]+))(?::([0-9]{1,5}))?")


class RequestChecks:
    """ASGI middleware; `on_error` renders its refusals and unexpected exceptions."""

    def __init__(
        self,
        app: ASGIApp,
        host_names: Collection[str],
        on_error: Callable[[Request, Exception], Response],
    ) -> None:
        self._app = app
        self._host_names = {"localhost", *(each.lower() for each in host_names)}
        self._on_error = on_error

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve one request."""
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        is_started = False

        async def send_with_headers(message: Message) -> None:
            nonlocal is_started
            if message["type"] == "http.response.start":
                is_started = True
                headers = MutableHeaders(scope=message)
                for name, value in HEADERS.items():
                    headers.setdefault(name, value)
            await send(message)

        request = Request(scope, receive)
        try:
            self._check_host(request)
            body = await _read_body(request)
            await self._app(scope, _replay(body, receive), send_with_headers)
        except ClientDisconnect:
            return
        except Exception as error:
            if is_started:
                raise
            response = self._on_error(request, error)
            response.headers["Connection"] = "close"  # The body may be unread.
            await response(scope, receive, send_with_headers)

    def _check_host(self, request: Request) -> None:
        """Refuse unknown names, which DNS rebinding needs; an IP address is safe."""
        match = _HOST.fullmatch(request.headers.get("host", "").lower())
        if match is not None and int(match[3] or 0) < 65536:
            name = match[1] or match[2]
            if name in self._host_names or _is_address(name):
                return
        MutableHeaders(scope=request.scope)["host"] = "localhost"  # For error pages.
        raise WebError(
            400,
            "E-USAGE",
            "the header `Host` does not name this server",
            "to allow a name, start clusterd-web with --host-name NAME",
        )


def _is_address(name: str) -> bool:
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return False
    return True


async def _read_body(request: Request) -> bytes:
    text = f"the request body exceeds {WEB_REQUEST_BYTES} bytes"
    if int(request.headers.get("content-length", 0)) > WEB_REQUEST_BYTES:
        raise WebError(413, "E-TOO-LARGE", text)
    body = bytearray()
    try:
        async with asyncio.timeout(BODY_SECONDS):
            async for chunk in request.stream():
                body += chunk
                if len(body) > WEB_REQUEST_BYTES:
                    raise WebError(413, "E-TOO-LARGE", text)
    except TimeoutError:
        text = f"the request body did not arrive within {BODY_SECONDS:g} s"
        raise WebError(408, "E-TIMEOUT", text) from None
    return bytes(body)


def _replay(body: bytes, receive: Receive) -> Receive:
    """Return a `receive` that yields the body, and then waits for the disconnect."""
    pending: list[Message] = [{"type": "http.request", "body": body}]

    async def replayed() -> Message:
        return pending.pop() if pending else await receive()

    return replayed
