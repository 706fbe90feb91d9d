"""Route dependencies that authenticate the caller and give access to the feed.

A request carries a user token in a header or in the session cookie. Browsers add the
cookie on their own, so a change that relies on it also needs the CSRF token.
"""

import hmac
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Annotated
from urllib.parse import parse_qsl

from fastapi import Depends, Request, Security
from fastapi.security import APIKeyHeader, HTTPAuthorizationCredentials, HTTPBearer

from clusterd.api import protocol
from clusterd.api.client import ApiError
from clusterd.api.errors import unauthenticated
from clusterd.api.protocol import Json
from clusterd.model.user import Role, TokenScope
from clusterd.web.daemon_client import OnEvent
from clusterd.web.errors import WebError
from clusterd.web.feed import StatusFeed
from clusterd.web.services import Services, services_of

CALL_SECONDS = 10.0
FORM_FIELDS_MAX = 100
_SAFE_METHODS = ("GET", "HEAD")
_BEARER = HTTPBearer(auto_error=False, description="From `clusterctl user token`.")
_AUTH_TOKEN = APIKeyHeader(
    name="X-Auth-Token",
    scheme_name="AuthToken",
    auto_error=False,
    description="The same token, as OpenStack's clients send it.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class WebCaller:
    """The authenticated user of an HTTP request."""

    name: str
    role: Role
    scope: TokenScope
    address: str
    token: str = field(repr=False)
    services: Services = field(repr=False)

    @property
    def csrf_token(self) -> str:
        """The value for the header `X-CSRF-Token` or the form field `csrf`."""
        return csrf_token(self.token)

    async def call(
        self,
        method: str,
        params: Mapping[str, Json] | None = None,
        seconds: float = CALL_SECONDS,
        on_event: OnEvent | None = None,
    ) -> Json:
        """Send one API request as this user; the daemon authorizes. Raises ApiError."""
        request = protocol.Request(
            verb=method,
            args=params or {},
            author=self.address,
            timeout=seconds,
            token=self.token,
        )
        return await self.services.daemon.call(request, on_event)

    async def verify(self) -> None:
        """Raise ApiError if the token has been revoked or has expired."""
        await self.services.identities.identify(self.token, self.address)


def cookie_name(request: Request) -> str:
    """Return the name of the session cookie.

    Browsers share cookies between ports, which may be tunnels to different clusters.
    The prefix `__Host-` requires HTTPS.
    """
    prefix = "__Host-" if request.url.scheme == "https" else ""
    return f"{prefix}clusterd-session-{request.url.port or 0}"


def client_address(request: Request) -> str:
    """Return the address of the HTTP client, for the audit log."""
    return request.client.host if request.client else ""


def require_same_origin(request: Request) -> None:
    """Raise WebError unless a page of this server sent the request."""
    own = f"{request.url.scheme}://{request.headers['host']}"
    if request.headers.get("origin", "").lower() != own.lower():
        raise WebError(403, "E-FORBIDDEN", f"the header `Origin` must be {own}")


async def read_form(request: Request) -> dict[str, str]:
    """Return the fields of a URL-encoded form; empty for any other body."""
    kind = request.headers.get("content-type", "").partition(";")[0]
    if kind != "application/x-www-form-urlencoded":
        return {}
    text = (await request.body()).decode(errors="replace")
    try:
        return dict(parse_qsl(text, max_num_fields=FORM_FIELDS_MAX))
    except ValueError:
        raise WebError(400, "E-USAGE", "the form has too many fields") from None


async def authenticate(
    request: Request,
    bearer: Annotated[HTTPAuthorizationCredentials | None, Security(_BEARER)] = None,
    auth_token: Annotated[str | None, Security(_AUTH_TOKEN)] = None,
) -> WebCaller:
    """Return the caller. Raises ApiError."""
    in_header = bearer.credentials if bearer else auth_token
    token = in_header or request.cookies.get(cookie_name(request))
    if not token:
        raise ApiError(unauthenticated("the request has no token").fault)
    services, address = services_of(request), client_address(request)
    identity = await services.identities.identify(token, address)
    if not in_header and request.method not in _SAFE_METHODS:
        await _require_csrf_token(request, token)
    return WebCaller(
        name=identity.name,
        role=identity.role,
        scope=identity.scope,
        address=address,
        token=token,
        services=services,
    )


async def _require_csrf_token(request: Request, token: str) -> None:
    require_same_origin(request)
    given = request.headers.get("x-csrf-token") or (await read_form(request)).get(
        "csrf"
    )
    if not hmac.compare_digest((given or "").encode(), csrf_token(token).encode()):
        text = "the CSRF token is missing or wrong; nothing was changed"
        raise WebError(403, "E-FORBIDDEN", text, "reload the page")


def csrf_token(token: str) -> str:
    """Derive the CSRF token of a session from its secret token."""
    return hmac.new(token.encode(), b"csrf", "sha256").hexdigest()


Caller = Annotated[WebCaller, Depends(authenticate)]


def with_role(needed: Role) -> Callable[[WebCaller], Awaitable[WebCaller]]:
    """Return a dependency that refuses lower roles before the request is validated."""

    async def check(caller: Caller) -> WebCaller:
        if not caller.role.includes(needed):
            text = (
                f"permission denied: this requires role `{needed.value}`; user"
                f" {caller.name} has role `{caller.role.value}`"
            )
            raise WebError(403, "E-FORBIDDEN", text)
        return caller

    return check


Operator = Annotated[WebCaller, Depends(with_role(Role.OPERATE))]
Admin = Annotated[WebCaller, Depends(with_role(Role.ADMIN))]


async def _open_feed(caller: Caller) -> StatusFeed:
    if caller.scope is not TokenScope.ALL:
        text = "permission denied: this token is only for load balancers"
        raise WebError(403, "E-FORBIDDEN", text)
    await caller.services.feed.refresh()
    return caller.services.feed


Feed = Annotated[StatusFeed, Depends(_open_feed)]
