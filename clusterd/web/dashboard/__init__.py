"""The dashboard for browsers."""

from fastapi import APIRouter, Request, Response
from fastapi.responses import PlainTextResponse

from clusterd.api.protocol import Fault

router = APIRouter()


def render_error(request: Request, status: int, fault: Fault) -> Response:
    """Return an error for a browser."""
    return PlainTextResponse(fault.text.encode(errors="replace"), status)
