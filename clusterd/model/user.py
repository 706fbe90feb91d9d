"""TLS API users, their roles and their tokens."""

from dataclasses import dataclass
from enum import Enum


class Role(Enum):
    """A user's permission level. Each role includes those listed before it."""

    READ = "read"
    OPERATE = "operate"
    ADMIN = "admin"

    def includes(self, other: "Role") -> bool:
        """Tell whether this role grants everything that `other` does."""
        order = list(Role)
        return order.index(self) >= order.index(other)


@dataclass(frozen=True, slots=True, kw_only=True)
class User:
    """A remote user, identified by a client certificate from the cluster CA.

    `fingerprint` is the certificate's SHA-256 in hexadecimal. Only that certificate is
    accepted, so recreating or removing a user revokes the old one immediately.
    """

    name: str
    role: Role
    fingerprint: str
    expires_wall: float
    author: str = ""
    since_wall: float = 0.0


class TokenKind(Enum):
    """The purpose of a user token."""

    API = "api"
    LOGIN = "login"
    """The code of a login link. It can only be exchanged for a session, once."""
    SESSION = "session"


class TokenScope(Enum):
    """The methods for which a user token is accepted, as far as its role allows."""

    ALL = "all"
    LOAD_BALANCERS = "load-balancers"


@dataclass(frozen=True, slots=True, kw_only=True)
class UserToken:
    """A bearer token for the web process; `digest` is its SHA-256 in hexadecimal.

    Recreating or removing the user of that name deletes it, so `role` cannot outlive
    the user's role. A login from a node's local socket has no `User`.
    """

    digest: str
    kind: TokenKind
    user: str
    role: Role
    scope: TokenScope = TokenScope.ALL
    author: str = ""
    since_wall: float = 0.0
    expires_wall: float = 0.0

    @property
    def id(self) -> str:
        """The public name of the token."""
        return self.digest[:12]
