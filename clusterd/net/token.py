"""Encode and parse join tokens.

A token is `cluster1-` followed by the URL-safe base64 of a checksum (4 bytes), the CA
fingerprint (32), the secret (16) and comma-separated addresses. The checksum
distinguishes a truncated or mistyped token from one for another cluster.
"""

import base64
import hashlib
import secrets
import zlib
from dataclasses import dataclass, field

from clusterd.net.errors import InvalidTokenError

PREFIX = "cluster1-"
"""Identifies the format; a new format gets a new number."""

_CHECKSUM = 4
_FINGERPRINT = 32
_SECRET = 16
_HINT = "copy the whole line that `clusterctl cluster token` printed"


@dataclass(frozen=True, slots=True, kw_only=True)
class Token:
    """A credential that lets a node join; the cluster knows of what kind.

    `addresses` are the members' join services, as `host:port`. `fingerprint` is the
    SHA-256 of the CA certificate in hexadecimal. The cluster stores only the digest of
    `secret`.
    """

    addresses: tuple[str, ...]
    fingerprint: str
    secret: bytes = field(repr=False)

    @property
    def digest(self) -> str:
        """The digest of the secret, as stored in the replicated state."""
        return secret_digest(self.secret)


def create_secret() -> bytes:
    """Return a new random token secret."""
    return secrets.token_bytes(_SECRET)


def secret_digest(secret: bytes) -> str:
    """Return the SHA-256 of a secret as 64 hexadecimal digits."""
    return hashlib.sha256(secret).hexdigest()


def token_text(token: Token) -> str:
    """Return the token as one string without spaces."""
    assert len(token.secret) == _SECRET
    addresses = ",".join(token.addresses).encode()
    body = bytes.fromhex(token.fingerprint) + token.secret + addresses
    packed = _checksum(body) + body
    return PREFIX + base64.urlsafe_b64encode(packed).decode().rstrip("=")


def parse_token(text: str) -> Token:
    """Parse a token, ignoring white space. Raises InvalidTokenError."""
    pasted = "".join(text.split())
    if not pasted.startswith(PREFIX):
        raise InvalidTokenError(
            "this is not a join token, or its format is not supported by this clusterd"
            " version",
            _HINT,
        )
    packed = _decode_base64(pasted.removeprefix(PREFIX))
    checksum, body = packed[:_CHECKSUM], packed[_CHECKSUM:]
    if len(body) <= _FINGERPRINT + _SECRET or _checksum(body) != checksum:
        raise InvalidTokenError("the join token is truncated or corrupted", _HINT)
    addresses = body[_FINGERPRINT + _SECRET :].decode()
    return Token(
        addresses=tuple(addresses.split(",")),
        fingerprint=body[:_FINGERPRINT].hex(),
        secret=body[_FINGERPRINT : _FINGERPRINT + _SECRET],
    )


def _decode_base64(text: str) -> bytes:
    """Return the decoded bytes; empty if the text is not base64."""
    padding = "=" * (-len(text) % 4)
    try:
        return base64.b64decode(text + padding, altchars=b"-_", validate=True)
    except ValueError:
        return b""


def _checksum(body: bytes) -> bytes:
    return zlib.crc32(body).to_bytes(_CHECKSUM, "big")
