"""The daemon's part of backup and restore, without files or network."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.api.backup_support import ProbeResult, Upload


@dataclass
class FakeBackupSupport:
    """Implements `api.backup_support.BackupSupport`."""

    secrets: Mapping[str, str | None] = field(default_factory=dict)
    missing: tuple[str, ...] = ()
    fingerprint: str = ""
    listening: dict[str, str] = field(default_factory=dict)
    """The CA fingerprint of the daemon at each address."""
    upload: Upload = field(default_factory=Upload)
    restoring: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def read_secrets(self) -> Mapping[str, str]:
        return {k: value for k, value in self.secrets.items() if value is not None}

    def missing_secrets(self) -> tuple[str, ...]:
        return self.missing

    def ca_fingerprint(self) -> str:
        return self.fingerprint

    async def probe(self, link: str, seconds: float) -> ProbeResult:
        if link in self.listening:
            return ProbeResult(fingerprint=self.listening[link])
        return ProbeResult(error="no response")
