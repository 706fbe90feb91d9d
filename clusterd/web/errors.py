"""HTTP status codes for API errors, and the errors of the web process itself."""

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault

_BY_CODE = {
    "E-UNAUTHENTICATED": 401,
    "E-TOO-LARGE": 413,
    "E-INTERNAL": 500,
    "E-BUSY": 503,
    "E-NO-CLUSTER": 503,
    "E-NO-QUORUM": 503,
    "E-STOPPING": 503,
}
_BY_EXIT = {
    Exit.USAGE: 400,
    Exit.FORBIDDEN: 403,
    Exit.NOT_FOUND: 404,
    Exit.TIMEOUT: 503,
    Exit.UNREACHABLE: 503,
}
_EXITS = {
    401: Exit.FORBIDDEN,
    403: Exit.FORBIDDEN,
    404: Exit.NOT_FOUND,
    409: Exit.CONFLICT,
}


class WebError(ApiError):
    """The web process refuses a request with the HTTP status `status`."""

    def __init__(self, status: int, code: str, text: str, hint: str = "") -> None:
        other = Exit.USAGE if status < 500 else Exit.REFUSED
        exit_status = _EXITS.get(status, other)
        super().__init__(Fault(code=code, text=text, hint=hint, exit=exit_status))
        self.status = status


def http_status(fault: Fault) -> int:
    """Return the status for an API error; 409 if the cluster's state is the cause."""
    return _BY_CODE.get(fault.code) or _BY_EXIT.get(fault.exit, 409)
