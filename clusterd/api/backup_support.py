"""What the backup methods need from the daemon, and the buffer for an upload."""

import asyncio
import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from clusterd.api.errors import request_error, usage_error
from clusterd.api.protocol import Exit
from clusterd.wire.backup import BACKUP_BYTES

UPLOAD_SECONDS = 60.0
"""How long an abandoned upload, which contains secrets, stays in memory."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeResult:
    """The CA fingerprint of the daemon at an address, or else why there is none."""

    fingerprint: str = ""
    error: str = ""


class Upload:
    """The content of one backup, which may be larger than a request."""

    def __init__(self) -> None:
        self._digest = ""
        self._content = bytearray()
        self._expiry: asyncio.TimerHandle | None = None

    def add(self, digest: str, offset: int, part: bytes) -> int:
        """Append a part and return the size so far; offset 0 begins a new upload."""
        if offset == 0:
            self._discard()
            self._digest = digest
        if (digest, offset) != (self._digest, len(self._content)):
            raise _interrupted()
        if offset + len(part) > BACKUP_BYTES:
            self._discard()
            raise usage_error(f"the backup exceeds the limit of {BACKUP_BYTES} bytes")
        self._content += part
        if self._expiry is not None:
            self._expiry.cancel()
        loop = asyncio.get_running_loop()
        self._expiry = loop.call_later(UPLOAD_SECONDS, self._discard)
        return len(self._content)

    async def take(self, digest: str) -> bytes:
        """Remove and return the content. Raises RequestRefusedError if incomplete."""
        if digest != self._digest:
            raise _interrupted()
        content = bytes(self._content)
        self._discard()
        if (await asyncio.to_thread(hashlib.sha256, content)).hexdigest() != digest:
            raise _interrupted()
        return content

    def _discard(self) -> None:
        self._digest, self._content = "", bytearray()


def _interrupted() -> Exception:
    text = "the upload of the backup is incomplete, or another one has replaced it"
    return request_error("E-CONFLICT", text, "repeat the command", Exit.CONFLICT)


class BackupSupport(Protocol):
    """The daemon's part of backup and restore."""

    upload: Upload
    restoring: asyncio.Lock
    """Held during a restore, which may have to take back its secrets."""

    async def read_secrets(self) -> Mapping[str, str]:
        """Return this node's secrets. Raises RequestRefusedError."""

    def missing_secrets(self) -> tuple[str, ...]:
        """Return the secrets that the configuration uses and this node lacks."""

    def ca_fingerprint(self) -> str:
        """Return the SHA-256 of this cluster's CA certificate."""

    async def probe(self, link: str, seconds: float) -> ProbeResult:
        """Find out which cluster's member, if any, has the peer address `link`."""
