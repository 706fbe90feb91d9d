"""Prefix encoded values with a format version, for rolling upgrades.

The layout is `MAJOR.MINOR`, a space and canonical JSON: `1.0 {"command":...}`. It is
readable in a database shell and cannot be confused with plain JSON.
"""

import re
from collections.abc import Generator
from contextlib import suppress
from dataclasses import dataclass
from typing import Generic, TypeVar

from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError, UnsupportedVersionError
from clusterd.wire.incremental import decode_in_steps, encode_in_steps

T = TypeVar("T")

_HEAD = re.compile(rb"([0-9]{1,4})\.([0-9]{1,4}) ")


@dataclass(frozen=True, slots=True, order=True)
class Version:
    """A format version. Older code can read a newer minor, but not a new major."""

    major: int
    minor: int

    def __str__(self) -> str:
        """Return `major.minor`."""
        return f"{self.major}.{self.minor}"


class Envelope(Generic[T]):
    """Encodes values of one type with a version prefix.

    An unknown field is an error, because replicas that skipped different fields would
    diverge. Newer versions write none until the upgrade is finalized.
    """

    def __init__(self, kind: object, *, subject: str, version: Version) -> None:
        self._kind = kind
        self._codec = Codec[T](kind)
        self._subject = subject
        self._version = version
        self._head = f"{version} ".encode()

    def pack(self, value: T) -> bytes:
        """Encode a value, prefixed with this envelope's version."""
        return self._head + self._codec.encode(value)

    def unpack(self, data: bytes) -> T:
        """Return the value. Raises DecodingError, or UnsupportedVersionError."""
        head = _HEAD.match(data)
        if head is None:
            raise DecodingError(f"{self._subject} has no format version prefix")
        found = Version(int(head[1]), int(head[2]))
        if found.major != self._version.major:
            raise self._unsupported(found)
        try:
            return self._codec.decode(data[head.end() :])
        except DecodingError as error:
            if found > self._version:
                raise self._unsupported(found) from error
            raise

    def pack_in_steps(self, value: T) -> Generator[None, None, bytes]:
        """Return the result of `pack`, yielding between short steps."""
        return self._head + (yield from encode_in_steps(self._kind, value))

    def unpack_in_steps(self, data: bytes) -> Generator[None, None, T]:
        """Return the result of `unpack`, yielding between short steps."""
        if data.startswith(self._head):
            with suppress(ValueError):  # `unpack` explains what is wrong.
                body = data[len(self._head) :]
                value: T = yield from decode_in_steps(self._kind, body)
                return value
        return self.unpack(data)

    def _unsupported(self, found: Version) -> UnsupportedVersionError:
        major, minor = self._version.major, self._version.minor
        return UnsupportedVersionError(
            self._subject, str(found), f"{major}.0 to {major}.{minor}"
        )
