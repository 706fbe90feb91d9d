"""Exit codes of Pacemaker's tools (see `crm_error --exit`), and `ToolError`."""

OK = 0
ERROR = 1
UNIMPLEMENTED = 3
NOT_ALLOWED = 4
USAGE = 64
NO_INPUT = 66
NO_HOST = 68
CANNOT_CREATE = 73
CONFIG = NEVER_SEEN = 78
DISCONNECTED = 102
OUTDATED = 103
MISSING = 105
NO_QUORUM = 106
EXISTS = 108
TIMEOUT = 124


class ToolError(Exception):
    """Makes the tool print `message` to stderr and exit with `status`."""

    def __init__(self, status: int, message: str = "") -> None:
        super().__init__(message)
        self.status = status
        self.message = message
