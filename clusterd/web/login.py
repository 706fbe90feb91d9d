"""Routes that start and end a browser's session."""

from contextlib import suppress
from typing import Any, cast

from fastapi import APIRouter, Request, Response
from fastapi.responses import RedirectResponse

from clusterd.api import protocol
from clusterd.api.client import ApiError
from clusterd.api.errors import unauthenticated
from clusterd.web.auth import (
    CALL_SECONDS,
    Caller,
    client_address,
    cookie_name,
    read_form,
    require_same_origin,
)
from clusterd.web.services import services_of

router = APIRouter(include_in_schema=False)


@router.post("/login")
async def log_in(request: Request) -> Response:
    """Set the session cookie, given the form field `code` or `token`.

    A token needs no commit, so it also works without quorum.
    """
    require_same_origin(request)
    form, services = await read_form(request), services_of(request)
    token, address = form.get("token", "").strip(), client_address(request)
    if code := form.get("code"):
        exchange = protocol.Request(
            verb="login", args={"code": code}, author=address, timeout=CALL_SECONDS
        )
        session = await services.daemon.authenticate(exchange)
        token = cast("dict[str, Any]", session)["token"]
    if not token:
        raise ApiError(unauthenticated("enter a token, or open a login link").fault)
    await services.identities.identify(token, address)
    response = RedirectResponse("/", 303)
    response.set_cookie(cookie_name(request), token, **_attributes(request))
    return response


@router.post("/logout")
async def log_out(request: Request, caller: Caller) -> Response:
    """Delete the cookie, and revoke the session if the cluster has quorum."""
    with suppress(ApiError):
        await caller.call("logout", seconds=2.0)
    caller.services.identities.forget(caller.token)
    response = RedirectResponse("/login", 303)
    response.delete_cookie(cookie_name(request), **_attributes(request))
    return response


def _attributes(request: Request) -> dict[str, Any]:
    is_secure = request.url.scheme == "https"
    return {"httponly": True, "samesite": "strict", "secure": is_secure}
