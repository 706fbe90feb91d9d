"""The dashboard: server-rendered pages that server-sent events keep up to date."""

import hashlib
from functools import cache
from http import HTTPStatus
from importlib.resources import files

from fastapi import APIRouter, Request
from fastapi.responses import HTMLResponse, RedirectResponse, Response

from clusterd.api.protocol import Fault
from clusterd.web.dashboard import actions, pages
from clusterd.web.dashboard.templating import render
from clusterd.web.errors import WebError

__all__ = ["render_error", "router"]

_STATIC = {
    "dashboard.css": "text/css",
    "dashboard.js": "text/javascript",
    "icon.svg": "image/svg+xml",
}

router = APIRouter(include_in_schema=False)
router.include_router(pages.router)
router.include_router(actions.router)


@router.get("/login")
async def login_page() -> Response:
    """Ask for a token; the script submits the code of a login link instead."""
    return HTMLResponse(render("login.html", title="Log in", fault=None))


@router.get("/static/{name}")
async def static_file(request: Request, name: str) -> Response:
    """Return the style sheet, the script or the icon."""
    if name not in _STATIC:
        raise WebError(HTTPStatus.NOT_FOUND, "E-USAGE", "no such file")
    content, tag = _read_static(name)
    headers = {"ETag": tag, "Cache-Control": "no-cache"}
    if request.headers.get("if-none-match") == tag:
        return Response(status_code=HTTPStatus.NOT_MODIFIED, headers=headers)
    return Response(content, media_type=_STATIC[name], headers=headers)


@cache
def _read_static(name: str) -> tuple[bytes, str]:
    content = files(__name__).joinpath("static", name).read_bytes()
    return content, f'"{hashlib.sha256(content).hexdigest()[:16]}"'


def render_error(request: Request, status: int, fault: Fault) -> Response:
    """Return the page for a failed request; without a session, the login page."""
    if request.url.path == "/login":
        return HTMLResponse(render("login.html", title="Log in", fault=fault), status)
    if status == HTTPStatus.UNAUTHORIZED:
        return RedirectResponse("/login", HTTPStatus.SEE_OTHER)
    html = render(
        "error.html",
        title=HTTPStatus(status).phrase,
        fault=fault,
        retries=status == HTTPStatus.SERVICE_UNAVAILABLE and request.method == "GET",
    )
    return HTMLResponse(html, status)
