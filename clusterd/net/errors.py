"""Errors of peer connections, certificates and joining."""

from collections.abc import Mapping

from clusterd.model.names import NodeName


class NetworkError(Exception):
    """Base class of network and certificate errors; `hint` may suggest a fix."""

    def __init__(self, text: str, hint: str = "") -> None:
        super().__init__(text, hint)
        self.text = text
        self.hint = hint

    def __str__(self) -> str:
        """Return the message, followed by the hint if there is one."""
        return f"{self.text}; hint: {self.hint}" if self.hint else self.text


class CertificateError(NetworkError):
    """A certificate or key is expired, untrusted, unreadable or not private."""


class KeyModeError(CertificateError):
    """Other users can read a private key."""


class ValidityError(CertificateError):
    """A certificate has expired or is not valid yet."""


class PeerUnreachableError(NetworkError):
    """A request to a member failed; the member may still have executed it."""

    def __init__(self, peer: NodeName, cause: str) -> None:
        super().__init__(f"request to `{peer}` failed: {cause}")
        self.peer = peer
        self.cause = cause


class InvalidTokenError(NetworkError):
    """The text is not a complete, valid join token."""


class JoinError(NetworkError):
    """This machine could not join the cluster."""


class NoReachableMemberError(JoinError):
    """No address in the token could be reached; `causes` has each reason."""

    def __init__(self, causes: Mapping[str, str]) -> None:
        lines = "; ".join(f"{address}: {cause}" for address, cause in causes.items())
        super().__init__(
            f"no cluster node could be reached ({lines})",
            "check that a member is running, and that every node's firewall admits the"
            " peer port and the join port (by default TCP 7447 and 7448)",
        )
        self.causes = causes


class FingerprintMismatchError(JoinError):
    """The server's CA does not match the fingerprint in the token."""

    def __init__(self, address: str, expected: str, found: str) -> None:
        super().__init__(
            f"{address} belongs to another cluster: its CA fingerprint is "
            f"{found[:16]}, but the token expects {expected[:16]}",
            "create a new token on a member of the intended cluster; if the error"
            " persists, the connection may be intercepted",
        )
        self.expected = expected
        self.found = found


class JoinRefusedError(JoinError):
    """The cluster rejected the join request."""
