"""Ask the daemon whom a token belongs to, and remember the answer briefly.

The daemon checks the token again with every request that it receives. This cache only
decides who may see the shared feed.
"""

import time
from dataclasses import dataclass, replace
from typing import Any, cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import WEB_SOCKET, Request
from clusterd.host.clock import wall_time
from clusterd.model.user import Role, TokenScope
from clusterd.state.documents import HistoryDocument
from clusterd.state.user_tokens import TOKENS_MAX
from clusterd.web.daemon_client import DaemonClient
from clusterd.web.errors import WebError, http_status

CACHE_SECONDS = 10.0
TIMEOUT = 5.0
RENEWAL_TIMEOUT = 1.0
"""Shorter, because a viewer's stream waits for it while the daemon is frozen."""
_REVOKING_EVENTS = ("user-set", "user-removed", "user-token-revoked")


@dataclass(frozen=True, slots=True, kw_only=True)
class Identity:
    """The user of a token, as of the monotonic time `checked`."""

    name: str
    role: Role
    scope: TokenScope
    expires_wall: float
    checked: float


class IdentityCache:
    """The identities of the valid tokens that were seen recently."""

    def __init__(self, daemon: DaemonClient) -> None:
        self._daemon = daemon
        self._known: dict[str, Identity] = {}
        self._revoked = 0.0
        """The time of the last event that may have revoked a token."""

    async def identify(self, token: str, address: str) -> Identity:
        """Return the user of a token. Raises ApiError.

        While the daemon is unavailable, a known user can still see the last status.
        """
        known, now = self._known.get(token), time.monotonic()
        if known is not None and known.expires_wall <= wall_time():
            known = None
        if known is not None and known.checked <= self._revoked:
            known = None
        if known is not None and now - known.checked < CACHE_SECONDS:
            return known
        seconds = TIMEOUT if known is None else RENEWAL_TIMEOUT
        request = Request(verb="whoami", author=address, token=token, timeout=seconds)
        send = self._daemon.call if token in self._known else self._daemon.authenticate
        if known is not None:  # One request renews it; the others do not wait.
            self._known[token] = replace(known, checked=now)
        try:
            found = cast("dict[str, Any]", await send(request))
        except ApiError as error:
            if http_status(error.fault) != 503:
                self.forget(token)
            elif known is not None:
                return known
            raise
        self.forget(token)
        if "scope" not in found:  # Only the web socket checks tokens.
            text = "clusterd-web is not connected to the daemon's web socket"
            hint = f"--socket must name {WEB_SOCKET} in the daemon's run directory"
            raise WebError(503, "E-UNREACHABLE", text, hint)
        if len(self._known) >= TOKENS_MAX:
            del self._known[next(iter(self._known))]
        self._known[token] = Identity(
            name=found["name"],
            role=Role(found["role"]),
            scope=TokenScope(found["scope"]),
            expires_wall=found["expires_wall"],
            checked=now,
        )
        return self._known[token]

    def forget(self, token: str) -> None:
        """Ask the daemon at the next use of this token."""
        self._known.pop(token, None)

    def on_event(self, event: HistoryDocument) -> None:
        """Invalidate all identities if the event may have revoked a token."""
        if event["kind"] in _REVOKING_EVENTS:
            self._revoked = time.monotonic()
