"""Remote API users and their roles."""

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
