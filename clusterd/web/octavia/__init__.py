"""The Octavia v2 API for load balancers."""

from fastapi import APIRouter, Request, Response
from fastapi.responses import JSONResponse

from clusterd.api.protocol import Fault

router = APIRouter()


def render_error(request: Request, status: int, fault: Fault) -> Response:
    """Return an error in Octavia's shape."""
    code = "Client" if status < 500 else "Server"
    body = {"faultcode": code, "faultstring": fault.text, "debuginfo": None}
    return JSONResponse(body, status)
