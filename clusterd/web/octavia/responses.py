"""Responses and errors in Octavia's shape."""

import json
import uuid

from fastapi import Request, Response

from clusterd.api.protocol import Fault

_STATUSES = {"E-UNSUPPORTED": 501}


def respond(body: object, status: int = 200) -> Response:
    """Return `body` as JSON with a request id; None gives an empty response."""
    headers = {"x-openstack-request-id": f"req-{uuid.uuid4()}"}
    if body is None:
        return Response(status_code=status, headers=headers)
    return Response(json.dumps(body), status, headers, "application/json")


def render_error(request: Request, status: int, fault: Fault) -> Response:
    """Return an error; OpenStack's clients show only its `faultstring`."""
    status = _STATUSES.get(fault.code, status)
    body = {
        "faultcode": "Client" if status < 500 else "Server",
        "faultstring": f"{fault.text} ({fault.hint})" if fault.hint else fault.text,
        "debuginfo": None,
    }
    return respond(body, status)
