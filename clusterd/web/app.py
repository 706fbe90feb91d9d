"""Assemble the web application: routers, middleware and error responses."""

import asyncio
import logging
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Any

from fastapi import FastAPI, Request, Response
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from starlette.exceptions import HTTPException

from clusterd import __version__
from clusterd.api.client import ApiError
from clusterd.api.protocol import error_document
from clusterd.web import dashboard, login, octavia, probes, rest
from clusterd.web.errors import WebError, http_status
from clusterd.web.middleware import RequestChecks
from clusterd.web.openapi import complete_document
from clusterd.web.services import Services

_log = logging.getLogger(__name__)


class _Application(FastAPI):
    def openapi(self) -> dict[str, Any]:
        document = super().openapi()
        complete_document(document)
        return document


def create_app(services: Services, host_names: Collection[str] = ()) -> FastAPI:
    """Return the application; it answers to `host_names`, localhost and addresses."""

    @asynccontextmanager
    async def lifespan(_: FastAPI) -> AsyncIterator[None]:
        feeding = asyncio.create_task(services.feed.run())
        yield
        feeding.cancel()
        await asyncio.wait([feeding])

    app = _Application(
        title="clusterd",
        version=__version__,
        lifespan=lifespan,
        openapi_url="/api/v1/openapi.json",
        docs_url=None,  # These pages load scripts from the internet.
        redoc_url=None,
        redirect_slashes=False,
    )
    app.state.services = services
    for module in (probes, login, rest, octavia, dashboard):
        app.include_router(module.router)
    for kind in (ApiError, HTTPException, RequestValidationError):
        app.add_exception_handler(kind, _handle_error)
    app.add_middleware(RequestChecks, host_names=host_names, on_error=_error_response)
    return app


async def _handle_error(request: Request, error: Exception) -> Response:
    return _error_response(request, error)


def _error_response(request: Request, error: Exception) -> Response:
    """Render an error in the shape that the clients of the request's path expect."""
    refusal = _as_api_error(request, error)
    fault = refusal.fault
    status = refusal.status if isinstance(refusal, WebError) else http_status(fault)
    # A JSON request can contain lone surrogates, which errors quote and UTF-8 lacks.
    fault = replace(fault, text=_encodable(fault.text), hint=_encodable(fault.hint))
    match request.scope["path"].split("/")[1:2]:
        case ["v2" | "v2.0"]:
            response = octavia.render_error(request, status, fault)
        case ["api" | "readyz"]:
            response = JSONResponse({"error": error_document(fault)}, status)
        case _:
            response = dashboard.render_error(request, status, fault)
    if isinstance(error, HTTPException):
        response.headers.update(error.headers or {})
    if response.status_code == 401:
        response.headers["WWW-Authenticate"] = "Bearer"
    if fault.code == "E-BUSY":
        response.headers["Retry-After"] = "1"
    return response


def _as_api_error(request: Request, error: Exception) -> ApiError:
    if isinstance(error, ApiError):
        return error
    if isinstance(error, HTTPException):
        return WebError(error.status_code, "E-USAGE", str(error.detail))
    if isinstance(error, RequestValidationError):
        first = error.errors()[0]
        if first["type"] == "json_invalid" or tuple(first["loc"]) == ("body",):
            hint = "send it with `Content-Type: application/json`, as curl --json does"
            return WebError(400, "E-USAGE", "the body is not a JSON object", hint)
        place = ".".join(map(str, first["loc"]))
        return WebError(400, "E-USAGE", f"invalid {place}: {first['msg']}")
    _log.error("%s %r failed", request.method, request.scope["path"], exc_info=error)
    hint = "this is a bug; see the journal of clusterd-web"
    return WebError(500, "E-INTERNAL", "internal error in the web process", hint)


def _encodable(text: str) -> str:
    return text.encode(errors="replace").decode()
